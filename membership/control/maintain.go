package control

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Maintainer takes hosts down for maintenance, one at a time. The owner's commands, rollouts and the
// programs that update a host all use it.
type Maintainer struct {
	// Look gathers the present state of the fleet, with the open operation.
	Look func(context.Context) (membership.Inputs, error)
	// Hold calls do while the Lease is held. If the Lease is lost, the context ends.
	Hold  func(ctx context.Context, purpose string, do func(context.Context, *Operator) error) error
	Place Place
	// Workloads is nil if no pods are to be moved away.
	Workloads Workloads
	// Refusals replaces membership.CanGoDown, if it is set.
	Refusals func(in membership.Inputs, host string) []membership.Refusal
	// Tell gets progress.
	Tell func(string)
}

// Place is the maintenance lock. It lets one host at a time go down.
type Place interface {
	// TakeDown takes the lock for a downtime. It writes only while the Lease is held with this term. If
	// another host or person has the lock, the error is a PlaceError.
	TakeDown(ctx context.Context, term uint64, d membership.Downtime) error
	// EndDowntime ends this very downtime. If it has ended already, that is no error.
	EndDowntime(ctx context.Context, d membership.Downtime, by, reason string) error
}

// Workloads moves a host's pods away before it goes down, and lets them come back.
type Workloads interface {
	// Drain cordons the host's Node and evicts its pods. It marks the Node with the ID of the
	// downtime, so another process can undo the cordon.
	Drain(ctx context.Context, host, downtime string, tell func(string)) error
	// Uncordon undoes the cordon of this downtime. A Node that somebody else cordoned stays so.
	Uncordon(ctx context.Context, host, downtime string) error
}

// PlaceError means that a host may not go down, because another downtime has the maintenance lock.
type PlaceError struct{ There membership.Downtime }

func (e *PlaceError) Error() string {
	return fmt.Sprintf("one host may be down at a time, and %s is %s", e.There.Host, e.There)
}

// NeededError means that a host may not go down, because the fleet cannot do without it now.
type NeededError struct {
	Host     string
	Refusals []membership.Refusal
	At       time.Time
}

func (e *NeededError) Error() string {
	text := fmt.Sprintf("leave %s on: the fleet cannot do without it now", e.Host)
	if len(e.Refusals) > 0 {
		text += ": " + e.Refusals[0].String()
	}
	return text
}

// errLeaseUnconfirmed means that the check of the Lease failed, so it may be lost.
var errLeaseUnconfirmed = errors.New("control: the Lease may be lost")

// SwitchOff is the caller's work on a host, such as a reboot. It runs under the Lease, once the host may
// go down.
type SwitchOff func(context.Context, *Operator, membership.Inputs, membership.Downtime) error

// undoTimeout limits the time for undoing a downtime that did not begin.
const undoTimeout = 15 * time.Second

// Down puts a host into maintenance for length. It moves the leader away, takes the maintenance lock,
// drains the host, and calls off unless that is nil. After an error it undoes everything except a leader
// move. If that fails too, it returns the Downtime that may still be stored.
//
// It checks the guards three times: before it waits for the Lease, once it has the Lease, and after the
// drain. The Lease is free during the drain, because that can take long.
func (m *Maintainer) Down(ctx context.Context, want membership.Downtime, length time.Duration, off SwitchOff) (membership.Downtime, error) {
	var d, none membership.Downtime
	host, by := want.Host, want.By
	in, err := m.Look(ctx)
	if err == nil {
		err = m.checkMayGoDown(in, host, by)
	}
	if err != nil {
		return none, err
	}
	wasDown := false
	err = m.Hold(ctx, "host down "+host, func(ctx context.Context, o *Operator) error {
		in, err := m.Look(ctx)
		if err == nil {
			err = m.checkMayGoDown(in, host, by)
		}
		if err == nil {
			err = m.LeadAway(ctx, o, in, host, by)
		}
		if err != nil {
			return err
		}
		wasDown = in.DowntimeOf(host) != nil
		d = want.Begin(in, length)
		if err = m.Place.TakeDown(ctx, o.Journal.Term(), d); errors.As(err, new(*PlaceError)) {
			d = none
		}
		return err
	})
	if d.Host == "" {
		return none, err
	}
	if err == nil && m.Workloads != nil {
		err = m.Workloads.Drain(ctx, host, d.ID(), m.Tell)
	}
	if err == nil {
		err = m.Hold(ctx, "host down "+host, func(ctx context.Context, o *Operator) error {
			in, err := m.waitForClientsToLeave(ctx, o, host, by)
			// Without the maintenance lock another host could go down too.
			if p := in.Downtime; err == nil && (p == nil || p.Host != host || p.ID() != d.ID()) {
				err = advice.Errorf("leave %s on: somebody has ended its downtime meanwhile (%s): %s",
					host, advice.Run("suffrage host up"), advice.Run("suffrage history"))
			}
			if err == nil && m.Workloads != nil { // its time begins when the pods have moved
				d.Until = in.Now.Add(length)
				err = m.Place.TakeDown(ctx, o.Journal.Term(), d)
			}
			if err != nil || off == nil {
				return err
			}
			// This process may have been frozen since it checked the guards, and then others may be down.
			if err := o.Journal.Check(ctx); err != nil {
				return fmt.Errorf("%w: %w", errLeaseUnconfirmed, err)
			}
			return off(ctx, o, in, d)
		})
	}
	if err == nil || wasDown { // a host that was down before stays so
		return d, err
	}
	if undoErr := m.Undo(ctx, d); undoErr != nil {
		return d, errors.Join(err, undoErr)
	}
	return none, err
}

// Undo uncordons a host that stays on, and releases its maintenance lock. It releases the lock even if
// ctx has ended or the uncordon fails.
func (m *Maintainer) Undo(ctx context.Context, d membership.Downtime) error {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), undoTimeout, 6*rtt.Quorum)
	defer cancel()
	if m.Workloads != nil && m.Workloads.Uncordon(ctx, d.Host, d.ID()) != nil { // the next downtime undoes it too
		m.Tell(fmt.Sprintf("the Node of %s may still be cordoned: %s", d.Host, advice.Run("kubectl uncordon %s", d.Host)))
	}
	return m.Place.EndDowntime(ctx, d, d.By, "host down did not end")
}

// End ends a downtime, and lets pods come back first.
func (m *Maintainer) End(ctx context.Context, d membership.Downtime, by, reason string) error {
	if m.Workloads != nil {
		if err := m.Workloads.Uncordon(ctx, d.Host, d.ID()); err != nil {
			return err
		}
	}
	return m.Place.EndDowntime(ctx, d, by, reason)
}

// checkMayGoDown returns a NeededError if a guard refuses to let the host go down now.
func (m *Maintainer) checkMayGoDown(in membership.Inputs, host, by string) error {
	var refusals []membership.Refusal
	if m.Refusals != nil {
		refusals = m.Refusals(in, host)
	} else {
		refusals = membership.CanGoDown(in, host, by)
	}
	if len(refusals) > 0 {
		return &NeededError{host, refusals, in.Now}
	}
	return nil
}

// LeadAway moves etcd's leadership to another voter, if the host leads.
func (m *Maintainer) LeadAway(ctx context.Context, o *Operator, in membership.Inputs, host, by string) error {
	move := membership.LeadAway(in, host, by)
	if move == nil {
		return nil
	}
	move.At = time.Now().UTC()
	unheld, err := o.MoveLeader(ctx, *move)
	if err != nil {
		return err
	}
	m.Tell(withUnheld(move.To+" leads etcd now", unheld))
	return nil
}

// waitForClientsToLeave waits until no datastore endpoint sends clients to the host, at most for
// LeaveTime. Meanwhile it checks the guards again, and moves the leader away if etcd has elected the
// host. It returns the inputs that it read last.
func (m *Maintainer) waitForClientsToLeave(ctx context.Context, o *Operator, host, by string) (membership.Inputs, error) {
	reported := ""
	for end := time.Now().Add(membership.LeaveTime); ; {
		in, err := m.Look(ctx)
		if err != nil {
			return in, err
		}
		if err = m.checkMayGoDown(in, host, by); err == nil {
			err = m.LeadAway(ctx, o, in, host, by)
		}
		clientHosts := strings.Join(membership.ClientsOf(in), ", ")
		timedOut := time.Now().After(end)
		switch {
		case err == nil && clientHosts == "":
			return in, nil
		case err != nil && timedOut: // until the timeout, the cause may be an election that ends soon
			return in, err
		case timedOut:
			m.Tell(fmt.Sprintf("clients on %s still use %s; they will move when it stops", clientHosts, host))
			return in, nil
		case clientHosts != "" && clientHosts != reported:
			m.Tell(fmt.Sprintf("Waiting until the clients on %s have moved to other voters (timeout %s)", clientHosts, membership.LeaveTime))
			reported = clientHosts
		}
		if !poll.Sleep(ctx, clientPollInterval) {
			return in, ctx.Err()
		}
	}
}

// clientPollInterval is the time between two checks for clients.
const clientPollInterval = 500 * time.Millisecond
