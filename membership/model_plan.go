package membership

import (
	"cmp"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Plan is what would be done. Growing has no Out. Shrinking and the removal of a dead voter
// have no In.
type Plan struct {
	Out string `json:"out"`
	In  string `json:"in"`
	// Dead: the owner said that Out is dead, or has ordered that a silent voter is replaced. If there is no OutMember, its
	// member is gone already, and only the host is cleaned up.
	Dead bool `json:"dead,omitempty"`
	// Successor is the host that gets the vote of a silent voter, in the next operation.
	Successor string `json:"successor,omitempty"`
	// Regrade is the host whose grade changes, To its new grade. Nobody gets or loses a vote then.
	Regrade string        `json:"regrade,omitempty"`
	To      fitness.Grade `json:"to,omitempty"`
	// Member is the ID of the member on that host, which stays.
	Member string `json:"member,omitempty"`
	// OutMember is the ID of the member that would be removed.
	OutMember string `json:"out_member"`
	// Why is one sentence with the figures.
	Why string `json:"why"`
	// Advice is Why in parts, with each command as a value; absent if it has no command.
	Advice advice.Text `json:"advice,omitempty"`
	// Figures are the readings that justify it.
	Figures []Datum `json:"figures"`
	// Steps are what would be done, in order.
	Steps []Step `json:"steps"`
	// Notes say what pods and kubectl will see.
	Notes []string `json:"notes,omitempty"`
	// Ranked are at most 20 candidates, the best first. If the plan only removes a vote, they are
	// the voters that may go, the first to go first.
	Ranked []string `json:"ranked"`
	// Goal is what a swap towards a destination is for.
	Goal *Goal `json:"goal,omitempty"`

	// SideEffects are the clauses at the end of Why that warn of what else the plan does. It is empty if there are none.
	SideEffects string `json:"-"`
	// Caveats are what else the owner should know before it begins. Each may have a step that avoids a side effect.
	Caveats []Caution `json:"-"`
}

// Reason returns Why as a value, which a view renders for its reader.
func (p Plan) Reason() advice.Text { return p.Advice.Or(p.Why) }

// because sets the plan's reason, and returns the plan.
func (p *Plan) because(why advice.Text) *Plan {
	p.Why, p.Advice = why.Plain(), why.OmitIfWords()
	return p
}

// LosesAPIServer returns the host that runs on without its API server after the plan, or "".
func (p Plan) LosesAPIServer() string { return hostLosingAPIServer(p.Change(), p.Out, p.Regrade) }

// hostLosingAPIServer returns the host that runs on without its API server after a change, or "".
func hostLosingAPIServer(k ChangeKind, out, regrade string) string {
	if k == Swap || k == Shrink || k == StepDown {
		return cmp.Or(out, regrade)
	}
	return ""
}

// Step is one step of a plan.
type Step struct {
	Number int    `json:"number"`
	Name   string `json:"name"`
	Text   string `json:"text"`
}

// takeLease is the text of the first step of every plan.
const takeLease = "take the shared Lease and check all conditions again"

// The names of the steps, in the order of a swap. Operations store them, so they never change.
const (
	leaseStep    = "lease"
	snapshotStep = "snapshot"
	joinStep     = "join"
	promoteStep  = "promote"
	soakStep     = "soak"
	// drainStep moves the pods off a host. It comes after the soak, so a new voter that fails has moved no pod.
	drainStep = "drain"
	// HandOverStep moves etcd's leader away. Despite its stored name, it changes no grade.
	HandOverStep = "step-down"
	// regradeStep starts a server again with another grade.
	regradeStep = "regrade"
	removeStep  = "remove"
	cleanUpStep = "clean-up"
	// RecordStep ends every operation.
	RecordStep = "record"
)

// No plan has these steps.
const (
	// undoStep is the step of an operation that is being undone.
	undoStep = "turn-back"
	// fenceStep records an order to fence a dead host. Without such an order, undoing the removal does not wait for that host.
	fenceStep = "fence"
)
