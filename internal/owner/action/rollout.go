package action

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/retention"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/snapshots"
)

// StartRollout begins or continues a rollout.
type StartRollout struct {
	Actor
	Rollout rollout.Rollout
	// CanType is true if the owner can type a phrase. Otherwise the rollout waits for unsteady voters.
	CanType bool
	// Save saves the first snapshot on this host. It is used for an external etcd, where no agent can.
	Save func(from string, kind retention.Kind) (snapshots.Saved, error)
}

// Prepare lists the hosts, and refuses work that would stop at the first one. The commit stores the rollout, and
// returns it once it is done or has stopped.
func (a *StartRollout) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[*rollout.Rollout], err error) {
	if f.Settings.Agentless() {
		return p, nil, advice.Errorf("a rollout needs Suffrage's agents on the hosts; without them, take each host down yourself: %s",
			advice.Run("suffrage host down HOST"))
	}
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	r := a.newRollout(state.Inputs, a.Rollout)
	if len(r.Hosts) == 0 && r.Work == rollout.RestartEtcd && !f.Settings.Distro().MovesVotes {
		return p, nil, advice.Errorf("nothing was begun: no agent has to restart, and Suffrage does not run etcd here (flavour: external); restart etcd with a program of yours: %s",
			advice.Run("suffrage rollout run NAME"))
	}
	if len(r.Hosts) == 0 && len(r.Only) > 0 {
		return p, nil, fmt.Errorf("nothing was begun: on %s no etcd runs, and no agent has to restart", strings.Join(r.Only, ", "))
	}
	if err := r.Validate(); err != nil {
		return p, nil, config.Invalid(advice.Errorf("%s: %w", advice.Run("suffrage rollout %s", r.Work), err))
	}
	wanted := r // etcd.BeginRollout merges it with a stopped rollout itself
	p.Question = fmt.Sprintf("%s will go through %d hosts, one after the other.", r, len(r.Hosts))
	if len(r.Only) > 0 {
		p.Question = fmt.Sprintf("%s will go through only %s.", r, strings.Join(r.Left(), ", "))
	}
	if last := state.Rollout; last != nil && r.Continues(*last) {
		r = last.Continue(r)
		p.Question = fmt.Sprintf("%s continues where it stopped, with %s.", wanted, strings.Join(r.Left(), ", "))
	}
	p.Digest = Digest(p.Question, slices.Sorted(slices.Values(r.Left())), isPaused(state.Inputs))
	if err := checkRollout(ctx, f, state.Inputs, r); err != nil {
		return p, nil, err
	}
	p.Report = PauseNote(state.Inputs.Policy.Paused) + controllerWarning(state)
	wanted.AcceptedCrashes = a.warnOfCrashes(&p, state.Inputs, r)
	return p, func() (*rollout.Rollout, error) { return a.runByController(ctx, f, state.Inputs, wanted) }, nil
}

// newRollout returns the rollout as it would begin now.
func (a *StartRollout) newRollout(in membership.Inputs, r rollout.Rollout) rollout.Rollout {
	r.By, r.Reason = a.By, a.Reason
	return rollout.New(in, r)
}

// runByController stores the rollout, and follows it.
func (a *StartRollout) runByController(ctx context.Context, f *fleet.Client, in membership.Inputs,
	wanted rollout.Rollout) (*rollout.Rollout, error) {
	if !f.Settings.Distro().MovesVotes {
		if err := a.saveHere(in, &wanted); err != nil {
			return nil, err
		}
	}
	call, cancel := f.WithTimeout(ctx)
	r, err := etcd.BeginRollout(call, f.KV, nil, wanted, a.historyEntry(wanted.String()))
	cancel()
	if errors.As(err, new(*etcd.RolloutRunsError)) {
		return nil, explainRunning(err)
	}
	if err != nil {
		return nil, f.ExplainWrite(err)
	}
	return followRollout(ctx, f, r.ID)
}

// saveHere saves the first snapshot on this host.
func (a *StartRollout) saveHere(in membership.Inputs, r *rollout.Rollout) error {
	kind := retention.Operation
	if r.MayUpgrade() {
		kind = retention.Upgrade
	}
	saved, err := a.Save(membership.Saver(in), kind)
	if err != nil {
		return fmt.Errorf("nothing was begun, because there is no snapshot: %w", err)
	}
	if saved.Doubt != "" {
		return fmt.Errorf("nothing was begun: the snapshot of %s is suspect, because %s (docs/reference/backups.md#suspect-backups)",
			saved.Host, saved.Doubt.Reason())
	}
	r.Snapshot = saved.Path
	return nil
}

// explainRunning adds the next step to an etcd.RolloutRunsError.
func explainRunning(err error) error {
	return advice.Errorf("nothing was begun: %w; wait for its end, or: %s", err, advice.Run("suffrage rollout stop"))
}

// checkRollout refuses what would stop at the first host anyway.
func checkRollout(ctx context.Context, f *fleet.Client, in membership.Inputs, r rollout.Rollout) error {
	if r.To != nil {
		if held := membership.CanUpgrade(in, *r.To); len(held) > 0 {
			return Refuse(held, in, "nothing was begun: the fleet cannot go to %s now", r.To)
		}
	}
	var lacks []string
	for _, host := range r.Left() {
		there, _ := in.View.HostNamed(host)
		votes := in.View.Role(host) != "standby"
		if r.WhenRequired && there.Facts.System.NeedsReboot == "" || !votes && !there.Reachable {
			continue
		}
		if votes {
			held := slices.DeleteFunc(membership.CanGoDown(in, host, r.ID), func(f membership.Refusal) bool {
				losesServer := f.Code == membership.StartWouldFail && r.Work != rollout.Defragment
				return f.Code != membership.NoTolerance && !losesServer
			})
			if len(held) > 0 { // waiting does not help
				return Refuse(held, in, "nothing was begun: the fleet cannot do without %s", host)
			}
		}
		if unable := r.Work.ExplainUnable(there).Or(r.Unable(in, there)).String(); unable != "" && votes {
			lacks = append(lacks, unable)
		}
		if r.Work != rollout.RunProgram {
			continue
		}
		ran, err := f.Agents.Ran(ctx, host, r.Program)
		if err != nil {
			lacks = append(lacks, err.Error())
		} else if ran.Lacks != "" {
			lacks = append(lacks, host+": "+ran.Lacks)
		}
	}
	if len(lacks) > 0 {
		return fmt.Errorf("nothing was begun, because not every host can do it:\n  %s", strings.Join(lacks, "\n  "))
	}
	return nil
}

// followRollout reports until the rollout has ended.
func followRollout(ctx context.Context, f *fleet.Client, id string) (*rollout.Rollout, error) {
	w := follower{f: f}
	for {
		r, err := f.Rollout(ctx)
		switch {
		case ctx.Err() != nil:
			return nil, advice.Errorf("this report ended; the controller continues: %s", advice.Run("suffrage rollout status"))
		case err != nil: // also while etcd elects a leader
			w.report("etcd cannot be read now: " + err.Error())
		case r == nil || r.ID != id:
			return nil, advice.Errorf("another rollout has taken the place of this one: %s", advice.Run("suffrage rollout status"))
		case r.State != rollout.Running:
			return r, nil
		default:
			w.report(view.RolloutSummary(*r))
		}
		poll.Sleep(ctx, followInterval)
	}
}

var errNoRollout = advice.Errorf("no rollout is running: %s", advice.Run("suffrage rollout status"))

// StopRollout lets the running rollout begin no further host.
func StopRollout(ctx context.Context, f *fleet.Client, actor Actor) (rollout.Rollout, error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	var now rollout.Rollout
	err := etcd.ChangeRollout(ctx, f.KV, nil, func(there *rollout.Rollout) (*rollout.Rollout, error) {
		if there == nil || there.State != rollout.Running {
			return nil, errNoRollout
		}
		now = *there
		now.StopBy = actor.By
		return &now, nil
	}, actor.historyEntry("rollout stop"))
	if errors.Is(err, errNoRollout) {
		return now, errNoRollout
	}
	return now, f.ExplainWrite(err)
}
