package report

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/membership/control"
	"suffrage/membership/timeline"
)

// Query asks for the report on a period.
type Query struct {
	From, To time.Time
	// Exact keeps From even if the first record is later. Otherwise the period begins with that record.
	Exact bool
	// Log gets progress and unreadable lines.
	Log io.Writer
}

// Source is a host whose timeline was asked for, or a path that was named.
type Source struct {
	Name string `json:"name"`
	// Files is how many files of the period were read. A controller writes one for each day on which it leads.
	Files int `json:"files"`
	// Error is why files are missing, and what to do.
	Error string `json:"error,omitempty"`
}

// recording is the files of one controller, the oldest first.
type recording struct {
	Source
	files []string
	open  func(file string) (io.ReadCloser, error)
}

func openFile(file string) (io.ReadCloser, error) { return os.Open(file) }

// Load reads timelines from files and directories into a report.
func (q Query) Load(ctx context.Context, paths []string) (Report, error) {
	var all []recording
	for _, path := range paths {
		t := recording{Source{Name: path}, []string{path}, openFile}
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			t, err = q.openDirectory(path)
		}
		if err != nil {
			return Report{}, config.Invalid(advice.Errorf("%w. To collect the timelines of all hosts, name no path: %s", err, advice.Sudo("suffrage report")))
		}
		all = append(all, t)
	}
	return q.read(ctx, all)
}

// openDirectory finds the files of the period in a controller's directory.
func (q Query) openDirectory(dir string) (recording, error) {
	t := recording{Source: Source{Name: dir}, open: openFile}
	entries, err := os.ReadDir(dir) // sorted by name, which is by day
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), control.TimelineSuffix) && q.touches(e.Name()) {
			t.files = append(t.files, filepath.Join(dir, e.Name()))
		}
	}
	return t, err
}

// touches reports whether a file may have moments of the period. Any name without a day may.
func (q Query) touches(name string) bool {
	name, _, _ = strings.Cut(name, ".")
	day, err := time.Parse("20060102", name)
	return err != nil || !day.AddDate(0, 0, 2).Before(q.From) && !day.AddDate(0, 0, -1).After(q.To)
}

// outlooks reads the outlooks beside a file of moments. Many days have none.
func (t recording) outlooks(file string) (map[time.Time]timeline.Outlook, error) {
	file = strings.TrimSuffix(file, control.TimelineSuffix) + control.OutlookSuffix
	f, err := t.open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadOutlooks(file, f)
}

// moments reads the files one after the other.
func (t recording) moments(yield func(*timeline.Moment, error) bool) {
	for _, name := range t.files {
		outlooks, err := t.outlooks(name)
		if err != nil && !yield(nil, err) {
			return
		}
		f, err := t.open(name)
		if err != nil {
			if !yield(nil, err) {
				return
			}
			continue
		}
		for m, err := range Lines(name, f) {
			if m != nil {
				m.Outlook = outlooks[m.At.UTC()]
			}
			if !yield(m, err) {
				f.Close()
				return
			}
		}
		f.Close()
	}
}

// maxReportedLines bounds the unreadable lines that are named one by one.
const maxReportedLines = 10

func (q Query) read(ctx context.Context, timelines []recording) (Report, error) {
	var moments []iter.Seq2[*timeline.Moment, error]
	var sources []Source
	disordered := 0
	for _, t := range timelines {
		t.Files = len(t.files)
		moments, sources = append(moments, inOrder(t.moments, func() { disordered++ })), append(sources, t.Source)
	}
	var period *Period
	var first, last time.Time
	bad, progress := 0, newProgress(q.Log)
	for m, err := range Merge(moments...) {
		switch {
		case ctx.Err() != nil:
			return Report{}, ctx.Err()
		case err == nil:
			if period == nil {
				if first = m.At; !q.Exact && first.After(q.From) && first.Before(q.To) {
					q.From = first
				}
				period = New(q.From, q.To)
			}
			last = m.At
			progress.printf("read up to %s", stamp(last))
			period.Add(m)
		case !errors.As(err, new(*BadLine)): // a whole file cannot be opened
			return Report{}, config.Invalid(err)
		default:
			if bad++; bad <= maxReportedLines {
				fmt.Fprintln(q.Log, "suffrage:", err)
			} else if bad == maxReportedLines+1 {
				fmt.Fprintln(q.Log, "suffrage: further unreadable lines are only counted")
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return Report{}, err
	}
	if period == nil {
		return Report{}, q.nothingRecorded(sources, "A controller records only while it leads.")
	}
	out := period.Report()
	if out.RecordedSeconds == 0 {
		return out, q.nothingRecorded(sources, fmt.Sprintf("The timeline reaches from %s to %s.", stamp(first), stamp(last)))
	}
	out.Unread, out.Sources = bad, sources
	out.Disordered += disordered
	return out, nil
}

func (q Query) nothingRecorded(sources []Source, why string) error {
	lines := append([]string{why}, describeSources(sources)...)
	return config.Invalid(fmt.Errorf("nothing was recorded from %s to %s\n%s", stamp(q.From), stamp(q.To), indented(lines)))
}

// progress writes a line at most every two seconds. Several goroutines may use it.
type progress struct {
	mu   sync.Mutex
	log  io.Writer
	last time.Time
}

func newProgress(log io.Writer) *progress { return &progress{log: log, last: time.Now()} }

func (p *progress) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.last) > 2*time.Second {
		p.last = time.Now()
		fmt.Fprintf(p.log, format+"\n", args...)
	}
}
