package agent

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
)

const timelinePath = "/v1/timeline/"

// timelineFile matches the files of a controller's timeline. The agent serves nothing else of their directory.
var timelineFile = regexp.MustCompile(`^\d{8}\.(timeline|outlook)\.jsonl$`)

// The longest answers, in bytes. A controller writes at most 12 MiB a day, which compress to a fifth or less.
const (
	maxTimelineList = 256 << 10
	maxTimelineFile = 16 << 20
)

// serveTimelineList answers GET /v1/timeline/ with the names of the files. It is empty if the controller never led.
func (a *Agent) serveTimelineList(w http.ResponseWriter, req *http.Request) {
	if a.o.Calls.Records == "" {
		http.NotFound(w, req)
		return
	}
	entries, err := os.ReadDir(a.o.Calls.Records)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.refuseTimeline(w, err)
		return
	}
	names := []string{}
	for _, e := range entries {
		if e.Type().IsRegular() && timelineFile.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	a.writeJSON(w, names)
}

// serveTimelineFile answers GET /v1/timeline/NAME with one file, compressed with gzip.
func (a *Agent) serveTimelineFile(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("name")
	if a.o.Calls.Records == "" || !timelineFile.MatchString(name) {
		http.NotFound(w, req)
		return
	}
	f, err := os.OpenInRoot(a.o.Calls.Records, name)
	if err != nil {
		a.refuseTimeline(w, err)
		return
	}
	defer f.Close()
	packer, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	if _, err := io.Copy(packer, io.LimitReader(f, 4*maxTimelineFile)); err != nil {
		panic(http.ErrAbortHandler) // so the caller does not take a part for the whole
	}
	_ = packer.Close() // the caller notices a broken connection itself
}

// refuseTimeline answers that the timeline is unreadable. If a permission is missing, it names the fix.
func (a *Agent) refuseTimeline(w http.ResponseWriter, err error) {
	why := "its agent cannot read the timeline: " + err.Error()
	if errors.Is(err, fs.ErrPermission) { // the unit of an older version hides the directory
		why = fmt.Sprintf("its agent may not read the timeline. On %s, run: %s && %s",
			a.o.Host, advice.Sudo("suffrage standby prepare").There(), advice.Sudo("systemctl restart suffrage-agent"))
	}
	http.Error(w, clip(why), http.StatusInternalServerError)
}

// TimelineFiles lists the files of the timeline on a host, the oldest first. Errors are for the owner to read.
func (c *Client) TimelineFiles(ctx context.Context, name string) (files []string, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, 5*time.Second, rtt.Connect+rtt.Request)
	defer cancel()
	list, err := c.getTimeline(ctx, name, "", maxTimelineList)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(list, &files) != nil || slices.ContainsFunc(files, func(f string) bool { return !timelineFile.MatchString(f) }) {
		return nil, errors.New("its agent's answer is no list of timeline files")
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// TimelineFile returns one of the TimelineFiles, compressed with gzip.
func (c *Client) TimelineFile(ctx context.Context, name, file string) ([]byte, error) {
	ctx, cancel := rtt.WithTimeout(ctx, time.Minute, rtt.Request) // no agent writes for longer
	defer cancel()
	return c.getTimeline(ctx, name, file, maxTimelineFile)
}

// getTimeline fetches one timeline file from a host, or the list of files if file is "". Its errors are for
// the owner to read.
func (c *Client) getTimeline(ctx context.Context, name, file string, limit int) (data []byte, err error) {
	h, err := c.findHost(name)
	if err != nil {
		return nil, err
	}
	resp, err := c.send(ctx, h, request{method: http.MethodGet, path: timelinePath + file})
	if err == nil {
		defer resp.Body.Close()
		data, err = io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	}
	status, refused := errors.AsType[*statusError](err)
	op, failed := errors.AsType[*net.OpError](err)
	switch {
	case len(data) > limit:
		return nil, fmt.Errorf("its agent's answer is longer than %d bytes", limit)
	case err == nil:
		return data, nil
	case refused:
		return nil, errors.New(status.text)
	case failed && op.Op == "dial" || ctx.Err() != nil:
		return nil, advice.Errorf("its agent does not answer. On %s, run: %s", name, advice.Run("systemctl status suffrage-agent").There())
	}
	return nil, c.explainError(ctx, err, h)
}
