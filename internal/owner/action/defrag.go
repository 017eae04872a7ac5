package action

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// Defragment begins or continues the rollout that defragments all voters.
type Defragment struct {
	StartRollout
	// WhenRequired makes Prepare return ErrNothingToDo unless a voter is fragmented.
	WhenRequired bool
}

// Prepare shows the size of each database, and refuses what would stop the rollout. The commit returns the rollout
// once it is done or has stopped.
func (a *Defragment) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (p Preview, _ Commit[*rollout.Rollout], err error) {
	state, err := read(ctx)
	if err != nil {
		return p, nil, err
	}
	in, agents := state.Inputs, !f.Settings.Agentless()
	wanted := a.Rollout
	wanted.Work, wanted.NoDrain = rollout.Defragment, true
	wanted = a.newRollout(in, wanted)
	if in.View.Error == "" {
		if err := wanted.Validate(); err != nil {
			return p, nil, config.Invalid(fmt.Errorf("suffrage %s: %w", wanted, err))
		}
		if a.WhenRequired && membership.Fragmentation(in.View) == "" {
			return p, nil, ErrNothingToDo
		}
	}
	r := wanted
	switch last := state.Rollout; {
	case last == nil || !agents:
	case last.State == rollout.Running:
		return p, nil, explainRunning(&etcd.RolloutRunsError{There: *last})
	case r.Continues(*last):
		r = last.Continue(r)
	}
	if held := r.CanDefragment(in); len(held) > 0 {
		return p, nil, Refuse(held, in, "nothing was begun: etcd cannot be defragmented now")
	}
	p.Digest = Digest(r.Work, slices.Sorted(slices.Values(r.Left())), isPaused(in))
	p.Report = view.DefragPreview(in.View, r.Left(), agents) + PauseNote(in.Policy.Paused)
	if agents {
		p.Report += controllerWarning(state)
	}
	p.Question = view.Wrap(fmt.Sprintf("Suffrage saves a snapshot, and then defragments %s, one at a time. A member serves no request while it defragments.", strings.Join(r.Left(), ", ")), "")
	return p, func() (*rollout.Rollout, error) { return a.runRollout(ctx, f, in, wanted) }, nil
}

// runRollout carries the rollout out. Without agents no controller does that, so this process does.
func (a *Defragment) runRollout(ctx context.Context, f *fleet.Client, in membership.Inputs,
	wanted rollout.Rollout) (*rollout.Rollout, error) {
	if !f.Settings.Agentless() {
		return a.runByController(ctx, f, in, wanted)
	}
	if err := a.saveHere(in, &wanted); err != nil {
		return nil, err
	}
	store := &localRollout{Rollout: wanted, follower: follower{f: f}}
	store.ID += "-" + strings.ToLower(rand.Text()[:6]) // it owns the lock, and another command may have begun in the same second
	c := control.Rollouts{
		Maintainer: f.Maintainer(f.Progress), Store: store, Defragment: f.Defragment,
		Workloads: func(rollout.Rollout) control.Workloads { return nil },
		Round:     followInterval,
	}
	for store.State == rollout.Running {
		pause, _, err := c.Step(ctx)
		if err != nil && ctx.Err() == nil {
			store.report(f.Explain(err).Error())
		}
		if poll.Sleep(ctx, pause) {
			continue
		}
		if h := store.Current(); h != nil && h.State == rollout.HostWorks {
			return nil, advice.Errorf("stopped: %s may still defragment and be in maintenance; to end that: %s",
				h.Host, advice.Run("suffrage host up %s", h.Host))
		}
		return nil, fmt.Errorf("stopped: %s", store.Progress())
	}
	return &store.Rollout, nil
}

// localRollout is a control.RolloutStore in memory. It reports each change.
type localRollout struct {
	rollout.Rollout
	follower
}

func (s *localRollout) Load(context.Context) (*rollout.Rollout, error) {
	return new(s.Rollout), nil
}

func (s *localRollout) Begin(_ context.Context, r rollout.Rollout) error {
	s.Rollout = r
	return nil
}

func (s *localRollout) Change(ctx context.Context, _ string, next func(rollout.Rollout) rollout.Rollout) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if s.Rollout = next(s.Rollout); s.State == rollout.Running {
		s.report(view.RolloutSummary(s.Rollout))
	}
	return nil
}
