package main

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/report"
	"suffrage/internal/settings"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/control"
)

func newReportCmd() *cobra.Command {
	var from, to string
	c := &cobra.Command{
		Use:   "report [DIRECTORY|FILE...]",
		Short: "Summarize weeks of decisions and measurements",
		Long: `Shows what Suffrage would have done and how often, what it refused and for how
long, and each measurement against its limit. Read it after some weeks of dry-run,
before suffrage mode active.

Each controller records only while it leads. So copy the directories of all voter
hosts to one place and name them all. Without a name, the command reads this
host's.

--from and --to take a day, a time (2026-11-01T15:04, UTC) or an age (12h, 30d,
6w). -o html writes one page that needs no other file.

Exit codes: 0 reported; 1 not done, with the reason; 2 wrong arguments or
settings, or a line could not be read. The other lines still count.`,
		Example: `  suffrage report
  suffrage report --from 6w -o html > report.html
  suffrage report --from 2026-11-01 --to 2026-11-15 h1/decisions h2/decisions h3/decisions -o html > report.html`,
		Annotations: map[string]string{moreForms: "table html"},
		RunE: func(c *cobra.Command, args []string) error {
			now := time.Now()
			until, err := parseTime("to", to, now)
			if err != nil {
				return config.Invalid(err)
			}
			since, err := parseTime("from", from, now)
			switch {
			case err != nil:
				return config.Invalid(err)
			case !since.Before(until):
				return config.Invalid(fmt.Errorf("--from %s is not before --to %s", since.Format(time.RFC3339), until.Format(time.RFC3339)))
			}
			if len(args) == 0 {
				s, err := settings.Load(configPath(c))
				if err != nil {
					return err
				}
				args = []string{s.RecordsDir()}
			}
			lines, err := timelines(args, since, until)
			if err != nil {
				return config.Invalid(err)
			}
			r := reporting{since: since, until: until, exact: c.Flags().Changed("from"), errs: c.ErrOrStderr()}
			period, err := r.read(report.Merge(lines...))
			if err != nil {
				return err
			}
			if err := printReport(c, period); err != nil {
				return err
			}
			if r.bad > 0 {
				lines := "1 line"
				if r.bad > 1 {
					lines = fmt.Sprintf("%d lines", r.bad)
				}
				return config.Invalid(fmt.Errorf("%s could not be read; the report covers the others", lines))
			}
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "30d", "start of the period: a day, a time or an age")
	c.Flags().StringVar(&to, "to", "0h", "end of the period: a day, a time or an age")
	return c
}

// reportFor is the report on a time that ends now, from the timeline on this host.
func reportFor(s settings.Settings, length time.Duration) (report.Report, error) {
	now := time.Now()
	lines, err := timelines([]string{s.RecordsDir()}, now.Add(-length), now)
	if err != nil {
		return report.Report{}, err
	}
	r := reporting{since: now.Add(-length), until: now, errs: io.Discard}
	return r.read(report.Merge(lines...))
}

func printReport(c *cobra.Command, r report.Report) error {
	switch o, _ := c.Flags().GetString("output"); o {
	case "html":
		return r.HTML(c.OutOrStdout())
	case "json":
		return view.WriteJSON(c.OutOrStdout(), r)
	}
	return r.Text(c.OutOrStdout())
}

// parseTime reads a day, a time or an age.
func parseTime(flag, text string, now time.Time) (time.Time, error) {
	for _, form := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02"} {
		if t, err := time.Parse(form, text); err == nil {
			return t, nil
		}
	}
	bad := fmt.Errorf("--%s %.40q: want a day (2026-11-01), a time (2026-11-01T15:04) or an age (12h, 30d, 6w)", flag, text)
	if n := len(text); n > 1 && (text[n-1] == 'd' || text[n-1] == 'w') {
		days, err := strconv.Atoi(text[:n-1])
		if text[n-1] == 'w' {
			days *= 7
		}
		if err != nil || days < 0 || days > 100*366 {
			return now, bad
		}
		return now.AddDate(0, 0, -days), nil
	}
	age, err := time.ParseDuration(text)
	if err != nil || age < 0 {
		return now, bad
	}
	return now.Add(-age), nil
}

// timelines are one for each argument: of a directory, its files one after the
// other, without those of days that the period does not touch.
func timelines(args []string, from, to time.Time) (out []iter.Seq2[*membership.Moment, error], err error) {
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
			files = slices.DeleteFunc(files, func(f string) bool { return !touches(filepath.Base(f), from, to) })
		}
		out = append(out, chain(files))
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("none of the %d directories holds a timeline (*%s)", len(args), control.TimelineSuffix)
	}
	return out, nil
}

// touches: a file of another name than a controller gives is always read.
func touches(name string, from, to time.Time) bool {
	day, err := time.Parse("20060102"+control.TimelineSuffix, name)
	return err != nil || !day.AddDate(0, 0, 2).Before(from) && !day.AddDate(0, 0, -1).After(to)
}

// outlooksOf reads the outlooks beside a file of a timeline. Many days have none.
func outlooksOf(timeline string) (map[time.Time]membership.Outlook, error) {
	f, err := os.Open(strings.TrimSuffix(timeline, control.TimelineSuffix) + control.OutlookSuffix)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return report.ReadOutlooks(f.Name(), f)
}

// chain reads files one after the other, each opened when it is its turn.
func chain(files []string) iter.Seq2[*membership.Moment, error] {
	return func(yield func(*membership.Moment, error) bool) {
		for _, name := range files {
			outlooks, err := outlooksOf(name)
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
			for m, err := range report.Lines(name, f) {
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

// reporting reads timelines into a period.
type reporting struct {
	since, until time.Time
	exact        bool // since is the owner's word; else it begins with the first moment
	errs         io.Writer
	bad          int
}

// maxTold bounds the lines that are named one by one.
const maxTold = 10

func (r *reporting) read(moments iter.Seq2[*membership.Moment, error]) (report.Report, error) {
	var period *report.Period
	var first, last time.Time
	n, told := 0, time.Now()
	for m, err := range moments {
		if err != nil {
			var line *report.BadLine
			if !errors.As(err, &line) { // a whole file is missing
				return report.Report{}, config.Invalid(err)
			}
			if r.bad++; r.bad <= maxTold {
				fmt.Fprintln(r.errs, "suffrage:", err)
			} else if r.bad == maxTold+1 {
				fmt.Fprintln(r.errs, "suffrage: further unreadable lines are only counted")
			}
			continue
		}
		if n++; n == 1 {
			if first = m.At; !r.exact && first.After(r.since) && first.Before(r.until) {
				r.since = first
			}
			period = report.New(r.since, r.until)
		}
		last = m.At
		if n%1000 == 0 && time.Since(told) > 2*time.Second {
			told = time.Now()
			fmt.Fprintf(r.errs, "read %d moments, up to %s\n", n, last.UTC().Format("2006-01-02 15:04"))
		}
		period.Add(m)
	}
	if period == nil {
		return report.Report{}, config.Invalid(fmt.Errorf("nothing was recorded from %s to %s: a controller keeps records while it leads, under controller.records of its host", r.since.UTC().Format("2006-01-02 15:04"), r.until.UTC().Format("2006-01-02 15:04")))
	}
	out := period.Report()
	if out.RecordedSeconds == 0 {
		return out, config.Invalid(fmt.Errorf("nothing was recorded from %s to %s: the timeline reaches from %s to %s", r.since.UTC().Format("2006-01-02 15:04"),
			r.until.UTC().Format("2006-01-02 15:04"), first.UTC().Format("2006-01-02 15:04"), last.UTC().Format("2006-01-02 15:04")))
	}
	out.Unread = r.bad
	return out, nil
}
