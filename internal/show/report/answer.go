package report

import (
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// Verdict is whether mode active is worth it.
type Verdict string

const (
	// Yes: votes should have moved.
	Yes Verdict = "yes"
	// LeadIsEnough: only the leader should have moved.
	LeadIsEnough Verdict = "lead"
	// LeadHelps: the leader should have moved, but some server's clients would have stayed slow.
	LeadHelps Verdict = "lead-helps"
	// Hardly: something should have moved, but rarely.
	Hardly Verdict = "hardly"
	// No: nothing should have moved.
	No Verdict = "no"
	// Unmarked: nobody knows, because no vote can move to or from an unmarked host.
	Unmarked Verdict = "unmarked"
	// TooEarly: nobody knows, because the voters were measured for less than a day.
	TooEarly Verdict = "too-early"
	// AlreadyActive: the mode is active.
	AlreadyActive Verdict = "active"
)

const (
	// leastShare is the share of the time from which a move is worth a switch: a quarter of an hour a day.
	leastShare = 0.01
	// leastTrial is how long it takes to be sure that no vote should move. Links and disks change with the hour.
	leastTrial = 24 * time.Hour
)

// Answer is whether mode active is worth it. It counts only the time since the voters last changed.
type Answer struct {
	// Verdict is "yes", "lead" (that mode is enough), "lead-helps" (but some clients stay slow), "hardly", "no" or
	// "active" (it is already). If the answer is not known, it is "unmarked" or "too-early".
	Verdict Verdict `json:"verdict"`
	// Placement is the one to choose; absent if it can stay.
	Placement membership.Placement `json:"placement,omitempty"`
	// Next is the command that follows from the verdict.
	Next string `json:"next,omitempty"`
	// VotersChanged is absent if the voters were the same throughout.
	VotersChanged time.Time `json:"voters_changed,omitzero"`
	// RecordedSeconds is the time that counts. JudgedSeconds is the part of it in which all voters were measured,
	// and marks allowed a move.
	RecordedSeconds float64 `json:"recorded_seconds"`
	JudgedSeconds   float64 `json:"judged_seconds"`
	// Outcomes has one for each placement that would have moved a vote.
	Outcomes []Outcome `json:"outcomes,omitempty"`
	// Plans are those that lead to no destination, such as a regrade. Old records may have swaps here too.
	Plans []MoveSpan `json:"plans,omitempty"`
	// Leaders and Writes are as in the effect.
	Leaders []LedSpan `json:"leaders,omitempty"`
	Writes  Compared  `json:"writes"`
	// SlowServers are the voters whose clients no leader move would help.
	SlowServers []SlowServerSpan `json:"slow_servers,omitempty"`
	// Unmarked are the hosts without a mark, if there is a standby.
	Unmarked []string `json:"unmarked,omitempty"`

	hasStandby, triedLimits bool
	openOperation           string // in the newest record
}

// Outcome is what one placement would have done. Its span is the time in which it had better voters.
type Outcome struct {
	// Placement is absent if the record does not say.
	Placement membership.Placement `json:"placement,omitempty"`
	Span
	// Destination is the one that lasted longest. Its write times are the medians over the whole span.
	Destination membership.Destination `json:"destination"`
	// Refusals are those meanwhile. They are known only for the placement that was set.
	Refusals []CodeSpan `json:"refusals,omitempty"`

	wasPursued bool
}

func (t *trial) answer() Answer {
	a := Answer{Verdict: TooEarly, VotersChanged: t.changed.UTC(), RecordedSeconds: t.recorded.Seconds(), JudgedSeconds: t.judged.Seconds()}
	m := t.last
	if m == nil {
		return a
	}
	a.openOperation = m.Operation
	for _, p := range placements {
		if o := t.options[p]; o.betterTime.total > 0 {
			a.Outcomes = append(a.Outcomes, o.outcome(p))
		}
	}
	a.Plans, a.Leaders, a.Writes = moveSpans(&t.plans), t.leaders.longestFirst(), compared(&t.leaders.writes)
	a.Unmarked, a.hasStandby, a.triedLimits = unmarked(m), len(m.Hosts) > len(m.Voters), t.triedLimits

	matters := func(seconds float64) bool { return seconds >= leastShare*a.RecordedSeconds }
	a.SlowServers = t.slow.lasting(matters)
	chosen := slices.IndexFunc(a.Outcomes, func(o Outcome) bool { return matters(o.Seconds) })
	if chosen >= 0 {
		a.Placement = a.Outcomes[chosen].Placement
	}
	switch {
	case m.Mode == membership.Active:
		if a.Verdict = AlreadyActive; a.Placement != membership.PlaceBest || m.Outlook.WithBest == nil {
			a.Placement = ""
		} else {
			a.Next = activate(a.Placement)
		}
	case chosen >= 0 || matters(t.plans.total().Seconds()):
		a.Verdict, a.Next = Yes, activate(a.Placement)
	case lacksMarks(m):
		a.Verdict, a.Next = Unmarked, advice.Sudo("suffrage host eligible %s", a.Unmarked).String()
	case t.judged < leastTrial:
	case m.Mode == membership.DryRun && matters(t.leaders.spans.total().Seconds()):
		a.Verdict, a.Next = LeadIsEnough, advice.Sudo("suffrage mode lead").String()
		if len(a.SlowServers) > 0 {
			a.Verdict = LeadHelps
		}
	case len(a.Outcomes)+len(a.Plans) > 0:
		a.Verdict = Hardly
	default:
		a.Verdict = No
	}
	return a
}

// DrainedHosts returns the servers that would lose their API server if the owner followed a Yes.
func (a Answer) DrainedHosts() (hosts []string) {
	if a.Verdict != Yes {
		return nil
	}
	for _, o := range a.Outcomes {
		for _, swap := range o.Destination.Swaps {
			if o.Placement == a.Placement {
				hosts = append(hosts, swap.Out)
			}
		}
	}
	for _, p := range a.Plans {
		if host := (membership.Plan{Out: p.Out, In: p.In, Regrade: p.Regrade, To: p.To}).LosesAPIServer(); host != "" {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// PromotedHosts returns the standbys that would take the place of DrainedHosts.
func (a Answer) PromotedHosts() (hosts []string) {
	for _, o := range a.Outcomes {
		for _, swap := range o.Destination.Swaps {
			if o.Placement == a.Placement {
				hosts = append(hosts, swap.In)
			}
		}
	}
	for _, p := range a.Plans {
		if p.In != "" {
			hosts = append(hosts, p.In)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func (o *option) outcome(p membership.Placement) Outcome {
	d := o.ways.report()[0].Destination
	o.before.setMedians(&d.Before)
	o.after.setMedians(&d.After)
	o.afterLeaderMove.setMedians(&d.AfterLeaderMove)
	if d.AfterLeaderMove.Write >= 0.9*d.Before.Write { // the best voter led for most of the time
		d.AfterLeaderMove = membership.WriteCost{}
	}
	return Outcome{p, o.betterTime, d, codeSpans(&o.refusals), o.wasPursued}
}

func activate(p membership.Placement) string {
	if p == "" {
		return advice.Sudo("suffrage mode active").String()
	}
	return advice.Sudo("suffrage mode active --placement %s", string(p)).String()
}
