package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/bugreport"
	"suffrage/internal/service/agent"
	"suffrage/internal/show/report"
	"suffrage/internal/show/view"
)

func newReportCmd() *cobra.Command {
	var from, to, archive string
	c := &cobra.Command{
		Use:   "report [DIRECTORY|FILE...]",
		Short: "Say whether mode active is worth it, from weeks of records",
		Long: `Says whether mode active is worth it, and with which placement: what would have
moved, and what writes would have gained. Tables of the hosts, the measurements
and the refusals follow. Read it after a week or more of dry-run. After a move it
gives the write time before, the promised one, and the one just after.

Each controller records a timeline only while it leads. The command collects them
from the agents of all hosts, and names the hosts that it could not read. It needs
no quorum. If you name directories or files, it reads only those.

--from and --to take a day, a time (2026-11-01T15:04, UTC) or an age (12h, 30d,
6w). -o html writes one page with charts, which needs no other file.

--support writes an archive for a bug report instead: this host's status,
decisions, history, versions, settings and logs, without secrets. It works without
a quorum, and lists what is missing. With --all-hosts, root on a voter also gets
the parts of the other hosts from their agents.

Exit codes: 0 reported, also if a host could not be read; 1 not done, with the
reason; 2 wrong arguments or settings, no records, or a line could not be read.
The other lines still count.`,
		Example: `  sudo suffrage report
  sudo suffrage report --from 6w -o html > report.html
  sudo suffrage report --support support.tar.gz
  suffrage report --from 2026-11-01 --to 2026-11-15 h1/decisions h2/decisions h3/decisions -o html > report.html`,
		Annotations: map[string]string{moreForms: "table html"},
		RunE: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("support") || c.Flags().Changed("all-hosts") {
				return writeSupport(c, archive, args)
			}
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
			period, err := readReport(c, report.Query{From: since, To: until, Exact: c.Flags().Changed("from"), Log: c.ErrOrStderr()}, args)
			if err != nil {
				return err
			}
			if err := printReport(c, period); err != nil {
				return err
			}
			if period.Unread > 0 {
				return config.Invalid(fmt.Errorf("%s could not be read; the report covers the others", text.Count(period.Unread, "line")))
			}
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "30d", "start of the period: a day, a time or an age")
	c.Flags().StringVar(&to, "to", "0h", "end of the period: a day, a time or an age")
	c.Flags().StringVar(&archive, "support", "", "write an archive for a bug report to this new file (tar.gz)")
	c.Flags().Bool("all-hosts", false, "with --support: add the parts of all other hosts")
	return c
}

// collectTimeout is enough for the timelines of a month over a link of 1 Mbit/s.
const collectTimeout = 10 * time.Minute

// readReport reads the named paths, or else the timelines of all hosts.
func readReport(c *cobra.Command, q report.Query, paths []string) (report.Report, error) {
	if len(paths) > 0 {
		return q.Load(c.Context(), paths)
	}
	s, err := settings.Load(configPath(c))
	if err != nil {
		return report.Report{}, err
	}
	from := report.Fleet{Host: s.Host, Dir: s.RecordsDir(), Timeout: collectTimeout}
	if s.Agentless() {
		fmt.Fprintln(q.Log, "This fleet has no agents, so only this host's timeline is read.")
	} else if _, key, roster, err := settings.LoadHost(s.Path); err != nil {
		fmt.Fprintln(q.Log, view.Wrap("Only this host's timeline is read: "+err.Error(), ""))
	} else {
		agents := agent.NewClient(key, func() *identity.Roster { return roster })
		defer agents.Close()
		from.Agents, from.Hosts = agents, roster.Names()
	}
	defer noteSlow(c, "Collecting and reading the timelines")()
	r, err := q.Collect(c.Context(), from)
	if err != nil {
		return r, err
	}

	if len(r.Operations) > 0 || !r.Answer.VotersChanged.IsZero() {
		addResults(c.Context(), s.Path, &r)
	}
	if hosts := r.Answer.DrainedHosts(); len(hosts) > 0 {
		foreseeChanges(c.Context(), s.Path, hosts, &r)
	}
	return r, nil
}

// addResults adds how the operations ended. A report needs no quorum, so it adds nothing if etcd does not answer.
func addResults(ctx context.Context, path string, r *report.Report) {
	f, err := fleet.Open(path, nil)
	if err != nil {
		return
	}
	defer f.Close() //nolint:errcheck // it has only read

	r.AddResults(f.EndedOperations(ctx))
}

// foreseeChanges adds the pods that drains would leave on these hosts, what would stop their changes, and what those would
// break. A report needs no quorum, so it adds nothing if etcd does not answer.
func foreseeChanges(ctx context.Context, path string, hosts []string, r *report.Report) {
	f, err := fleet.Open(path, nil)
	if err != nil {
		return
	}
	defer f.Close()
	l, err := f.State(ctx)
	if err != nil || l.Inputs.View.Error != "" {
		return
	}
	if l.Inputs.Policy.Drain {
		r.StayingPods = f.StayingPods(ctx, hosts)
	}
	r.Neighbours = f.Neighbours(ctx, l.Inputs, hosts, r.Answer.PromotedHosts())
	r.Obstacles = append(l.UnarmedHosts(), f.Obstacles(ctx, l.Inputs, hosts)...)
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

// writeSupport is report --support.
func writeSupport(c *cobra.Command, file string, args []string) error {
	all, _ := c.Flags().GetBool("all-hosts")
	example := advice.Sudo("suffrage report --support support.tar.gz")
	if all {
		example = example.With("--all-hosts")
	}
	if o, _ := c.Flags().GetString("output"); file == "" || file == "-" || len(args) > 0 || o == "html" || c.Flags().Changed("from") || c.Flags().Changed("to") {
		return config.Invalid(advice.Errorf("an archive needs --support with only the name of a new file: %s", example))
	}
	var flags []string
	if c.Flags().Changed("config") {
		flags = []string{"--config", configPath(c)}
	}
	run := func(ctx context.Context, args []string, stdout io.Writer) error {
		err := runCommand(ctx, "suffrage", append(args, flags...), &safeWriter{Writer: stdout}, &safeWriter{Writer: io.Discard})
		if errors.As(err, new(*exitError)) {
			return fmt.Errorf("it ended with %w", err)
		}
		return err
	}
	write, note := bugreport.Write, "Waiting for etcd, the agents and the journal (timeout 1m)"
	if all {
		write, note = bugreport.WriteAllHosts, "Waiting for the parts of all hosts (timeout 3m for each)"
	}
	stop := noteSlow(c, note)
	r, err := write(c.Context(), file, configPath(c), run)
	stop()
	if err != nil {
		return err
	}
	return printResult(c, r, r.Print)
}
