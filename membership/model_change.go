package membership

import (
	"cmp"
	"fmt"

	"suffrage/fitness"
)

// ChangeKind is what a change does to the voters. Guards and steps depend on it: the removal of
// a dead voter needs less than a swap, and a restart gives nobody a vote.
type ChangeKind string

const (
	// NoChange: nothing changes.
	NoChange ChangeKind = ""
	// Swap: one voter in, one voter out.
	Swap ChangeKind = "swap"
	// Grow and Shrink: one voter more, one fewer, by the owner's request.
	Grow   ChangeKind = "grow"
	Shrink ChangeKind = "shrink"
	// RemoveDead: a dead voter out, by the owner's request or order. Without a member to remove, it is the
	// clean-up of the host (planReturnedCleanUp).
	RemoveDead ChangeKind = "remove-dead"
	// StepDown and StepUp restart a K3s server as etcd-only, or full again. It keeps its vote.
	StepDown ChangeKind = "step-down"
	StepUp   ChangeKind = "step-up"
	// Resize is a request for a number of voters: Grow or Shrink until there are as many.
	Resize ChangeKind = "resize"
	// Lead: another voter leads etcd. Nobody gets or loses a vote.
	Lead ChangeKind = "lead"
	// GoDown: the owner takes a host down for a while. It keeps its vote.
	GoDown ChangeKind = "host-down"
)

// Gives reports whether a host gets a vote.
func (k ChangeKind) Gives() bool { return k == Swap || k == Grow }

// Takes reports whether a host loses its vote.
func (k ChangeKind) Takes() bool { return k == Swap || k == Shrink || k == RemoveDead }

// Regrades reports whether a server starts again with another grade.
func (k ChangeKind) Regrades() bool { return k == StepDown || k == StepUp }

// changeOf derives the kind of a change from the fields that are set. Plans, operations and requests all use
// it, so they cannot disagree.
func changeOf(out, in string, dead bool, to fitness.Grade) ChangeKind {
	switch {
	case to == fitness.Full:
		return StepUp
	case to != "":
		return StepDown
	case dead:
		return RemoveDead
	case out != "" && in != "":
		return Swap
	case in != "":
		return Grow
	case out != "":
		return Shrink
	}
	return NoChange
}

// Change is the kind of the plan.
func (p Plan) Change() ChangeKind { return changeOf(p.Out, p.In, p.Dead, p.To) }

// Change is the kind of the operation.
func (o Operation) Change() ChangeKind { return changeOf(o.Out, o.In, o.Dead, o.To) }

// Change is the kind of the request.
func (r Request) Change() ChangeKind {
	if r.Target != 0 {
		return Resize
	}
	return changeOf(cmp.Or(r.Out, r.Dead), r.In, r.Dead != "", r.To)
}

// String is "swap h3 → h4", "grow by h4", "shrink by h3", "remove dead h3", "clean up h3"
// or "regrade h3 to etcd-only".
func (p Plan) String() string {
	switch p.Change() {
	case StepDown, StepUp:
		return fmt.Sprintf("regrade %s to %s", p.Regrade, p.To)
	case RemoveDead:
		if p.OutMember == "" {
			return "clean up " + p.Out
		}
		return "remove dead " + p.Out
	case Grow:
		return "grow by " + p.In
	case Shrink:
		return "shrink by " + p.Out
	}
	return fmt.Sprintf("swap %s → %s", p.Out, p.In)
}
