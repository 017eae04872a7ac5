package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// PauseEffect is what a pause does.
const PauseEffect = `Suffrage starts no new operations, but continues to measure and report. An open
operation is undone if it has changed nothing yet. Otherwise it continues to its
end. A running rollout brings its present host back, and then waits. Fences,
failover, restarts of a crashed K3s, backups, renewals and notifications go on.`

// ResumeEffect is what lifting it does.
const ResumeEffect = "Suffrage may start operations again, if the mode allows it.\nA paused rollout continues."

// isPaused reports whether the owner has paused Suffrage.
func isPaused(in membership.Inputs) bool { return in.Policy.Paused != nil && in.Policy.Paused.Value }

// PauseNote returns a line for a command that stops or restarts something during a pause, and otherwise "".
func PauseNote(paused *membership.Say) string {
	if paused == nil || !paused.Value {
		return ""
	}
	return view.Wrap(fmt.Sprintf("Suffrage is paused by %s, but that does not hold this command.", paused.By), "") + "\n"
}

// ReadPauseNote is PauseNote for a command that reads no state. It returns "" if etcd does not answer.
func ReadPauseNote(ctx context.Context, f *fleet.Client) string {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	p, _ := etcd.LoadPolicy(ctx, f.KV)
	return PauseNote(p.Paused)
}

// updatePolicy changes the stored policy and returns the result.
func updatePolicy(ctx context.Context, f *fleet.Client, change func(*etcd.Policy)) (etcd.Policy, error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	p, err := etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
		change(&p)
		return p, nil
	})
	return p, f.ExplainWrite(err)
}

// SetMode sets what Suffrage may change. An empty Placement and a nil Drain or Defrag keep the stored values.
type SetMode struct {
	Actor
	Mode      string
	Placement membership.Placement
	Drain     *bool
	Defrag    *bool
	// ReplaceSilentAfter orders that a voter is replaced once it has been silent for so long. 0 withdraws that, and nil keeps it.
	ReplaceSilentAfter *time.Duration
}

// Prepare asks for a confirmation unless the mode is dry-run.
func (a SetMode) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[etcd.Policy], err error) {
	if err := a.checkDistro(f); err != nil {
		return p, nil, err
	}
	if err := a.checkHostsForReplacement(ctx, read); err != nil {
		return p, nil, err
	}
	switch a.Mode {
	case membership.Active:
		var w strings.Builder
		p.Digest, err = a.previewActive(ctx, f, read, &w)
		p.Report, p.Question = w.String(), "Suffrage will move votes between hosts by itself."
	case membership.LeadOnly:
		p.Question = "Suffrage will move etcd's leader by itself, at most a few times a day. Writes can fail during a move."
		p.Digest = Digest(a.Mode)
	}
	return p, func() (etcd.Policy, error) { return a.Apply(ctx, f) }, err
}

// checkDistro refuses what this kind of etcd cannot do.
func (a SetMode) checkDistro(f *fleet.Client) error {
	switch {
	case (a.Mode == membership.Active || a.Placement == membership.PlaceBest) && !f.Settings.Distro().MovesVotes:
		return config.Invalid(advice.Errorf("%s; for its leader: %s", distro.NoVotes, advice.Run("suffrage mode %s", membership.LeadOnly)))
	case a.Drain != nil && !f.Settings.Distro().Embedded:
		return config.Invalid(errors.New("only K3s's embedded etcd needs drains, because other swaps restart nothing in Kubernetes: leave --drain out"))
	case a.Defrag != nil && !f.Settings.Distro().MovesVotes:
		return config.Invalid(advice.Errorf("an external etcd has no mode active, so nothing defragments it automatically; run this from a timer: %s",
			advice.Run("suffrage db defrag --when-required --yes")))
	}
	return a.checkSilenceLimit(f.Settings.Distro())
}

// Apply stores the mode without a preview, so it reads no state. It returns the new policy.
func (a SetMode) Apply(ctx context.Context, f *fleet.Client) (etcd.Policy, error) {
	if err := a.checkDistro(f); err != nil {
		return etcd.Policy{}, err
	}
	s := a.stamp(true)
	return updatePolicy(ctx, f, func(p *etcd.Policy) {
		p.Mode = &etcd.Said[string]{Value: a.Mode, By: s.By, At: s.At, Reason: s.Reason}
		if a.Placement != "" {
			p.Placement = &etcd.Said[membership.Placement]{Value: a.Placement, By: s.By, At: s.At, Reason: s.Reason}
		}
		if a.Drain != nil {
			p.Drain = &etcd.Said[bool]{Value: *a.Drain, By: s.By, At: s.At, Reason: s.Reason}
		}
		if a.Defrag != nil {
			p.Defrag = &etcd.Said[bool]{Value: *a.Defrag, By: s.By, At: s.At, Reason: s.Reason}
		}
		if after := a.ReplaceSilentAfter; after != nil {
			p.ReplaceSilent = &etcd.Said[fitness.Duration]{Value: fitness.Duration(*after), By: s.By, At: s.At, Reason: s.Reason}
		}
	})
}

// SetPause pauses or resumes new operations.
type SetPause struct {
	Actor
	Paused bool
}

// Prepare never fails and has no digest. A pause is urgent, so it counts even if the decision has changed.
func (a SetPause) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (Preview, Commit[membership.Say], error) {
	commit := func() (membership.Say, error) { return a.Apply(ctx, f) }
	effect := ResumeEffect
	if a.Paused {
		effect = PauseEffect
	}
	effects := []string{strings.ReplaceAll(effect, "\n", " ")}
	state, err := read(ctx)
	if err != nil {
		return Preview{Effects: append(effects, "What that changes now is not known: "+err.Error())}, commit, nil
	}
	if p := state.Inputs.Policy.Paused; isPaused(state.Inputs) { // it may be somebody else's
		effects = append([]string{"At present, " + diagnosis.DescribePause(*p, state.Inputs.Now).Problem.String()}, effects...)
	}
	after := state.Inputs
	after.Policy.Paused = &membership.Say{Value: a.Paused, By: a.By, At: after.Now}
	changes, _ := diffDecisions(membership.Decide(state.Inputs), membership.Decide(after))
	return Preview{Effects: append(effects, changes...)}, commit, nil
}

// Apply stores the value without a preview, so it waits for no agent. It returns the stored value.
func (a SetPause) Apply(ctx context.Context, f *fleet.Client) (membership.Say, error) {
	s := a.stamp(a.Paused)
	_, err := updatePolicy(ctx, f, func(p *etcd.Policy) { p.Paused = &s })
	return s, err
}

// StopOperation ends the open operation without undoing it.
type StopOperation struct {
	Actor
	ID string
	// Permitted lets the controller stop it in every mode.
	Permitted bool
}

// StopResult is the stored stop. Notes are lines about what happens next.
type StopResult struct {
	Stop  membership.Stop
	Notes string
}

// Prepare checks that the operation is open.
func (a StopOperation) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[StopResult], err error) {
	open, err := f.OpenOperation(ctx)
	if err != nil {
		return p, nil, err
	}
	if open == nil || open.ID != a.ID {
		return p, nil, config.Invalid(advice.Errorf("no operation %q is open: %s shows them", a.ID, advice.Run("suffrage operations list")))
	}
	warning := "A stop can leave an extra voter."
	if state, err := read(ctx); err == nil && new(Undo).check(state.Inputs) == nil { // a stop itself needs no state
		warning += fmt.Sprintf(" To go back to the earlier voters instead: %s", advice.Run("suffrage operations undo"))
	}
	p.Report = view.Wrap(warning, "") + "\n"
	p.Question = fmt.Sprintf("Operation %s (%s) will end where it is. Members stay as they are. A fenced voter is unfenced if its agent answers.", open.ID, open.Title())
	p.Digest = Digest(open.ID)
	return p, func() (StopResult, error) { return a.storeStop(ctx, f) }, nil
}

// storeStop tells the controller to stop the operation in its next round.
func (a StopOperation) storeStop(ctx context.Context, f *fleet.Client) (StopResult, error) {
	r := StopResult{Stop: membership.Stop{Operation: a.ID, By: a.By, At: a.stamp(true).At, Reason: a.Reason}}
	policy, err := updatePolicy(ctx, f, func(p *etcd.Policy) {
		p.Stop = &r.Stop
		if a.Permitted { // a request to undo permits an operation in every mode, and the controller prefers the stop to the undo
			p.Undo = &etcd.Said[string]{Value: a.ID, By: a.By, At: r.Stop.At, Reason: a.Reason}
		}
	})
	if err != nil {
		return r, err
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	if q, err := etcd.LoadRequest(ctx, f.KV); err == nil && q != nil && q.Change() == membership.Resize {
		r.Notes = fmt.Sprintf("the next operation starts after the cooldown, for this request: %s; %s\n", q, pendingRequestHint(*q))
	}
	open, _, _ := f.Lease.Open(ctx) // only for the note
	hasUndo := policy.Undo != nil && policy.Undo.Value == a.ID
	mode := view.NewMode(f, policy).Mode
	if in := (membership.Inputs{Policy: membership.Policy{Mode: mode}, Open: open}); !in.MayAct() && !hasUndo {
		r.Notes += fmt.Sprintf("the mode is %s, so the stop waits\n  → to stop it now: %s\n",
			mode, advice.Run("suffrage operations stop %s --any-mode", a.ID))
	}
	return r, nil
}

// previewActive says what mode active is about to do, and how well this fleet has tried it. The
// digest leaves the next swap out: the operator agrees that Suffrage chooses swaps by itself.
func (a SetMode) previewActive(ctx context.Context, f *fleet.Client, read StateFunc, w io.Writer) (digest string, err error) {
	l, err := read(ctx)
	if err != nil || l.Inputs.View.Error != "" {
		return "", err // without etcd the mode cannot be set either, and that says why
	}
	reads, cancel := f.WithTimeout(ctx)
	defer cancel()
	// Other modes ignore a stored request. Mode active carries it out first.
	if l.Inputs.Request, err = etcd.LoadRequest(reads, f.KV); err != nil {
		return "", f.Explain(err)
	}
	if a.Drain != nil {
		l.Inputs.Policy.Drain = *a.Drain
	}
	if a.ReplaceSilentAfter != nil {
		l.Inputs.Policy.ReplaceSilentAfter = fitness.Duration(*a.ReplaceSilentAfter)
	}
	watched, err := etcd.DryRunTimes(reads, f.KV)
	in, later, neighbours := a.previewChanges(ctx, f, l.Inputs)
	var laterPods []string
	if in.Policy.Drain {
		laterPods = f.StayingPods(ctx, later)
	}
	view.PrintActivePreview(w, in, a.Placement, laterPods...)
	if in.Policy.ReplacesSilent() {
		fmt.Fprintf(w, "%s\nTo turn that off: %s\n\n", view.Wrap(describeReplacementRisk(in.Policy), ""),
			advice.Run("suffrage mode active --replace-silent-after off"))
	}
	for _, line := range neighbours {
		fmt.Fprint(w, view.Wrap(line, ""), "\n\n")
	}
	for _, line := range f.Obstacles(ctx, in, later) {
		fmt.Fprint(w, view.Wrap("A later swap will be undone unless you fix this. "+line, ""), "\n\n")
	}
	if err != nil {
		fmt.Fprintln(w, view.Wrap("The time in dry-run is unknown: "+err.Error(), ""))
	} else {
		view.PrintDryRunTimes(w, l.Inputs.View, watched)
	}
	fmt.Fprint(w, "\n", controllerWarning(l))
	policy := l.Inputs.Policy
	return Digest(a.Mode, cmp.Or(a.Placement, policy.Placement), policy.Drain, policy.ReplaceSilentAfter, describeOpenRequest(l.Inputs)), nil
}

// previewChanges adds to the inputs the pods and obstacles that the first change in mode active would meet. It also
// returns the hosts that lose their vote in later swaps, and what of the owner's all these changes would break.
func (a SetMode) previewChanges(ctx context.Context, f *fleet.Client, in membership.Inputs) (_ membership.Inputs, later, broken []string) {
	if f.Nodes == nil || !in.Policy.Distro().Embedded {
		return in, nil, nil
	}
	active := in
	active.Policy.Mode, active.Policy.Placement = membership.Active, cmp.Or(a.Placement, in.Policy.Placement)
	d := f.NewGatherer(nil).Decide(ctx, &active)
	in.View.Hosts, in.View.UpgradePlans = active.View.Hosts, active.View.UpgradePlans
	leaving, joining := foreseeRoles(in.View, d)
	if d.Destination != nil {
		for _, swap := range d.Destination.Swaps {
			if d.Plan == nil || swap.Out != d.Plan.Out {
				later = append(later, swap.Out)
			}
		}
	}
	return in, later, f.Neighbours(ctx, in, leaving, joining)
}

// foreseeRoles returns the hosts that lose their API server, and those that become servers, on the way to a decision's
// destination. If no move is due, it returns all that may move: mode active will not ask again.
func foreseeRoles(v membership.View, d membership.Decision) (leaving, joining []string) {
	if p := d.Plan; p != nil && (p.LosesAPIServer() != "" || p.In != "") {
		leaving, joining = []string{p.LosesAPIServer()}, []string{p.In}
	}
	if d.Destination != nil {
		for _, swap := range d.Destination.Swaps {
			leaving, joining = append(leaving, swap.Out), append(joining, swap.In)
		}
	}
	if len(leaving) > 0 {
		return leaving, joining
	}
	for _, h := range v.Hosts {
		switch {
		case h.Mark.Word() != "eligible":
		case v.Role(h.Name) == "standby":
			joining = append(joining, h.Name)
		default:
			leaving = append(leaving, h.Name)
		}
	}
	if len(leaving) == 0 || len(joining) == 0 {
		return nil, nil
	}
	return leaving, joining
}
