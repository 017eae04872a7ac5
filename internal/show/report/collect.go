package report

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/text"
	"suffrage/membership/control"
)

// Agents gets the files of other hosts' timelines. *agent.Client is one.
type Agents interface {
	TimelineFiles(ctx context.Context, host string) ([]string, error)
	// TimelineFile returns a file compressed with gzip.
	TimelineFile(ctx context.Context, host, file string) ([]byte, error)
}

// Fleet is where timelines are collected from.
type Fleet struct {
	// Host is this host. Dir has its timeline, which is read without its agent.
	Host, Dir string
	// Hosts are all hosts, because any of them may have voted once. Without Agents it is empty.
	Hosts  []string
	Agents Agents
	// Timeout is how long all of them may take to send their files.
	Timeout time.Duration
}

const (
	// maxCollected bounds the compressed bytes of one host, which stay in memory. A full directory has about half.
	maxCollected = 96 << 20
	// maxUnpacked bounds one file of another host.
	maxUnpacked = 64 << 20
)

// Collect reads the timelines of all hosts into a report. Its Sources name the hosts that could not be read.
func (q Query) Collect(ctx context.Context, f Fleet) (Report, error) {
	collecting, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(f.Hosts), func(h string) bool { return h == f.Host })
	all, progress := make([]recording, 1+len(others)), newProgress(q.Log)
	var wg sync.WaitGroup
	for i, host := range others {
		wg.Go(func() { all[1+i] = q.download(collecting, f.Agents, host, progress) })
	}
	own, err := q.openDirectory(f.Dir)
	if own.Name = f.Host; err != nil && !errors.Is(err, fs.ErrNotExist) { // else its controller never ran
		own.Error = err.Error()
	}
	all[0] = own
	wg.Wait()
	slices.SortFunc(all, func(a, b recording) int { return strings.Compare(a.Name, b.Name) })
	return q.read(ctx, all)
}

// download gets a host's files of the period, one at a time, because a voter's uplink may be slow. It begins with
// the newest, and keeps what it got before an error.
func (q Query) download(ctx context.Context, agents Agents, host string, progress *progress) recording {
	packed, size := map[string][]byte{}, 0
	t := recording{Source: Source{Name: host}, open: func(file string) (io.ReadCloser, error) { return unpack(file, packed[file]) }}
	names, err := agents.TimelineFiles(ctx, host)
	names = slices.DeleteFunc(names, func(name string) bool { return !q.touches(name) })
	// A day's outlooks sort before its moments. The moments count only with them, so they come first.
	day := func(name string) string { return strings.SplitN(name, ".", 2)[0] }
	slices.SortStableFunc(names, func(a, b string) int { return strings.Compare(day(b), day(a)) })
	for i, name := range names {
		progress.printf("%s has sent %d of %d files", host, i, len(names))
		file := host + ":" + name
		if packed[file], err = agents.TimelineFile(ctx, host, name); err != nil {
			break
		}
		if size += len(packed[file]); size > maxCollected {
			err = errors.New("its timeline is too large. Choose a shorter period with --from")
			break
		}
		if strings.HasSuffix(name, control.TimelineSuffix) {
			t.files = append(t.files, file)
		}
	}
	slices.Sort(t.files)
	if err != nil && ctx.Err() != nil {
		err = errors.New("it did not send its timeline in time")
	}
	if err != nil {
		t.Error = text.Line(err.Error())
	}
	return t
}

// unpack opens a downloaded file. Nil is one that the host does not have.
func unpack(file string, packed []byte) (io.ReadCloser, error) {
	if packed == nil {
		return nil, fs.ErrNotExist
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, &BadLine{file, 1, err}
	}
	return io.NopCloser(io.LimitReader(r, maxUnpacked)), nil
}
