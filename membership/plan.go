package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Plan is what would be done. Growing has no Out. Shrinking and the removal of a dead voter
// have no In.
type Plan struct {
	Out string `json:"out"`
	In  string `json:"in"`
	// Dead: the owner said that Out is dead. If there is no OutMember, its member is gone already,
	// and only the host is cleaned up.
	Dead bool `json:"dead,omitempty"`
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

// maxRanked bounds what a report shows of a large fleet.
const maxRanked = 20

// Step is one step of a plan.
type Step struct {
	Number int    `json:"number"`
	Name   string `json:"name"`
	Text   string `json:"text"`
}

// planSteps returns the steps of a plan: the nine of a swap, or those that this kind of change has.
// Dry-run shows them, so the texts name the hosts.
func planSteps(kind ChangeKind, out, in string) []Step {
	elsewhere, watched := ", not on "+out, "all voters, "+in+" among them,"
	if !kind.Takes() {
		elsewhere = ""
	}
	if !kind.Gives() {
		watched = "the voters that stay"
	}
	fence := fmt.Sprintf("fence %s so that its etcd cannot start again, then request its removal", out)
	stop := fmt.Sprintf("stop %s's etcd", out)
	if kind == RemoveDead {
		fence = fmt.Sprintf("fence %s if its agent answers, then request the removal of its member", out)
		stop = fmt.Sprintf("if %s's agent answers, stop its etcd", out)
	}
	dead := kind == RemoveDead
	all := []struct {
		name, text string
		has        bool
	}{
		{"lease", takeLease, true},
		{"snapshot", fmt.Sprintf("save a snapshot on a healthy voter%s, and verify its hash, size and revision", elsewhere), true},
		{"join", fmt.Sprintf("start etcd on %s and add it as a learner", in), kind.Gives()},
		{"promote", fmt.Sprintf("promote %s once it has caught up", in), kind.Gives()},
		{"soak", fmt.Sprintf("watch %s until they have been healthy for the soak time", watched), !dead},
		{"step-down", fmt.Sprintf("move etcd leadership away from %s, if it leads", out), kind.Takes() && !dead},
		{"remove", fence, kind.Takes()},
		{"clean-up", stop + ", move its datastore aside and keep the host as a standby", kind.Takes()},
		{"record", "check the voters, record the operation and release the Lease", true},
	}
	var steps []Step
	for _, t := range all {
		if t.has {
			steps = append(steps, Step{Number: len(steps) + 1, Name: t.name, Text: t.text})
		}
	}
	return steps
}

// orderSteps completes the steps of a plan, and puts them in the order in which they would run now.
func (a *assessment) orderSteps(p *Plan) {
	index := func(name string) int { return slices.IndexFunc(p.Steps, func(s Step) bool { return s.Name == name }) }
	op := Operation{Out: p.Out, In: p.In}
	if p.Goal != nil {
		op.updateFacts(func(f *facts) { f.goal = *p.Goal })
	}
	if host := p.LosesAPIServer(); a.in.shouldDrain(host) {
		text := fmt.Sprintf("cordon %s and evict its pods, within %s", host, a.in.Policy.DrainTimeout)
		p.Steps = slices.Insert(p.Steps, index("step-down"), Step{Name: drainStep, Text: text})
	}
	if p.Change() == Swap && a.leader == p.Out && a.handsOverFirst(op) {
		i := index("step-down")
		handOver := p.Steps[i]
		p.Steps = slices.Delete(p.Steps, i, i+1)
		p.Steps = slices.Insert(p.Steps, index("join"), handOver)
	}
	for i := range p.Steps {
		p.Steps[i].Number = i + 1
	}
}

// stepsAtTwoVoters adapts the steps for growing to two voters, or for shrinking from two. There is no soak. The
// outgoing voter is fenced only after its removal, because the removal needs its vote.
func stepsAtTwoVoters(all []Step, out string) []Step {
	all = slices.DeleteFunc(all, func(s Step) bool { return s.Name == "soak" })
	for i := range all {
		all[i].Number = i + 1
		switch all[i].Name {
		case "remove":
			all[i].Text = fmt.Sprintf("request the removal of %s, which needs its vote", out)
		case "clean-up":
			all[i].Text = fmt.Sprintf("stop %s's etcd, fence it, move its datastore aside and keep the host as a standby", out)
		}
	}
	return all
}

// withStepDown adds the step down to the steps of a swap or of shrinking, if it will be taken.
func (a *assessment) withStepDown(kind ChangeKind, out string, all []Step) []Step {
	if !a.in.mayStepDown(out, len(a.voters)) || kind == Shrink && a.isLastFullServer(out) {
		return all
	}
	all = slices.Insert(all, slices.IndexFunc(all, func(s Step) bool { return s.Name == "remove" }),
		Step{Name: regradeStep, Text: fmt.Sprintf("restart K3s on %s as etcd-only, once another API server is ready", out)})
	for i := range all {
		all[i].Number = i + 1
	}
	return all
}

// takeLease is the text of the first step of every plan.
const takeLease = "take the shared Lease and check all conditions again"

// undoStep is the step of an operation that is being undone.
const undoStep = "turn-back"

// StepNames returns the names of all steps in the order of a swap, then those that a swap does not
// have. It leaves out taking the Lease, because an operation begins after it.
func StepNames() []string {
	names := each(planSteps(Swap, "out", "in")[1:], func(s Step) string { return s.Name })
	return append(names, drainStep, regradeStep, undoStep)
}
