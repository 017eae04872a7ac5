package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/report"
	"suffrage/internal/settings"
	"suffrage/internal/view"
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
			period, err := report.Load(args, since, until, c.Flags().Changed("from"), c.ErrOrStderr())
			if err != nil {
				return err
			}
			if err := printReport(c, period); err != nil {
				return err
			}
			if period.Unread > 0 {
				lines := "1 line"
				if period.Unread > 1 {
					lines = fmt.Sprintf("%d lines", period.Unread)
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
