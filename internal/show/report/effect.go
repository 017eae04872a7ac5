package report

import (
	"cmp"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// effect is what acting would have changed, as far as moments can tell.
type effect struct {
	unfit    spans[string] // a voter, unfit for a whole window
	stoodBy  spans[string] // the same while a fit candidate stood by
	planned  spans[string] // the same while a plan would have taken its vote
	waiting  spans[bool]   // any of the second
	acted    spans[bool]   // any of the third
	heldBy   spans[membership.Code]
	counted  time.Duration
	missing  time.Duration // a plan stood, and a figure was not known
	led      [2]weights    // as the voters were, as they would have been
	any      [2]weights
	lost     [2]weights
	lowered  time.Duration // of counted: the last figure would have been lower
	raised   time.Duration
	afterOut time.Duration // of counted: the one to go led

	leaders leaders
}

// leaders sums up the times in which another leader would have been clearly faster.
type leaders struct {
	spans  spans[Led]
	writes [2]weights // as it was, and with that leader
}

func (l *leaders) hold(m *timeline.Moment, from, to time.Time, after bool) {
	var led []Led
	if better, now, then := bestLeader(m); better != m.Leader {
		led = []Led{{m.Leader, better}}
		l.writes[0].add(now, to.Sub(from))
		l.writes[1].add(then, to.Sub(from))
	}
	l.spans.hold(led, from, to, after)
}

func (l *leaders) longestFirst() []LedSpan {
	return longestFirst(&l.spans, func(a, b Led) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) },
		func(l Led, s Span) LedSpan { return LedSpan{l, s} })
}

func (e *effect) hold(m *timeline.Moment, from, to time.Time, after bool) {
	var unfit, stoodBy, planned []string
	candidate := m.Outlook.Destination != nil // its hosts are judged among themselves, not against the present voters
	for i := range m.Hosts {
		h := &m.Hosts[i]
		switch votes := slices.Contains(m.Voters, h.Host); {
		case votes && h.Status == fitness.Unfit && h.Whole:
			unfit = append(unfit, h.Host)
		case !votes && h.Status == fitness.Fit && h.Whole && h.Mark == "eligible":
			candidate = true
		}
	}
	if candidate {
		stoodBy = unfit
	}
	if m.Kind == membership.Planned && m.Change() == membership.Swap {
		planned = []string{m.Out}
	}
	var held []membership.Code
	var waiting, acted []bool
	if len(stoodBy) > 0 {
		waiting = []bool{true}
		if m.Kind == membership.Refused {
			for _, r := range m.Refusals {
				held = append(held, r.Code)
			}
		}
	}
	if len(planned) > 0 {
		acted = []bool{true}
		e.compare(m, to.Sub(from))
	}
	e.leaders.hold(m, from, to, after)
	e.unfit.hold(unfit, from, to, after)
	e.stoodBy.hold(stoodBy, from, to, after)
	e.planned.hold(planned, from, to, after)
	e.waiting.hold(waiting, from, to, after)
	e.acted.hold(acted, from, to, after)
	e.heldBy.hold(held, from, to, after)
}

// compare asks what a write takes with the voters as they are, and with the plan's.
func (e *effect) compare(m *timeline.Moment, d time.Duration) {
	before, ok := commitOf(m, m.Voters, m.Leader)
	leader := m.Leader
	if leader == m.Out {
		leader = ""
	}
	after, too := commitOf(m, instead(m.Voters, m.Out, m.In), leader)
	if !ok || !too || m.Leader == "" {
		e.missing += d
		return
	}
	e.counted += d
	if leader == "" {
		e.afterOut += d
	}
	for i, c := range []commit{before, after} {
		e.led[i].add(c.led, d)
		e.any[i].add(c.any, d)
		e.lost[i].add(c.lost, d)
	}
	switch {
	case after.lost < before.lost:
		e.lowered += d
	case after.lost > before.lost:
		e.raised += d
	}
}

func (p *Period) effectReport() Effect {
	e := &p.effect
	out := Effect{
		Writes:         compared(&e.leaders.writes),
		StoodBySeconds: e.waiting.total().Seconds(), PlannedSeconds: e.acted.total().Seconds(),
		Commit: Commit{CountedSeconds: e.counted.Seconds(), MissingSeconds: e.missing.Seconds(), LeaderOutSeconds: e.afterOut.Seconds(),
			LoweredSeconds: e.lowered.Seconds(), RaisedSeconds: e.raised.Seconds(),
			Led: compared(&e.led), AnyLeader: compared(&e.any), OneLost: compared(&e.lost)},
	}
	out.Leaders = e.leaders.longestFirst()
	out.Voters = longestFirst(&e.unfit, cmp.Compare, func(host string, unfit Span) UnfitVoter {
		v := UnfitVoter{Host: host, Unfit: unfit}
		if s := e.stoodBy.of[host]; s != nil {
			v.StoodBySeconds = s.Seconds
		}
		if s := e.planned.of[host]; s != nil {
			v.PlannedSeconds = s.Seconds
		}
		return v
	})
	out.HeldBy = codeSpans(&e.heldBy)
	return out
}

func compared(w *[2]weights) Compared {
	return Compared{Before: Shares{w[0].at(0.5), w[0].at(0.95)}, After: Shares{w[1].at(0.5), w[1].at(0.95)}}
}
