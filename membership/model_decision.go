package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
)

// Kind is the kind of a decision.
type Kind string

const (
	// Steady: nothing needs doing.
	Steady Kind = "steady"
	// Planned: a change would be started now.
	Planned Kind = "plan"
	// StepNext: the open operation goes on.
	StepNext Kind = "step"
	// Refused: something needs doing or is wrong, but nothing is done.
	Refused Kind = "refused"
)

// Decision is what should be done, or why nothing is done.
type Decision struct {
	Kind Kind `json:"kind"`
	// At is when it was made.
	At time.Time `json:"at"`
	// Since is when decisions began to say the same. Their figures may differ.
	Since time.Time `json:"since"`
	// Mode is that of the Policy, or "unknown" while etcd cannot be read.
	Mode string `json:"mode"`
	// Permitted: the request or its operation is carried out although the mode may not be active. The owner has
	// confirmed that, or has left mode active while the operation was open.
	Permitted bool `json:"permitted,omitempty"`
	// Plan is what would be done.
	Plan *Plan `json:"plan,omitempty"`
	// Step is the next step of the open operation. Operation is that operation, as it has to be
	// recorded before the step.
	Step      *Act       `json:"step,omitempty"`
	Operation *Operation `json:"operation,omitempty"`
	// Refusals are the reasons not to act. Those that the owner has to solve come first.
	Refusals []Refusal `json:"refusals"`
	// Verdicts are the verdicts on all hosts, by name.
	Verdicts []fitness.Verdict `json:"verdicts"`
	// Warnings are what the owner should know. They delay nothing.
	Warnings []string `json:"warnings,omitempty"`
	// Notes are those Warnings that have a code or a command, as values.
	Notes []Note `json:"notes,omitempty"`
	// K3sProblems are what the owner has to repair in K3s, sorted by host.
	K3sProblems []HostProblem `json:"k3s_problems,omitempty"`
	// Voters is the number of all voters, FitVoters the number of those that answer and are fit
	// or marginal. Tolerance is how many of these may fail before the quorum is lost. The last
	// two are 0 while the cluster cannot be read.
	Voters    int `json:"voters"`
	FitVoters int `json:"fit_voters"`
	Tolerance int `json:"tolerance"`
	// Leadership is about etcd's leader; absent if nobody knows how long writes take.
	Leadership *Leadership `json:"leadership,omitempty"`
	// Reads are the measured reads through the voters, which check the predicted writes; absent until a whole window is
	// measured, and during an operation.
	Reads []ReadCheck `json:"reads,omitempty"`
	// Destination is the set of voters that the swaps lead to; absent if the present one stays.
	Destination *Destination `json:"destination,omitempty"`
	// WithBest is where the placement "best" would lead; absent if it is set, or would gain nothing more.
	WithBest *Destination `json:"with_best,omitempty"`
	// Shared are the signals whose limit the voters miss while no host does clearly better. A
	// warning says so. Nothing is refused because of them.
	Shared []fitness.Signal `json:"shared,omitempty"`
	// Consequences are those Warnings that only follow from a voter that is off. Views leave them out.
	Consequences []string `json:"consequences,omitempty"`

	// Cautions are the Warnings in parts.
	Cautions []Caution `json:"-"`
	// OutOfReach are voters that would be clearly faster, but lack marks, records or something else. It is nil if there
	// are none.
	OutOfReach *Destination `json:"-"`
}

// MayAct reports whether the controller may carry out the decision's plan or step.
func (d Decision) MayAct() bool { return d.Mode == Active || d.Permitted }

// Key is the decision without its figures and times. Two decisions with the same key say the
// same. Only a change of the key is recorded and counted.
func (d Decision) Key() string {
	if d.Plan != nil {
		switch k := d.Plan.Change(); {
		case k.Regrades():
			return string(Planned) + " " + d.Plan.String()
		case k == RemoveDead:
			return planKey(d.Plan.Out, d.Plan.In) + " dead"
		}
		return planKey(d.Plan.Out, d.Plan.In)
	}
	parts := []string{string(d.Kind)}
	if d.Step != nil {
		parts = append(parts, string(d.Step.Verb)+"("+d.Step.Host+")")
	}
	parts = append(parts, each(d.Refusals, func(r Refusal) string { return string(r.Code) + "(" + r.Subject + ")" })...)
	return strings.Join(parts, " ")
}

// sortKeyWords sorts the words of a decision's key, so that the order of its refusals does not matter. The
// order changes when a refusal becomes the owner's and moves to the front.
func sortKeyWords(key string) string {
	words := strings.Fields(key)
	slices.Sort(words)
	return strings.Join(words, " ")
}

// planKey returns the key of a decision that plans to move a vote, such as "plan h3>h4".
func planKey(out, in string) string { return string(Planned) + " " + out + ">" + in }

// Remember returns what the next decision has to know about this one: its key, and since when it and its
// refusals have lasted.
func (d Decision) Remember() *Previous {
	seen := func(r Refusal) RefusalSeen { return RefusalSeen{r.Code, r.Subject, r.Since} }
	return &Previous{Key: d.Key(), Since: d.Since, Refusals: each(slices.Concat(d.Refusals, d.OfLeader()), seen)}
}

// hasRefusal reports whether the decision has a refusal with the same code and subject.
func (d Decision) hasRefusal(r Refusal) bool {
	return slices.ContainsFunc(d.Refusals, func(o Refusal) bool { return o.Code == r.Code && o.Subject == r.Subject })
}

// takesOut reports whether the plan or the operation takes a host out.
func (d Decision) takesOut(out string) bool {
	return d.Plan != nil && d.Plan.Out == out || d.Operation != nil && d.Operation.Out == out
}

// LeaderKey is the same as Key, for what the decision says about the leader.
func (d Decision) LeaderKey() string {
	key := ""
	if d.Leadership != nil && d.Leadership.Move != nil {
		key = " lead " + d.Leadership.Move.From + ">" + d.Leadership.Move.To
	}
	for _, r := range d.OfLeader() {
		key += " " + string(r.Code) + "(" + r.Subject + ")"
	}
	return key
}

// OfLeader are the refusals that only delay a leader move.
func (d Decision) OfLeader() []Refusal {
	if d.Leadership == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.Leadership.Refusals), d.hasRefusal)
}

// String shows a decision to people, in logs and in tests alike. Verdicts have their own
// String.
func (d Decision) String() string {
	var b strings.Builder
	age := func(since time.Time) string {
		if since.Before(d.At) {
			return " for " + d.At.Sub(since).Round(time.Second).String()
		}
		return ""
	}
	b.WriteString(string(d.Kind) + age(d.Since))
	switch {
	case d.Plan != nil:
		b.WriteString(": " + d.Plan.String())
	case d.Step != nil:
		b.WriteString(": " + d.Step.String())
	case d.Kind == Steady:
		b.WriteString(": " + d.SteadyText())
	}
	fmt.Fprintf(&b, "\n  %s, %d fit, can lose %d more; mode %s\n", formatVoters(d.Voters), d.FitVoters, d.Tolerance, d.Mode)
	if d.Plan != nil {
		fmt.Fprintf(&b, "  because %s\n", d.Plan.Why)
		for _, s := range d.Plan.Steps {
			fmt.Fprintf(&b, "  %d %s: %s\n", s.Number, s.Name, s.Text)
		}
	}
	if d.Destination != nil {
		fmt.Fprintf(&b, "  %s\n", d.Destination)
	}
	if d.WithBest != nil {
		fmt.Fprintf(&b, "  with --placement best, %s\n", d.WithBest)
	}
	refusals := func(list []Refusal) {
		for _, r := range list {
			fmt.Fprintf(&b, "%s%s %s\n  → %s\n", r.Kind, age(r.Since), r, r.Next)
		}
	}
	refusals(d.Refusals)
	switch l := d.Leadership; {
	case l == nil:
	case l.Move != nil:
		fmt.Fprintf(&b, "%s\n  because %s\n", l.Move, l.Move.Why)
	case len(l.Refusals) > 0:
		b.WriteString("the leader stays:")
		for _, r := range l.Refusals {
			b.WriteString(" " + string(r.Code))
		}
		b.WriteString("\n")
		refusals(d.OfLeader())
	}
	for _, p := range d.K3sProblems {
		fmt.Fprintf(&b, "%s: %s\n  → %s\n", p.Code, p.Text, p.Next)
	}
	for _, w := range d.Warnings {
		fmt.Fprintf(&b, "warning: %s\n", w)
	}
	return b.String()
}

// SteadyText puts a steady decision into words. It says "nothing needs doing" only if all voters
// are fit, K3s has no problem, no read is slow, the leader stays, and no other voters would make writes clearly faster.
func (d Decision) SteadyText() string {
	switch {
	case len(d.K3sProblems) > 0:
		return "no vote moves, but K3s needs a repair"
	case d.hasNote(leaderPauses):
		return "no vote moves, but the leader's etcd keeps standing still"
	case len(d.SlowReads()) > 0:
		return "no vote moves, but etcd is much slower than predicted"
	case d.hasNote(BestBlocked):
		return "no vote moves, and the way to better voters is blocked"
	case d.WithBest != nil && d.WithBest.IsFaster():
		return "no vote moves, but --placement best would make writes faster"
	case d.WithBest != nil:
		return "no vote moves, but --placement best would choose better voters"
	case d.hasNote(GainBlocked):
		return "no vote moves, because the way to faster voters is blocked"
	case d.NeedsMarks():
		return "no vote moves, because hosts have no mark"
	case d.hasNote(RecordsShort):
		return "no vote moves yet, because the records are too short"
	}
	if d.FitVoters < d.Voters || len(d.Shared) > 0 || d.Leadership != nil && d.Leadership.Move != nil {
		return "no vote moves"
	}
	return "nothing needs doing"
}

// OnlyShared reports whether a verdict has reasons, and all are about Shared signals. Views do not
// repeat such reasons for each host.
func (d Decision) OnlyShared(v fitness.Verdict) bool {
	return len(v.Reasons) > 0 && !slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool {
		return r.Band == fitness.Unknown || !slices.Contains(d.Shared, r.Signal)
	})
}

// NeedsMarks reports whether writes would get faster if the owner marked more hosts. One of the Notes names them.
func (d Decision) NeedsMarks() bool { return d.hasNote(MarksMissing) }
