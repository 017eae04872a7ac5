package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
)

// wantedChange is a change that the owner or the readings call for, with its own refusals. The guards add
// theirs later.
type wantedChange struct {
	// kind is set without a plan too: the owner may ask for something impossible.
	kind     ChangeKind
	plan     *Plan
	refusals []Refusal
}

// maxRanked bounds what a report shows of a large fleet.
const maxRanked = 20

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
		{leaseStep, takeLease, true},
		{snapshotStep, fmt.Sprintf("save a snapshot on a healthy voter%s, and verify its hash, size and revision", elsewhere), true},
		{joinStep, fmt.Sprintf("start etcd on %s and add it as a learner", in), kind.Gives()},
		{promoteStep, fmt.Sprintf("promote %s once it has caught up", in), kind.Gives()},
		{soakStep, fmt.Sprintf("watch %s until they have been healthy for the soak time", watched), !dead},
		{HandOverStep, fmt.Sprintf("move etcd leadership away from %s, if it leads", out), kind.Takes() && !dead},
		{removeStep, fence, kind.Takes()},
		{cleanUpStep, stop + ", move its datastore aside and keep the host as a standby", kind.Takes()},
		{RecordStep, "check the voters, record the operation and release the Lease", true},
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
		p.Steps = slices.Insert(p.Steps, index(HandOverStep), Step{Name: drainStep, Text: text})
	}
	if p.Change() == Swap && a.leader == p.Out && a.handsOverFirst(op) {
		i := index(HandOverStep)
		handOver := p.Steps[i]
		p.Steps = slices.Delete(p.Steps, i, i+1)
		p.Steps = slices.Insert(p.Steps, index(joinStep), handOver)
	}
	for i := range p.Steps {
		p.Steps[i].Number = i + 1
	}
}

// stepsAtTwoVoters adapts the steps for growing to two voters, or for shrinking from two. There is no soak. The
// outgoing voter is fenced only after its removal, because the removal needs its vote.
func stepsAtTwoVoters(all []Step, out string) []Step {
	all = slices.DeleteFunc(all, func(s Step) bool { return s.Name == soakStep })
	for i := range all {
		all[i].Number = i + 1
		switch all[i].Name {
		case removeStep:
			all[i].Text = fmt.Sprintf("request the removal of %s, which needs its vote", out)
		case cleanUpStep:
			all[i].Text = fmt.Sprintf("stop %s's etcd, fence it, move its datastore aside and keep the host as a standby", out)
		}
	}
	return all
}

// withStepDown adds the step down to the steps of a swap or of shrinking, if it will be taken.
func (a *assessment) withStepDown(kind ChangeKind, out string, all []Step) []Step {
	if !a.in.mayStepDown(out, len(a.voters)) || a.findQuorumThreats(out) != nil || kind == Shrink && a.isLastFullServer(out) {
		return all
	}
	all = slices.Insert(all, slices.IndexFunc(all, func(s Step) bool { return s.Name == removeStep }),
		Step{Name: regradeStep, Text: fmt.Sprintf("restart K3s on %s as etcd-only, once another API server is ready", out)})
	for i := range all {
		all[i].Number = i + 1
	}
	return all
}

// StepNames returns the names of all steps in the order of a swap, then those that a swap does not
// have. It leaves out taking the Lease, because an operation begins after it.
func StepNames() []string {
	names := each(planSteps(Swap, "out", "in")[1:], func(s Step) string { return s.Name })
	return append(names, drainStep, regradeStep, undoStep)
}

// mayStepDown reports whether a server can step down before its removal, among so many voters.
// Otherwise it is removed as it is:
//
//   - An older agent cannot tell whether the kubelet survives the restart.
//   - Of two voters, none can restart.
//   - The only controller may need the API server of its own host.
//   - A server that would not start again would be lost while it still votes.
func (in *Inputs) mayStepDown(out string, voters int) bool {
	if in.View.restartProblem(out) != nil {
		return false
	}

	s := in.View.host(out).server()
	if !in.Policy.Distro().Regrades || s == nil || s.Checks == nil {
		return false
	}

	hasOnlyController := slices.Equal(in.Controllers, []string{out})
	return runsAsFullServer(s) && voters >= 3 && !hasOnlyController
}

// runsAsFullServer includes a server whose step down has changed its settings, and was stopped before the restart.
func runsAsFullServer(s *fitness.ServerFacts) bool {
	return s.Grade == fitness.Full || s.Grade == "" && s.Stepped
}
