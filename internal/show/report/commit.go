package report

import (
	"slices"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// commit is how long a write would take at the slowest voter: with the leader as it was, with the worst of all
// as the leader, and with the worst as the leader while the fastest of the others is lost.
// Each part of it is the p99 of a window of its own.
type commit struct{ led, any, lost fitness.Figure }

// commitOf asks it of some voters. Without a leader the worst one leads. ok is false where
// a figure that it needs is not known.
func commitOf(m *timeline.Moment, voters []string, leader string) (c commit, ok bool) {
	ok = len(voters) > 0
	delays := delaysOf(m, &ok)
	write := func(leader string, lost int) fitness.Figure {
		return slices.Max(delays.Writes(voters, leader, lost))
	}
	for _, l := range voters {
		took := write(l, 0)
		c.any = max(c.any, took)
		if l == leader {
			c.led = took
		}
		if len(voters) > 2 {
			c.lost = max(c.lost, write(l, 1))
		}
	}
	if !slices.Contains(voters, leader) {
		c.led = c.any
	}
	return c, ok
}

// delaysOf gives the p99 of a moment's fsyncs, round trips and stalls. The first two clear ok where a figure is not known.
func delaysOf(m *timeline.Moment, ok *bool) fitness.Delays {
	look := func(s fitness.Signal, host, peer string) (fitness.Figure, bool) {
		f, known := m.Figures[timeline.FigureKey(s, host, peer)]
		return f[0], known
	}
	fsync := func(v string) fitness.Figure {
		f, known := look(fitness.WALFsync, v, "")
		*ok = *ok && known
		return f
	}
	trip := func(a, b string) fitness.Figure { // the worse of the two directions
		there, out := look(fitness.RTT, a, b)
		back, in := look(fitness.RTT, b, a)
		*ok = *ok && (out || in)
		return max(there, back)
	}
	stall := func(v string) fitness.Figure { // each busy host has short ones, and older agents measure none
		if f, _ := look(fitness.Stall, v, ""); f >= fitness.NotableStall {
			return f
		}
		return 0
	}
	return fitness.Delays{Fsync: fsync, Trip: trip, Stall: stall}
}

// bestLeader is the voter with which writes would be clearly faster, or else the present leader. It also
// returns what a write takes now and with that leader. Both are 0 if a figure is not known.
func bestLeader(m *timeline.Moment) (to string, now, then fitness.Figure) {
	ok := slices.Contains(m.Voters, m.Leader)
	if !ok {
		return m.Leader, 0, 0
	}
	delays := delaysOf(m, &ok)
	now = delays.Write(m.Voters, m.Leader, 0)
	to, then = m.Leader, now
	for _, v := range m.Voters {
		if took := delays.Write(m.Voters, v, 0); took < then {
			to, then = v, took
		}
	}
	switch {
	case !ok:
		return m.Leader, 0, 0
	case !membership.ClearlyFaster(now, then):
		return m.Leader, now, now
	}
	return to, now, then
}

// instead is the voters once in has the vote of out.
func instead(voters []string, out, in string) []string {
	return append(slices.DeleteFunc(slices.Clone(voters), func(v string) bool { return v == out || v == in }), in)
}
