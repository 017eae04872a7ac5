package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
)

func newQualifyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "qualify [HOST...]",
		Short: "Test which hosts are good enough for a vote",
		Long: `Checks that a host is prepared and answers, that its disk has room, and that all
measurements are within their limits, also to every voter. Without HOST it checks
all. Marks are shown, but do not count. It changes nothing.

If there is no etcd yet, it also prints the settings that make the best hosts the
first voters, for suffrage cluster create.

--for repeats the checks for that long and reports each change. At the end it
shows how much of the time each host qualified (TIME), its longest failure, its
slowest round trip to a voter, and how often a relay was used. Run it for a day or
longer to test disks, Wi-Fi and relays. Ctrl-C ends it early.

Exit codes: 0 all hosts qualified all the time; 1 one did not, or could not be
checked; 2 wrong arguments or settings.`,
		Example:           "  suffrage qualify\n  suffrage qualify h4 h5 --for 24h\n  suffrage qualify -o json",
		ValidArgsFunction: completeHosts,
	}
	lasts := c.Flags().Duration("for", 0, "repeat the checks for this long, at most 720h")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *lasts < 0 || *lasts > 720*time.Hour {
			return config.Invalid(fmt.Errorf("--for %v: allowed are 0s to 720h", *lasts))
		}
		f, err := fleet.Open(configPath(c), progressOf(c))
		if err != nil {
			return err
		}
		defer f.Close()
		f.CheckSplit(c.Context())
		if err := f.CheckHosts(args); err != nil {
			return err
		}
		q := &qualifying{fleet: f, gatherer: f.NewGatherer(nil), asked: args, tell: c.ErrOrStderr()}
		if err := q.run(c, *lasts); err != nil {
			return err
		}
		if wantsJSON(c) {
			err = printJSON(c.OutOrStdout(), q.hosts)
		} else {
			q.print(c.OutOrStdout(), *lasts > 0)
			q.printFirst(c.OutOrStdout())
		}
		if err == nil && slices.ContainsFunc(q.hosts, func(h *Qualified) bool { return h.Qualified < h.Looks }) {
			return &exitError{code: exitFailed}
		}
		return err
	}
	return c
}

// Qualified is a host at the last check, and over all checks.
type Qualified struct {
	membership.Qualification
	// Looks is how many checks there were, Qualified in how many of them the host did.
	Looks     int `json:"looks"`
	Qualified int `json:"qualified"` // looks in which it did
	// Longest is the longest time in a row in which it did not.
	Longest float64 `json:"longest_not_seconds"`
	// Worst is the worst p99 to a voter; null while no window is full.
	Worst *WorstTrip `json:"worst_round_trip"`
	// Relayed is how many checks found a relayed path.
	Relayed int `json:"relayed"`

	since time.Time // it has not qualified, zero while it does
}

// WorstTrip is a p99 round trip to a voter.
type WorstTrip struct {
	Peer string `json:"peer"`
	// P99 is in seconds. "inf" means lost pings.
	P99 fitness.Figure `json:"p99"`
	At  time.Time      `json:"at"`
}

// qualifying looks at hosts for a while.
type qualifying struct {
	fleet    *fleet.Client
	gatherer *control.Gatherer
	asked    []string // none for all
	tell     io.Writer
	hosts    []*Qualified
}

// run looks once, or until the time is over or somebody has had enough.
func (q *qualifying) run(c *cobra.Command, lasts time.Duration) error {
	stop := q.fleet.ReportSlowGather()
	in, err := q.fleet.Gather(c.Context(), q.gatherer)
	stop()
	if err != nil {
		return err
	}
	q.add(in)
	if lasts == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), lasts)
	defer cancel()
	round := q.fleet.Settings.Controller.Round.Std()
	fmt.Fprintf(q.tell, "checking every %v until %s; Ctrl-C ends it early\n", round, time.Now().Add(lasts).Format("Mon 15:04:05"))
	tick := time.NewTicker(round)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		in, err := q.fleet.Gather(ctx, q.gatherer)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			fmt.Fprintf(q.tell, "%s not looked at: %v\n", time.Now().Format("15:04:05"), err)
			continue
		}
		q.add(in)
	}
}

// add takes one look in, and tells who has changed.
func (q *qualifying) add(in membership.Inputs) {
	worst := worstTrips(in)
	for _, now := range membership.Qualify(in) {
		if len(q.asked) > 0 && !slices.Contains(q.asked, now.Host) {
			continue
		}
		i := slices.IndexFunc(q.hosts, func(h *Qualified) bool { return h.Host == now.Host })
		if i < 0 {
			i = len(q.hosts)
			q.hosts = append(q.hosts, &Qualified{})
		}
		h := q.hosts[i]
		if h.Looks > 0 && (now.Qualifies != h.Qualifies || !now.Qualifies && now.Refusal.Code != h.Refusal.Code) {
			fmt.Fprintf(q.tell, "%s %s\n", in.Now.Local().Format("15:04:05"), standing(now))
		}
		h.Qualification = now
		h.Looks++
		if now.Qualifies {
			h.Qualified++
			h.since = time.Time{}
		} else {
			if h.since.IsZero() {
				h.since = in.Now
			}
			h.Longest = max(h.Longest, in.Now.Sub(h.since).Seconds())
		}
		if w := worst[now.Host]; w != nil && (h.Worst == nil || w.P99 > h.Worst.P99) {
			h.Worst = w
		}
		if of, ok := in.View.HostNamed(now.Host); ok && slices.ContainsFunc(of.Facts.Paths, func(p fitness.Path) bool { return p.Kind == "relayed" }) {
			h.Relayed++
		}
	}
}

// worstTrips are each host's highest p99 to a voter of the full windows, or to any host
// while nobody votes.
func worstTrips(in membership.Inputs) map[string]*WorstTrip {
	votes := map[string]bool{}
	for _, m := range in.View.Voters() {
		votes[m.Host] = true
	}
	out := map[string]*WorstTrip{}
	for _, r := range in.Readings {
		if r.Signal != fitness.RTT || r.Count < fitness.WindowSize || len(votes) > 0 && !votes[r.Peer] {
			continue
		}
		if w := out[r.Host]; w == nil || r.Figure > w.P99 {
			out[r.Host] = &WorstTrip{Peer: r.Peer, P99: r.Figure, At: in.Now}
		}
	}
	return out
}

// standing is how a host is found, on one line.
func standing(q membership.Qualification) string {
	if q.Qualifies {
		return q.Host + " qualifies"
	}
	return fmt.Sprintf("%s does not qualify: %s", q.Host, q.Refusal)
}

func (q *qualifying) print(w io.Writer, lasted bool) {
	head := []string{"HOST", "ROLE", "MARK", "QUALIFIES"}
	if lasted {
		head = append(head[:3], "NOW", "TIME", "LONGEST NOT", "WORST RTT", "RELAYED")
	}
	rows, all := [][]string{append(head, "ZONE")}, 0
	for _, h := range q.hosts {
		row := []string{h.Host, h.Role, h.Mark, "no"}
		if h.Qualifies {
			row[3] = "yes"
			all++
		}
		if lasted {
			longest, worst := "-", "-"
			if h.Qualified < h.Looks {
				longest = cmp.Or(time.Duration(h.Longest*float64(time.Second)).Round(time.Second), time.Second).String()
			}
			if h.Worst != nil {
				worst = h.Worst.P99.Text("s") + " " + h.Worst.Peer
			}
			row = append(row, share(h.Qualified, h.Looks), longest, worst, share(h.Relayed, h.Looks))
		}
		rows = append(rows, append(row, cmp.Or(h.Zone, "-")))
	}
	table(w, withoutZones(rows))
	said := ""
	for _, h := range q.hosts {
		if h.Refusal == nil || h.Refusal.Subject == "" && h.Refusal.Detail == said {
			continue
		}
		who := h.Host + ": "
		if h.Refusal.Subject == "" { // of the fleet, so the same of all: once
			who, said = "", h.Refusal.Detail
		}
		fmt.Fprintf(w, "\n%s\n%s\n", wrap(who+h.Refusal.String(), ""), wrap("→ "+h.Refusal.Next, "  "))
	}
	fmt.Fprintf(w, "\n%d of %d qualify\n", all, len(q.hosts))
}

// printFirst says, before there is an etcd, who is to vote in it first.
func (q *qualifying) printFirst(w io.Writer) {
	var first []string
	for _, h := range q.hosts {
		if h.First {
			first = append(first, h.Host)
		}
	}
	s := q.fleet.Settings
	switch n := s.Controller.Target; {
	case len(first) == 0:
		return
	case len(first) < n:
		fmt.Fprintf(w, "\n%s\n", wrap(fmt.Sprintf("There is no etcd yet. %d hosts are needed for its first voters, and %d qualify: %s.", n, len(first), strings.Join(first, ", ")), ""))
	case s.Distro().Embedded:
		fmt.Fprintf(w, "\n%s\n", wrap(fmt.Sprintf("There is no etcd yet. The best first servers of K3s are %s: docs/install.md", strings.Join(first, ", ")), ""))
	default:
		fmt.Fprintf(w, "\n%s\n\nmember:\n  initial_cluster:\n", wrap(fmt.Sprintf("There is no etcd yet. The best first voters are %s. Put this into suffrage.yaml on each of them:", strings.Join(first, ", ")), ""))
		for _, h := range first {
			fmt.Fprintf(w, "    %s: %s\n", h, q.fleet.PeerURL(h))
		}
		fmt.Fprintf(w, "\nThen run this on each of them, first on %s:\n\nsuffrage cluster create\n", first[0])
	}
}

// share is n of all in percent, and rounded neither up to all nor down to none.
func share(n, all int) string {
	switch p := 100 * float64(n) / float64(all); {
	case n == 0:
		return "never"
	case p > 99 && n < all:
		return "over 99 %"
	case p < 1:
		return "under 1 %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}
