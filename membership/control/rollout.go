package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// Rollouts carries out the stored rollout. The elected controller runs it. Each step is stored, so
// another controller can continue at any point.
type Rollouts struct {
	Maintainer *Maintainer
	// Workloads moves pods away as this rollout wants it. It gives nil if they stay.
	Workloads func(rollout.Rollout) Workloads
	Store     RolloutStore
	// Ran asks a host how the newest run of a program went.
	Ran func(ctx context.Context, host, program string) (rollout.Ran, error)
	// Reload has the agent and the controller of a host in maintenance restart, if their settings have changed.
	Reload func(ctx context.Context, host, downtime string) error
	// Defragment defragments one member, and returns when that is done.
	Defragment func(context.Context, membership.Member) error
	// Due gives a rollout that begins by itself, or nil. last is the stored one, or nil.
	Due func(last *rollout.Rollout) *rollout.Rollout
	// Publish gets the stored rollout in every round; it may be nil.
	Publish func(*rollout.Rollout)
	// Round is the time between two steps, Idle the time between two looks while no rollout runs.
	Round, Idle time.Duration
	Log         *slog.Logger
	saving      string // the rollout whose first snapshot this controller has ordered
}

// RolloutStore keeps the newest rollout.
type RolloutStore interface {
	Load(context.Context) (*rollout.Rollout, error)
	// Change replaces the rollout with what next makes of it. It writes only while this controller
	// leads. If the rollout is another one by now, it changes nothing.
	Change(ctx context.Context, id string, next func(rollout.Rollout) rollout.Rollout) error
	// Begin stores a new rollout, unless one is running.
	Begin(context.Context, rollout.Rollout) error
}

// Run carries out rollouts until the context ends.
func (c *Rollouts) Run(ctx context.Context) error {
	lastLogged := ""
	for {
		pause, did, err := c.Step(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && err.Error() != lastLogged:
			c.Log.Warn("the rollout waits", "err", err)
			lastLogged = err.Error()
		case did != "" && did != lastLogged:
			c.Log.Info("rollout", "step", did)
			lastLogged = did
		}
		if !poll.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// Step takes one step. It says how long to wait before the next one, and what it did.
func (c *Rollouts) Step(ctx context.Context) (time.Duration, string, error) {
	r, err := c.Store.Load(ctx)
	if err != nil {
		return c.Idle, "", err
	}
	if c.Publish != nil {
		c.Publish(r)
	}
	if r == nil || r.State != rollout.Running {
		return c.Idle, "", c.beginDueRollout(ctx, r)
	}
	in, err := c.Maintainer.Look(ctx)
	if err != nil {
		return c.Round, "", err
	}
	if p := in.Policy.Paused; p != nil && !p.Value && p.At.After(r.Moved) && r.Current() == nil {
		resumed := *r
		resumed.Moved, r = p.At, &resumed // the time of a pause does not count towards the next host's timeout
	}
	var ran rollout.Ran
	if h := r.Current(); h != nil && r.Work == rollout.RunProgram {
		if ran, err = c.Ran(ctx, h.Host, r.Program); err != nil {
			ran = rollout.Ran{Runs: true} // nobody knows: its agent may be restarting
		}
	}
	s := r.Next(in, ran)
	did := fmt.Sprintf("%s %s %s", s.Do, s.Host, s.Why)
	return c.Round, did, c.executeStep(ctx, *r, in, s)
}

// beginDueRollout stores a new rollout if one is due without a request of the owner.
func (c *Rollouts) beginDueRollout(ctx context.Context, last *rollout.Rollout) error {
	r := c.Due(last)
	if r == nil {
		return nil
	}
	c.Log.Info("a rollout begins by itself", "rollout", r.String(), "by", r.By)
	return c.Store.Begin(ctx, *r)
}

// updateIfRunning changes the stored rollout if it still runs. `cluster accept` may have stopped it since this
// round loaded it. The error then keeps the round from giving an order.
func (c *Rollouts) updateIfRunning(ctx context.Context, id string, next func(rollout.Rollout) rollout.Rollout) error {
	runs := false
	err := c.Store.Change(ctx, id, func(r rollout.Rollout) rollout.Rollout {
		if runs = r.State == rollout.Running; runs {
			return next(r)
		}
		return r
	})
	if err == nil && !runs {
		return advice.Errorf("%s was stopped meanwhile: %s", id, advice.Run("suffrage rollout status"))
	}
	return err
}

// executeStep carries out one step of a rollout, and stores the result. A refusal makes the rollout
// wait, and a failed order stops it.
func (c *Rollouts) executeStep(ctx context.Context, r rollout.Rollout, in membership.Inputs, s rollout.Step) error {
	marker, delivered := "", false
	saveStep := func() error {
		if s == (rollout.Step{Do: rollout.MoveWait, Host: s.Host, Why: r.Why}) {
			return nil // this wait is stored already
		}
		return c.updateIfRunning(ctx, r.ID, func(r rollout.Rollout) rollout.Rollout {
			return r.Done(s, time.Now().UTC(), marker, delivered)
		})
	}
	switch {
	case s.Do == rollout.MoveBegin || s.Do == rollout.MoveOrder:
		if r.Snapshot == "" {
			obstacle, err := c.saveInitialSnapshot(ctx, r, in)
			if err != nil || obstacle == "" { // that may have taken long, so the next round looks again
				return err
			}
			s = rollout.Step{Do: rollout.MoveStop, Host: s.Host, Why: obstacle} // trying again and again would load the voter's disk
			return saveStep()
		}
		var err error
		if marker, err = c.readWorkMarker(ctx, r, in, s.Host); err != nil {
			s = r.Hindered(in.Now, s.Host, err.Error())
			return saveStep()
		}
		if err := saveStep(); err != nil { // first, or the next controller could not tell what was done
			return err
		}
		isFirstOrder := s.Do == rollout.MoveBegin // otherwise the host may have done its work
		delivered, err = c.startWorkOnHost(ctx, r, s.Host)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(err, new(*NeededError)), errors.As(err, new(*PlaceError)), errors.Is(err, errLeaseUnconfirmed): // it arose after this round's decision
			s = r.Hindered(in.Now, s.Host, err.Error())
			s.Again = isFirstOrder
		case err != nil:
			s = rollout.Step{Do: rollout.MoveStop, Host: s.Host, Why: err.Error(), Again: true}
		}
	case s.Do == rollout.MoveReload:
		if d := in.DowntimeOf(s.Host); d == nil {
			s = rollout.Step{Do: rollout.MoveStop, Host: s.Host,
				Why: "somebody ended the maintenance of " + s.Host + " before its agent restarted", Again: true}
		} else if err := c.Reload(ctx, s.Host, d.ID()); err != nil { // the next round tries again
			s.Why = err.Error()
		}
	case s.Do == rollout.MoveBack || s.Do == rollout.MoveSkip || s.Do == rollout.MovePass:
		if d := in.DowntimeOf(s.Host); d != nil && d.By == r.ID {
			m := *c.Maintainer
			m.Workloads = c.Workloads(rollout.Rollout{}) // also if pods stay on the next host
			if err := m.End(ctx, *d, r.ID, ""); err != nil {
				return err
			}
		}
	}
	return saveStep()
}

// startWorkOnHost puts a host into maintenance, and orders the rollout's work there. delivered is false
// if it is unknown whether the host got the order.
func (c *Rollouts) startWorkOnHost(ctx context.Context, r rollout.Rollout, host string) (delivered bool, err error) {
	want := membership.Downtime{Host: host, By: r.ID, Task: r.Task(), Reason: r.String() + " by " + r.By}
	if r.Reason != "" {
		want.Reason += ": " + r.Reason
	}
	m := *c.Maintainer
	m.Workloads, m.Refusals = c.Workloads(r), r.Refusals
	if r.Work == rollout.Defragment {
		return c.defragmentVoter(ctx, &m, r, want)
	}
	_, err = m.Down(ctx, want, r.For.Std(), func(ctx context.Context, o *Operator, in membership.Inputs, d membership.Downtime) error {
		var err error
		switch r.Work {
		case rollout.RestartEtcd:
			if r.RestartsEtcd(in, host) {
				err = o.Restart(ctx, host, d.Member, d.ID())
			}
		case rollout.RunProgram:
			err = o.Hosts.Order(ctx, host, membership.Order{Verb: membership.Run, Term: o.Journal.Term(), Operation: d.ID()})
		default:
			err = o.Hosts.Order(ctx, host, membership.Order{Verb: membership.Reboot, Term: o.Journal.Term(), Operation: d.ID()})
		}
		delivered = err == nil
		if errors.Is(err, ErrUnknown) { // a later round sees whether the host did it
			return nil
		}
		return err
	})
	return delivered, err
}

// readWorkMarker returns the host's boot ID, or the ID of the program's newest run there. The work
// changes that ID, so a later round can tell that it was done. Other kinds of work have no marker.
func (c *Rollouts) readWorkMarker(ctx context.Context, r rollout.Rollout, in membership.Inputs, host string) (string, error) {
	h, _ := in.View.HostNamed(host)
	switch r.Work {
	case rollout.RebootHost:
		if h.Facts.System.BootID == "" {
			return "", fmt.Errorf("nobody could tell when %s has rebooted: its agent does not say when it booted", host)
		}
		return h.Facts.System.BootID, nil
	case rollout.RunProgram:
		ran, err := c.Ran(ctx, host, r.Program)
		if err == nil && ran.Lacks != "" {
			err = fmt.Errorf("%s on %s: %s", r.Program, host, ran.Lacks)
		}
		return ran.Run, err
	}
	return "", nil
}

// snapshotTimeout is when an agent gives up a snapshot.
const snapshotTimeout = time.Hour

// saveInitialSnapshot orders a voter's agent to save and verify a snapshot, before the rollout touches
// its first host. obstacle says why there can be no snapshot. After an error, call it again.
func (c *Rollouts) saveInitialSnapshot(ctx context.Context, r rollout.Rollout, in membership.Inputs) (obstacle string, err error) {
	saver := membership.Saver(in)
	if saver == "" {
		return fmt.Sprintf("no voter's agent can save a snapshot: see the agents' logs: %s", advice.Run("journalctl -u suffrage-agent").Plain()), nil
	}
	c.Log.Info("a snapshot is saved before the first host", "subject", saver)
	report := func(why string) error {
		return c.updateIfRunning(ctx, r.ID, func(r rollout.Rollout) rollout.Rollout {
			r.Why = why
			return r
		})
	}
	if c.saving != r.ID {
		if err := report("the controller waits for the Lease"); err != nil {
			return "", err
		}
	}
	err = c.Maintainer.Hold(ctx, "snapshot for "+r.ID, func(ctx context.Context, o *Operator) error {
		if err := report(saver + " saves a snapshot"); err != nil {
			return fmt.Errorf("%w: %w", ErrUnknown, err) // the next round tries again
		}
		c.saving = r.ID
		return o.Hosts.Order(ctx, saver, membership.Order{Verb: membership.SaveSnapshot, Term: o.Journal.Term(), Operation: r.ID})
	})
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, ErrUnknown) && time.Since(r.Moved) < snapshotTimeout: // the agent may still be saving it
		return "", err
	case err != nil:
		return fmt.Sprintf("no snapshot from %s: %v", saver, err), nil
	}
	return "", c.updateIfRunning(ctx, r.ID, func(r rollout.Rollout) rollout.Rollout {
		r.Snapshot, r.Moved = saver, time.Now().UTC()
		return r
	})
}
