package report

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// textOf is the report on one line.
func textOf(r Report) string {
	var b strings.Builder
	_ = r.Text(&b)
	return strings.Join(strings.Fields(b.String()), " ")
}

type change = func(*timeline.Moment)

// hours is a timeline with one moment every ten minutes. Each phase lasts the given number of hours.
func hours(phases ...phase) Report {
	var all []*timeline.Moment
	at := time.Duration(0)
	for _, p := range phases {
		for end := at + time.Duration(p.hours*float64(time.Hour)); at < end; at += 10 * minute {
			all = append(all, moment(at, append(p.changes, func(m *timeline.Moment) { m.Next = fitness.Duration(20 * minute) })...))
		}
	}
	return reportOf(0, at, all...)
}

type phase struct {
	hours   float64
	changes []change
}

func during(hours float64, changes ...change) phase { return phase{hours, changes} }

func TestAnswer(t *testing.T) {
	way := &membership.Destination{Voters: []string{"h1", "h2", "h4"}, Swaps: []membership.Exchange{{Out: "h3", In: "h4"}}, Takes: fitness.Duration(minute),
		Before: membership.WriteCost{Write: 0.1, Degraded: 0.2}, After: membership.WriteCost{Write: 0.002, Degraded: 0.003}}
	under := func(p membership.Placement) change {
		return func(m *timeline.Moment) { m.Outlook.Placement, m.Outlook.Destination = p, way }
	}
	costs := func(before, after membership.WriteCost) change {
		d := *way
		d.Before, d.After = before, after
		return func(m *timeline.Moment) { m.Outlook.Destination = &d }
	}
	mode := func(name string) change { return func(m *timeline.Moment) { m.Mode = name } }
	unmark := func(hosts ...int) change {
		return func(m *timeline.Moment) {
			for _, i := range hosts {
				m.Hosts[i-1].Mark = "unmanaged"
			}
		}
	}
	withBest := func(m *timeline.Moment) { m.Outlook.WithBest = way }
	slowLeader := func(m *timeline.Moment) { slow(m); m.Leader = "h3" }
	lostPings := func(m *timeline.Moment) {
		m.Leader = "h3"
		m.Figures["rtt h3 h1"], m.Figures["rtt h3 h2"] = timeline.Reach{fitness.Inf, fitness.Inf}, timeline.Reach{fitness.Inf, fitness.Inf}
	}
	leaderApart := func(m *timeline.Moment) {
		m.Leader, m.Figures["rtt h3 h1"], m.Figures["rtt h3 h2"] = "h3", timeline.Reach{0.009, 0.009}, timeline.Reach{0.009, 0.009}
	}
	slowDisk := func(host string) change {
		return func(m *timeline.Moment) { m.Figures["wal_fsync "+host] = timeline.Reach{0.1, 0.1} }
	}
	withSlowServer := way.Before
	withSlowServer.Slowest = membership.SlowServer{Host: "h3", Write: 0.296}
	const lead = "sudo suffrage mode lead"
	swapping := func(m *timeline.Moment) { m.Kind, m.Operation, m.Out, m.In = membership.StepNext, "op", "h3", "h4" }
	swapped := func(m *timeline.Moment) { m.Voters = way.Voters }
	asleep := func(m *timeline.Moment) { m.Hosts[1].Status = fitness.StatusUnknown }
	noQuorum := func(m *timeline.Moment) { m.Mode, m.Voters = membership.UnknownMode, nil; unmark(1, 2, 3, 4, 5)(m) }
	const active, gain = "sudo suffrage mode active", "a write would take 2.00 ms instead of 100 ms"
	for _, c := range []struct {
		why     string
		report  Report
		verdict Verdict
		next    string
		says    string
	}{
		{"only best gains", hours(during(2, withBest)), Yes, active + " --placement best", "With placement limits No vote would have moved."},
		{"limits is enough", hours(during(20), during(5, under("limits"))), Yes, active + " --placement limits", gain + ". There were better voters 20.0 % of the time, last on 2026-01-02 13:00. With placement best It would have gained nothing more."},
		{"a yes after two hours", hours(during(2, plan)), Yes, active, "This answer rests on only 2 h of records."},
		{"best is set", hours(during(2, under("best"))), Yes, active + " --placement best", "With placement limits Not known"},
		{"an older controller", hours(during(2, under(""))), Yes, active, "With the placement that was set The voters would have become h1, h2, h4."},
		{"the first release", hours(during(2, plan)), Yes, active, "Suffrage planned to swap h3 → h4 for 100 % of the time"},
		{"a swap had to wait", hours(during(2, under("best"), refuse(membership.Hold, "voter-down"))), Yes, active + " --placement best",
			"For 2 h of that, a swap had to wait. The table of refusals says why."},
		{"no write times", hours(during(2, costs(membership.WriteCost{}, membership.WriteCost{}))), Yes, active, "What writes would gain is not known."},
		{"a repair without a gain", hours(during(2, costs(way.After, way.After))), Yes, active, "Writes would not get faster."},
		{"ten minutes in two days", hours(during(48), during(0.1, withBest)), Hardly, "", "0.3 % of the time"},
		{"a quiet day", hours(during(24)), No, "", "No other voters would have been clearly better in 1 d of records."},
		{"a quiet morning", hours(during(6)), TooEarly, "", "Not known yet"},
		{"a voter was never measured", hours(during(30, asleep)), TooEarly, "", "Voters without measurements: h2 for 1 d 6 h."},
		{"no standby is marked", hours(during(30, unmark(4, 5))), Unmarked, "sudo suffrage host eligible h4 h5", "without a mark: h4, h5."},
		{"a voter is not marked", hours(during(30, unmark(3))), Unmarked, "sudo suffrage host eligible h3", "Not known"},
		{"one standby of two is enough", hours(during(30, unmark(5))), No, "", "without a mark: h5."},
		{"marked just now", hours(during(30, unmark(4, 5)), during(1)), TooEarly, "", "in 1 h of records"},
		{"three hosts need no marks", hours(during(30, unmark(1, 2, 3), func(m *timeline.Moment) { m.Hosts = m.Hosts[:3] })),
			No, "", "No vote can move"},
		{"a slow leader", hours(during(24, slowLeader)), LeadHelps, lead, "A slow write would take 4.00 ms instead of 302 ms."},
		{"its clients stay slow", hours(during(24, slowLeader)), LeadHelps, lead, "h3's clients would have waited 153 ms"},
		{"a leader with a slow disk", hours(during(24, slowDisk("h1"))), LeadHelps, lead, "h1's clients would have waited 196 ms"},
		{"a follower with a slow disk", hours(during(24, slowDisk("h3"))), No, "", "sudo suffrage explain h3"},
		{"a leader that loses pings", hours(during(24, lostPings)), LeadHelps, lead, "4.00 ms instead of waiting for lost packets"},
		{"a leader a little apart", hours(during(24, leaderApart)), LeadIsEnough, lead, "4.00 ms instead of 20.0 ms"},
		{"a leader move needs a day too", hours(during(2, leaderApart)), TooEarly, "", "h1 would have led better"},
		{"a gain names the slow server", hours(during(2, costs(withSlowServer, way.After))), Yes, active, gain + " (296 ms for h3's clients)"},
		{"mode lead is set", hours(during(2, slowLeader), during(30, mode("lead"))), No, "", "h1 would have led better"},
		{"a swap waits", hours(during(30, withBest), during(1, mode("active"), swapping)), AlreadyActive, "", "the last one is still open."},
		{"the move was made", hours(during(30, withBest), during(0.1, mode("active"), swapping), during(30, swapped)), No, "", "It ran 1 operation: swap h3 → h4."},
		{"active", hours(during(2, mode("active"))), AlreadyActive, "", "The mode is active already. The votes"},
		{"active, and best gains", hours(during(2, mode("active"), withBest)), AlreadyActive, active + " --placement best", gain},
		{"a lost quorum hides nothing", hours(during(2, withBest), during(1, noQuorum)), Yes, active + " --placement best", "100 % of the time"},
		{"never a quorum", hours(during(30, noQuorum)), TooEarly, "", "Not known: at no time"},
	} {
		a, text := c.report.Answer, textOf(c.report)
		if a.Verdict != c.verdict || a.Next != c.next || !strings.Contains(text, c.says) || !strings.HasPrefix(text, a.headline()) {
			t.Errorf("%s: %s and %q; want %s, %q, and %q in: %s", c.why, a.Verdict, a.Next, c.verdict, c.next, c.says, text)
		}
	}
}
