package view

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
)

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

// Qualification sums up repeated checks of hosts.
type Qualification struct {
	fleet    *fleet.Client
	gatherer *control.Gatherer
	asked    []string // none for all
	log      io.Writer
	// Hosts are the results.
	Hosts []*Qualified
}

// Qualify checks the hosts, or all if there are none, for this long. It writes each change to log.
func Qualify(ctx context.Context, f *fleet.Client, hosts []string, length time.Duration, log io.Writer) (*Qualification, error) {
	q := &Qualification{fleet: f, gatherer: f.NewGatherer(nil), asked: hosts, log: log}
	return q, q.run(ctx, length)
}

// Print writes the results. With lasted it adds the columns about time.
func (q *Qualification) Print(w io.Writer, lasted bool) {
	head := []string{"HOST", "ROLE", "MARK", "QUALIFIES"}
	if lasted {
		head = append(head[:3], "NOW", "TIME", "LONGEST NOT", "WORST RTT", "RELAYED")
	}
	rows, all := [][]string{append(head, "ZONE")}, 0
	for _, h := range q.Hosts {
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
			row = append(row, formatPercent(h.Qualified, h.Looks), longest, worst, formatPercent(h.Relayed, h.Looks))
		}
		rows = append(rows, append(row, cmp.Or(h.Zone, "-")))
	}
	Table(w, withoutZones(rows))
	said := ""
	for _, h := range q.Hosts {
		if h.Refusal == nil || h.Refusal.Subject == "" && h.Refusal.Detail == said {
			continue
		}
		who := h.Host + ": "
		if h.Refusal.Subject == "" { // of the fleet, so the same of all: once
			who, said = "", h.Refusal.Detail
		}
		fmt.Fprintf(w, "\n%s\n%s\n", Wrap(who+h.Refusal.String(), ""), Wrap("→ "+h.Refusal.NextStep().String(), "  "))
	}
	fmt.Fprintf(w, "\n%d of %d qualify\n", all, len(q.Hosts))
}

// PrintFirstVoters says, before there is an etcd, who is to vote in it first.
func (q *Qualification) PrintFirstVoters(w io.Writer) {
	var first []string
	for _, h := range q.Hosts {
		if h.First {
			first = append(first, h.Host)
		}
	}
	s := q.fleet.Settings
	switch n := s.Controller.Target; {
	case len(first) == 0:
		return
	case len(first) < n:
		fmt.Fprintf(w, "\n%s\n", Wrap(fmt.Sprintf("There is no etcd yet. %d hosts are needed for its first voters, and %d qualify: %s.", n, len(first), strings.Join(first, ", ")), ""))
	case s.Distro().Embedded:
		fmt.Fprintf(w, "\n%s\n", Wrap(fmt.Sprintf("There is no etcd yet. The best first servers of K3s are %s: docs/6-other/install.md", strings.Join(first, ", ")), ""))
	default:
		fmt.Fprintf(w, "\n%s\n\nmember:\n  initial_cluster:\n", Wrap(fmt.Sprintf("There is no etcd yet. The best first voters are %s. Put this into suffrage.yaml on each of them:", strings.Join(first, ", ")), ""))
		for _, h := range first {
			fmt.Fprintf(w, "    %s: %s\n", h, q.fleet.PeerURL(h))
		}
		fmt.Fprintf(w, "\nThen run this on each of them, first on %s:\n\n%s\n", first[0], advice.Run("suffrage cluster create").There())
	}
}

// run looks once, or until the time is over or somebody has had enough.
func (q *Qualification) run(ctx context.Context, lasts time.Duration) error {
	stop := q.fleet.ReportSlowGather()
	in, err := q.fleet.Gather(ctx, q.gatherer)
	stop()
	if err != nil {
		return err
	}
	q.add(in)
	if lasts == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lasts)
	defer cancel()
	round := q.fleet.Settings.Controller.Round.Std()
	fmt.Fprintf(q.log, "checking every %v until %s; Ctrl-C ends it early\n", round, time.Now().Add(lasts).Format("Mon 15:04:05"))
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
			fmt.Fprintf(q.log, "%s not looked at: %v\n", time.Now().Format("15:04:05"), err)
			continue
		}
		q.add(in)
	}
}

// add takes one look in, and tells who has changed.
func (q *Qualification) add(in membership.Inputs) {
	worst := worstTrips(in)
	for _, now := range membership.Qualify(in) {
		if len(q.asked) > 0 && !slices.Contains(q.asked, now.Host) {
			continue
		}
		i := slices.IndexFunc(q.Hosts, func(h *Qualified) bool { return h.Host == now.Host })
		if i < 0 {
			i = len(q.Hosts)
			q.Hosts = append(q.Hosts, &Qualified{})
		}
		h := q.Hosts[i]
		if h.Looks > 0 && (now.Qualifies != h.Qualifies || !now.Qualifies && now.Refusal.Code != h.Refusal.Code) {
			fmt.Fprintf(q.log, "%s %s\n", in.Now.Local().Format("15:04:05"), describeQualification(now))
		}
		h.Qualification = now
		h.Looks++
		if now.Qualifies {
			h.Qualified++
			h.since = time.Time{}
		} else {
			h.since = cmp.Or(h.since, in.Now)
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

// describeQualification is how a host is found, on one line.
func describeQualification(q membership.Qualification) string {
	if q.Qualifies {
		return q.Host + " qualifies"
	}
	return fmt.Sprintf("%s does not qualify: %s", q.Host, q.Refusal)
}

// withoutZones leaves the last column out where no host has a zone.
func withoutZones(rows [][]string) [][]string {
	last := len(rows[0]) - 1
	if slices.ContainsFunc(rows[1:], func(r []string) bool { return r[last] != "-" }) {
		return rows
	}
	for i := range rows {
		rows[i] = rows[i][:last]
	}
	return rows
}
