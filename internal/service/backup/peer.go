package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/snapshots"
)

// maxAnswer bounds a list of copies, in bytes.
const maxAnswer = 16 << 20

// errNoCopy is a destination's answer that it has no such copy.
var errNoCopy = fmt.Errorf("there is no such copy: %w", fs.ErrNotExist)

// Peer is the Store of a host.
type Peer struct {
	Agents *agent.Client
	Host   string
}

// Put stores a copy, and returns the holder's hash of it.
func (p Peer) Put(ctx context.Context, parcel snapshots.Parcel, r io.ReaderAt) (string, error) {
	if err := p.reach(ctx); err != nil {
		return "", err
	}
	req := agent.BackupRequest{Method: http.MethodPut, Path: copiesPath + parcel.Name, Size: parcel.Size}
	req.Body = io.NewSectionReader(r, 0, parcel.Size)
	if parcel.Doubt != "" {
		req.Query = url.Values{doubtParameter: {string(parcel.Doubt)}}
	}
	var stored storedCopy
	err := p.call(ctx, req, &stored)
	return stored.SHA256, err
}

// Hash has the holder read a copy.
func (p Peer) Hash(ctx context.Context, name string) (string, error) {
	var stored storedCopy
	err := p.call(ctx, agent.BackupRequest{Method: http.MethodGet, Path: hashesPath + name}, &stored)
	return stored.SHA256, err
}

// reachTime is how long a host on a LAN may take to answer at all.
const reachTime = 10 * time.Second

// reach finds out soon that a host is switched off. A transfer would wait minutes for it, before the next host is tried.
func (p Peer) reach(ctx context.Context) error {
	ctx, cancel := rtt.WithTimeout(ctx, reachTime, rtt.Connect+rtt.Request)
	defer cancel()
	_, err := p.List(ctx)
	return err
}

// StaysOn reports whether the host answers, and does not look like a laptop.
func (p Peer) StaysOn(ctx context.Context) bool {
	ctx, cancel := rtt.WithTimeout(ctx, reachTime, rtt.Connect+rtt.Request)
	defer cancel()
	r, err := p.Agents.Pull(ctx, p.Host, math.MaxUint64) // no samples
	return err == nil && staysOn(r)
}

// longAbsence is longer than a reboot.
const longAbsence = 15 * time.Minute

// staysOn judges by the link, and by the absences of the last two days.
func staysOn(r fitness.Report) bool {
	wasAway := slices.ContainsFunc(r.Absences, func(a fitness.Absence) bool { return a.To.Sub(a.From) > longAbsence })
	return !wasAway && r.Facts.Link.Class != fitness.Wifi && r.Facts.Link.Class != fitness.Cellular
}

// formerVoterTime is how long a lost vote counts against a host. By then its absences show whether it stays on.
const formerVoterTime = 2 * 24 * time.Hour

// FindFormerVoters returns the hosts that have just lost their votes. Their owner may be about to switch them off.
// The newest operation comes first.
func FindFormerVoters(ended []membership.Operation, now time.Time) (hosts []string) {
	for _, op := range slices.Backward(ended) {
		if op.Outcome != membership.Completed || now.Sub(op.Ended) > formerVoterTime {
			continue
		}
		hosts = slices.DeleteFunc(hosts, func(h string) bool { return h == op.In })
		if op.Out != "" {
			hosts = append(hosts, op.Out)
		}
	}
	return hosts
}

// Remove deletes a copy of this host's.
func (p Peer) Remove(ctx context.Context, parcel snapshots.Parcel) error {
	return p.call(ctx, agent.BackupRequest{Method: http.MethodDelete, Path: copiesPath + parcel.Name}, new(any))
}

// Get reads a copy.
func (p Peer) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	resp, err := p.Agents.Backups(ctx, p.Host, agent.BackupRequest{Method: http.MethodGet, Path: copiesPath + name})
	switch {
	case err != nil:
		return nil, 0, err
	case resp.StatusCode == http.StatusGone:
		err = errNoCopy
	case resp.StatusCode == http.StatusInsufficientStorage:
		err = errCrowded
	case resp.ContentLength < 0:
		err = errors.New("its answer has no size")
	default:
		return resp.Body, resp.ContentLength, nil
	}
	resp.Body.Close()
	return nil, 0, err
}

// List believes only the names, sizes and doubts.
func (p Peer) List(ctx context.Context) (files []snapshots.File, err error) {
	var listed []snapshots.File
	err = p.call(ctx, agent.BackupRequest{Method: http.MethodGet, Path: copiesPath}, &listed)
	if err != nil {
		return nil, err
	}
	for _, told := range listed {
		f := describeCopy(told.Path, told.Size, time.Time{})
		if f.Host != "" && told.Doubt.IsValid() {
			f.Doubt = told.Doubt
			files = append(files, f)
		}
	}
	return files, nil
}

// BackUpNow has the host save, send and prove a backup. Only the host itself may ask.
func (p Peer) BackUpNow(ctx context.Context) (f fitness.BackupFacts, err error) {
	err = p.call(ctx, agent.BackupRequest{Method: http.MethodPost, Path: nowPath}, &f)
	return f, err
}

func (p Peer) call(ctx context.Context, req agent.BackupRequest, result any) error {
	resp, err := p.Agents.Backups(ctx, p.Host, req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusInsufficientStorage:
		return errCrowded
	case http.StatusGone:
		return errNoCopy
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(result); err != nil {
		return fmt.Errorf("read its answer: %w", err)
	}
	return nil
}

// describeCopy reads what it can from the name. The host is empty if Suffrage did not name the copy.
func describeCopy(name string, size int64, modified time.Time) snapshots.File {
	f := snapshots.File{Path: name, Size: size, Time: modified.UTC().Truncate(time.Second), State: snapshots.StateForeign}
	if n, err := snapshots.ParseBundleName(name); err == nil {
		f.Time, f.Host, f.Revision, f.State = n.Time, n.Host, n.Revision, snapshots.StateSaved
	}
	return f
}
