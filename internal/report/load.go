package report

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/config"
	"suffrage/membership"
	"suffrage/membership/control"
)

// Load reads timelines from files and directories into a report. Unless exact is set, the period begins
// with the first record. Progress and unreadable lines go to log.
func Load(paths []string, since, until time.Time, exact bool, log io.Writer) (Report, error) {
	lines, err := openTimelines(paths, since, until)
	if err != nil {
		return Report{}, config.Invalid(err)
	}
	r := loader{since: since, until: until, exact: exact, errs: log}
	return r.read(Merge(lines...))
}

// openTimelines are one for each argument: of a directory, its files one after the
// other, without those of days that the period does not touch.
func openTimelines(args []string, from, to time.Time) (out []iter.Seq2[*membership.Moment, error], err error) {
	for _, a := range args {
		info, err := os.Stat(a)
		if err != nil {
			return nil, fmt.Errorf("report: %w: a controller keeps records while it leads, under controller.records of its host; copy them here and name them", err)
		}
		files := []string{a}
		if info.IsDir() {
			if files, err = filepath.Glob(filepath.Join(a, "*"+control.TimelineSuffix)); err != nil {
				return nil, err
			}
			if len(files) == 0 && len(args) > 1 {
				continue // a controller that never led
			}
			if len(files) == 0 {
				return nil, fmt.Errorf("%s holds no timeline (*%s): the controller keeps it from its first round, in controller.records of the host on which it leads", a, control.TimelineSuffix)
			}
			slices.Sort(files) // their names begin with the day
			files = slices.DeleteFunc(files, func(f string) bool { return !touchesPeriod(filepath.Base(f), from, to) })
		}
		out = append(out, readFiles(files))
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("none of the %d directories holds a timeline (*%s)", len(args), control.TimelineSuffix)
	}
	return out, nil
}

// touchesPeriod: a file of another name than a controller gives is always read.
func touchesPeriod(name string, from, to time.Time) bool {
	day, err := time.Parse("20060102"+control.TimelineSuffix, name)
	return err != nil || !day.AddDate(0, 0, 2).Before(from) && !day.AddDate(0, 0, -1).After(to)
}

// loadOutlooks reads the outlooks beside a file of a timeline. Many days have none.
func loadOutlooks(timeline string) (map[time.Time]membership.Outlook, error) {
	f, err := os.Open(strings.TrimSuffix(timeline, control.TimelineSuffix) + control.OutlookSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadOutlooks(f.Name(), f)
}

// readFiles reads files one after the other, each opened when it is its turn.
func readFiles(files []string) iter.Seq2[*membership.Moment, error] {
	return func(yield func(*membership.Moment, error) bool) {
		for _, name := range files {
			outlooks, err := loadOutlooks(name)
			if err != nil && !yield(nil, err) {
				return
			}
			f, err := os.Open(name)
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
}

// loader reads timelines into a period.
type loader struct {
	since, until time.Time
	exact        bool // since is the owner's word; else it begins with the first moment
	errs         io.Writer
	bad          int
}

// maxReportedLines bounds the lines that are named one by one.
const maxReportedLines = 10

func (r *loader) read(moments iter.Seq2[*membership.Moment, error]) (Report, error) {
	var period *Period
	var first, last time.Time
	n, told := 0, time.Now()
	for m, err := range moments {
		if err != nil {
			if !errors.As(err, new(*BadLine)) { // a whole file is missing
				return Report{}, config.Invalid(err)
			}
			if r.bad++; r.bad <= maxReportedLines {
				fmt.Fprintln(r.errs, "suffrage:", err)
			} else if r.bad == maxReportedLines+1 {
				fmt.Fprintln(r.errs, "suffrage: further unreadable lines are only counted")
			}
			continue
		}
		if n++; n == 1 {
			if first = m.At; !r.exact && first.After(r.since) && first.Before(r.until) {
				r.since = first
			}
			period = New(r.since, r.until)
		}
		last = m.At
		if n%1000 == 0 && time.Since(told) > 2*time.Second {
			told = time.Now()
			fmt.Fprintf(r.errs, "read %d moments, up to %s\n", n, last.UTC().Format("2006-01-02 15:04"))
		}
		period.Add(m)
	}
	if period == nil {
		return Report{}, config.Invalid(fmt.Errorf("nothing was recorded from %s to %s: a controller keeps records while it leads, under controller.records of its host", r.since.UTC().Format("2006-01-02 15:04"), r.until.UTC().Format("2006-01-02 15:04")))
	}
	out := period.Report()
	if out.RecordedSeconds == 0 {
		return out, config.Invalid(fmt.Errorf("nothing was recorded from %s to %s: the timeline reaches from %s to %s", r.since.UTC().Format("2006-01-02 15:04"),
			r.until.UTC().Format("2006-01-02 15:04"), first.UTC().Format("2006-01-02 15:04"), last.UTC().Format("2006-01-02 15:04")))
	}
	out.Unread = r.bad
	return out, nil
}
