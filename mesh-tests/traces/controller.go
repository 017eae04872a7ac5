package main

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/notify"
	"suffrage/membership"
)

// A real controller decides every few seconds, which would take most of the time of a run. These
// are the seconds between two rounds of the model.
const (
	stepRound = 9          // while an operation waits, in its first window
	busyRound = 30         // after the start, a change of a disk or an operation
	calmRound = 5 * minute // on average, at all other times
)

// keptOperations is the length of the stored history.
const keptOperations = 200

// controller decides and acts on a cluster, and keeps what happened.
type controller struct {
	*cluster
	calm      int
	busyUntil int
	verbose   bool
	log       strings.Builder

	previous    *membership.Previous
	leaderKey   string
	open        *membership.Operation
	operations  []membership.Operation
	leaderMoves []membership.LeaderMove
	changes     int
	history     []state

	tracker  notify.Tracker
	ledger   notify.Ledger
	messages int

	tally tally
	// These say for which parts of the tally the last decision counts.
	unadvised, unfit, refused bool
}

// tally has the seconds that a run spent in each state that the owner minds.
type tally struct {
	noQuorum  int // most voters sleep
	unadvised int // a voter sleeps, and the decision does not say which hosts to keep awake
	unfit     int // the verdict on a voter is unfit
	refused   int
}

// count adds one second to the tally.
func (c *controller) count(t int) {
	add := func(seconds *int, holds bool) {
		if holds {
			*seconds++
		}
	}
	add(&c.tally.noQuorum, !c.quorumAwake(&c.raft, t))
	add(&c.tally.unadvised, c.unadvised)
	add(&c.tally.unfit, c.unfit)
	add(&c.tally.refused, c.refused)
}

// classify notes for which parts of the tally a decision counts. Without a quorum it has no voters.
func (c *controller) classify(d membership.Decision, t int) {
	asleep := slices.ContainsFunc(c.raft.voters, func(v int) bool { return c.pauseLeft(v, t) > 0 })
	advice := slices.ContainsFunc(d.Warnings, func(w string) bool { return strings.Contains(w, " awake for ") })
	c.unadvised = asleep && d.Voters > 0 && !advice
	c.unfit = slices.ContainsFunc(d.Verdicts, func(v fitness.Verdict) bool { return v.Status == fitness.Unfit && c.votes(c.index(v.Host)) })
	c.refused = d.Kind == membership.Refused
}

// state is who votes and leads from a time on.
type state struct {
	raft
	from int
}

// run lets the whole time pass, and returns what the clients saw.
func (c *controller) run() (score, error) {
	var s score
	next, onset := period, c.onset()
	for t := range c.end {
		if t == 0 || t == onset {
			c.busyUntil, next = t+hour, min(next, t+busyRound)
		}
		if c.elect(&c.raft, t) {
			c.logf(t, "etcd elects %s", c.hosts[c.raft.leader].name)
			next = min(next, t+busyRound)
		}
		if t >= next && t%period == 0 {
			wait, err := c.round(t)
			if err != nil {
				return s, err
			}
			next = t + min(wait, c.calm/2+c.random(forRound, 0, t, c.calm))
		}
		if n := len(c.history); n == 0 || c.history[n-1].leader != c.raft.leader || c.votersSince == t {
			c.history = append(c.history, state{c.raft, t})
		}
		s.add(c.world, &c.raft, t)
		c.count(t)
	}
	return s, nil
}

// round decides and acts once. It returns the longest time until the next round.
func (c *controller) round(t int) (wait int, err error) {
	c.runAgents(t)
	if c.flavour == membership.K3s {
		for host := range c.nodes {
			c.promote(host, t)
		}
	}
	in := membership.Inputs{Version: 1, Now: clock(t), Policy: c.policy, View: c.view(t), Readings: c.readings(t),
		Operations: newest(c.operations, keptOperations), Open: c.open, Drained: c.drained, Term: leaseTerm, Previous: c.previous}
	if i := slices.IndexFunc(c.leaderMoves, func(m membership.LeaderMove) bool { return m.At.After(clock(t - day)) }); i >= 0 {
		in.LeaderMoves = c.leaderMoves[i:]
	}
	d := membership.Decide(in)
	c.classify(d, t)
	c.remember(d, t)
	c.notify(event.Round{Inputs: in, Decision: d}, t)
	if n := len(c.operations); n > 0 {
		c.operations[n-1], _ = membership.Measured(in, c.operations[n-1])
	}
	if d.Operation != nil {
		c.open = d.Operation
	}
	switch {
	case d.Leadership != nil && d.Leadership.Move != nil:
		move := *d.Leadership.Move
		move.At = in.Now
		c.leaderMoves = append(c.leaderMoves, move)
		return period, c.apply(membership.Act{Verb: membership.MoveLeader, Host: move.To}, "", t)
	case d.Kind == membership.Planned:
		c.open = new(membership.Begin(in, *d.Plan, leaseTerm, membership.ByController, peerURL(d.Plan.In)))
		return period, nil
	case d.Step != nil && d.Step.Verb == membership.Finish:
		c.operations, c.open = append(c.operations, membership.End(in, *c.open, d.Step.Outcome)), nil
		c.busyUntil = max(c.busyUntil, t+4*window)
		return period, nil
	case d.Step != nil && d.Step.Verb != membership.Wait:
		return period, c.apply(*d.Step, c.open.ID, t)
	case c.open != nil && c.open.Begun.After(clock(t-window)):
		return stepRound, nil
	case c.open != nil || t < c.busyUntil:
		return busyRound, nil
	}
	return 2 * c.calm, nil
}

// remember counts and logs a decision if it differs from the previous one.
func (c *controller) remember(d membership.Decision, t int) {
	previous, leaderKey := d.Remember(), d.LeaderKey()
	changed := c.previous == nil || c.previous.Key != previous.Key
	if changed {
		c.changes++
	}
	if changed || leaderKey != c.leaderKey {
		c.logf(t, "%s", d)
	}
	c.previous, c.leaderKey = previous, leaderKey
}

// notify counts and logs the messages that the owner gets.
func (c *controller) notify(r event.Round, t int) {
	c.tracker.Step = notify.StepFor(c.policy.Window())
	c.tracker.Take(&c.ledger, r.Findings(), clock(t), false)
	for _, e := range c.ledger.Queue() {
		e.Delivered = true
		c.messages++
		c.logf(t, "message: %s (resolved: %t)", e.Title, !e.Ended.IsZero())
	}
}

func (c *controller) logf(t int, format string, args ...any) {
	if c.verbose {
		fmt.Fprintf(&c.log, "%s [%s] %s\n", seconds(t), c.describe(c.raft), strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

// describe lists the voters, with a star at the leader.
func (f *fleet) describe(r raft) string {
	var names []string
	for _, v := range r.voters {
		name := f.hosts[v].name
		if v == r.leader {
			name += "*"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

// onset is when the last disk changes or the last host begins to starve, or else the start.
func (f *fleet) onset() (t int) {
	for _, h := range f.hosts {
		t = max(t, h.diskChanges, h.starved.from)
	}
	return t
}
