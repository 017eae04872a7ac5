package report

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// agents has each host's files by name. A host without an entry does not answer, and a nil file breaks off.
type agents map[string]map[string][]byte

func (a agents) TimelineFiles(_ context.Context, host string) ([]string, error) {
	if a[host] == nil {
		return nil, errors.New("its agent does not answer. On " + host + ", run: systemctl status suffrage-agent")
	}
	return slices.Sorted(maps.Keys(a[host])), nil
}

func (a agents) TimelineFile(_ context.Context, host, file string) ([]byte, error) {
	if a[host][file] == nil {
		return nil, errors.New("connection reset")
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(a[host][file])
	err = errors.Join(err, w.Close())
	return b.Bytes(), err
}

func TestCollect(t *testing.T) {
	lines := func(from, to int) (b []byte) {
		for i := from; i < to; i++ {
			b = must(moment(time.Duration(i) * minute).Append(b))
		}
		return b
	}
	const day, before = "20260101.timeline.jsonl", "20251231.timeline.jsonl"
	f := Fleet{Host: "h1", Dir: t.TempDir(), Hosts: []string{"h1", "h2", "h3", "h4", "h5"}, Timeout: time.Hour, Agents: agents{
		"h2": {day: lines(2, 4), "20250101.timeline.jsonl": nil, // outside the period, so nobody asks for it
			"20260101.outlook.jsonl": []byte(`{"at":"2026-01-01T12:02:00Z","shared":["rtt"]}` + "\n")},
		"h3": {day: append(lines(4, 6), "damaged\n"...), before: nil},
		"h5": {},
	}}
	if err := os.WriteFile(filepath.Join(f.Dir, day), lines(0, 2), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	q := Query{From: noon, To: noon.Add(6 * minute), Log: &log}
	r, err := q.Collect(t.Context(), f)
	if err != nil || r.RecordedSeconds != 360 || len(r.Shared) != 1 || r.Unread != 1 || !strings.Contains(log.String(), "h3:"+day+":3: ") {
		t.Fatalf("%v: %v s are known, with %v and %d unread lines: %s", err, r.RecordedSeconds, r.Shared, r.Unread, &log)
	}
	silent := "its agent does not answer. On h4, run: systemctl status suffrage-agent"
	if diff := cmp.Diff([]Source{{"h1", 1, ""}, {"h2", 1, ""}, {"h3", 1, "connection reset"}, {"h4", 0, silent}, {"h5", 0, ""}}, r.Sources); diff != "" {
		t.Error(diff)
	}
	if want := "read from h1, h2, h3. Only partly collected from h3: connection reset Not collected from h4: " + silent; !strings.Contains(textOf(r), want) {
		t.Errorf("want %q in: %s", want, textOf(r))
	}

	f.Dir, f.Agents, q.Log = filepath.Join(f.Dir, "never-led"), agents{}, io.Discard
	if _, err := q.Collect(t.Context(), f); err == nil || strings.Count(err.Error(), "Not collected from") != 4 {
		t.Errorf("without any timeline the error names the four silent hosts: %v", err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if _, err := q.Collect(stopped, f); err != context.Canceled {
		t.Errorf("after Ctrl-C: %v", err)
	}
}
