package readdress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/action"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// voterState says what this host's etcd needs before it may stop.
type voterState int

const (
	noVoter voterState = iota
	// voterArrived serves at the new address already, so it does not stop.
	voterArrived
	// voterServes needs the guards of a maintenance.
	voterServes
	// voterMissing needs only the Lease, because the quorum does without it already. With guards, two moved voters
	// of five would block each other.
	voterMissing
	// voterStopped needs nothing, because an interrupted run has listed and stopped it.
	voterStopped
	// leaseAway is voterMissing while no API server answers, so that nobody can take the Lease.
	leaseAway
	// quorumLost needs nothing.
	quorumLost
	// quorumUnknown needs the owner's confirmation.
	quorumUnknown
)

var errStateChanged = errors.New("nothing was changed: the state of etcd has changed meanwhile: run the same command again")

// inspectVoter sets voter and settled.
func (r *run) inspectVoter(ctx context.Context, f *fleet.Client) error {
	if _, err := member.IdentityOf(r.s.Member.DataDir); err != nil { // without its ID, a serving voter would seem missing
		return err
	}
	state, err := f.Inspect(ctx)
	if own := r.findServing(state.Inputs.View); own != nil && own.Host != r.s.Host {
		// A member publishes its client address just before it serves, so the first member list may lack that.
		state, err = f.Inspect(ctx)
	}
	if err != nil {
		return err
	}
	v := state.Inputs.View
	r.paused = state.Inputs.Policy.Paused
	if r.voter, err = r.classifyVoter(v, func() bool { return isKubernetesAway(ctx, f) }); err != nil {
		return err
	}
	if r.s.Distro().Embedded && (r.voter == quorumLost || r.voter == quorumUnknown) {
		err = r.checkK3sMovesWithoutQuorum(ctx)
	}
	if r.s.Distro().Embedded && err == nil {
		err = r.checkNodeCanBeCorrected(ctx, v)
	}
	if err != nil {
		return err
	}
	if r.voter == voterMissing && r.interrupted && r.from == r.to && !r.here.Running {
		r.voter = voterStopped
	}
	r.settled = r.voter == voterArrived && r.isListedRight(*r.findServing(v)) && !r.interrupted && r.Authority == ""
	return nil
}

// classifyVoter returns the state of this host's voter. It refuses if etcd works and the guards cannot be asked.
func (r *run) classifyVoter(v membership.View, isLeaseAway func() bool) (voterState, error) {
	own, quorum := r.findServing(v), v.QuorumState()
	switch {
	case len(v.Clusters) > 1:
		return 0, fmt.Errorf("nothing was changed: %s", v.Error)
	case own != nil && (r.isListedRight(*own) || slices.ContainsFunc(own.ClientURLs, r.isAtNewAddress)):
		return voterArrived, nil
	case v.Error == "" && own != nil:
		return voterServes, nil
	case v.Error == "":
		return voterMissing, nil
	case quorum == membership.QuorumServing && own == nil && isLeaseAway():
		return leaseAway, nil
	case quorum == membership.QuorumServing:
		return 0, fmt.Errorf("nothing was changed: etcd works, but %s\n  → Run the same command again", v.Error)
	case quorum == membership.QuorumLost, len(v.Hosts) == 1:
		return quorumLost, nil
	}
	return quorumUnknown, nil
}

// findServing returns this host's member in the view, or nil unless it serves.
func (r *run) findServing(v membership.View) *membership.Member {
	for i, m := range v.Members {
		if m.ID == r.here.Member && m.Responding {
			return &v.Members[i]
		}
	}
	return nil
}

// isListedRight reports whether the host list and the member list both have the new address.
func (r *run) isListedRight(own membership.Member) bool {
	return r.from == r.to && own.Host == r.s.Host
}

func (r *run) isAtNewAddress(rawURL string) bool { return parseURLAddress(rawURL).Addr() == r.to }

func (r *run) actor() action.Actor {
	return action.Actor{By: "cluster readdress on " + r.s.Host, Reason: "requested by " + action.CurrentUser()}
}

// newMaintainer returns the fleet's maintainer, without a drain.
func (r *run) newMaintainer(f *fleet.Client) *control.Maintainer {
	m := f.Maintainer(r.Progress)
	m.Workloads = nil
	look := m.Look
	m.Look = func(ctx context.Context) (membership.Inputs, error) {
		in, err := look(ctx)
		if own := r.findServing(in.View); own != nil { // after an interrupted run no host has its peer address
			own.Host = r.s.Host
		}
		return in, err
	}
	return m
}

// previewGuards returns the refusal that stopInMaintenance would get now.
func (r *run) previewGuards(ctx context.Context, f *fleet.Client) error {
	in, err := r.newMaintainer(f).Look(ctx)
	if err != nil {
		return err
	}
	if refusals := membership.CanGoDown(in, r.s.Host, r.actor().By); len(refusals) > 0 {
		return action.Refuse(refusals, in, neededFormat, r.s.Host)
	}
	return nil
}

const neededFormat = "nothing was changed: the etcd of %s would have to stop, and the fleet cannot do without it now"

// listAndStop changes the host list and stops etcd. They are one step, so that nothing changes if the guards or
// the CA refuse.
func (r *run) listAndStop(ctx context.Context) error {
	return r.useFleet(func(f *fleet.Client) error {
		switch r.voter {
		case voterServes:
			return r.stopInMaintenance(ctx, r.newMaintainer(f))
		case voterMissing:
			return r.stopUnderLease(ctx, r.newMaintainer(f))
		}
		if err := r.listAddress(ctx); err != nil {
			return err
		}
		procedure.CrashPoint(ctx, "listed")
		return r.stopServer(ctx)
	})
}

// stopInMaintenance is listAndStop for a serving voter. The last step ends the maintenance.
func (r *run) stopInMaintenance(ctx context.Context, m *control.Maintainer) error {
	var listed bool
	var stopErr error
	hold := m.Hold
	m.Hold = func(ctx context.Context, purpose string, do func(context.Context, *control.Operator) error) error {
		err := hold(ctx, purpose, do)
		if listed { // etcd may have stopped, so the maintenance must last, even if the Lease went with K3s
			return nil
		}
		return err
	}
	actor := r.actor()
	want := membership.Downtime{Host: r.s.Host, By: actor.By, Reason: actor.Reason}
	_, err := m.Down(ctx, want, action.RestartDowntime, func(held context.Context, o *control.Operator, _ membership.Inputs, d membership.Downtime) error {
		if err := r.listAddress(held); err != nil {
			return err
		}
		listed = true
		if stopErr = o.Journal.Check(held); stopErr == nil {
			defer r.noteSlowStop()()
			stopErr = action.StopInMaintenance(ctx, r.s, d.Member, o.Journal.Term(), host.JobStop, r.serverUnit())
		}
		return nil
	})
	if needed, ok := errors.AsType[*control.NeededError](err); ok {
		if in, lookErr := m.Look(ctx); lookErr == nil { // the next steps depend on the state
			err = action.Refuse(needed.Refusals, in, neededFormat, r.s.Host)
		}
		return procedure.Refuse(err)
	}
	return cmp.Or(err, stopErr)
}

// stopUnderLease is listAndStop for a voter that the quorum does without.
func (r *run) stopUnderLease(ctx context.Context, m *control.Maintainer) error {
	return m.Hold(ctx, "readdress "+r.s.Host, func(ctx context.Context, o *control.Operator) error {
		switch in, err := m.Look(ctx); {
		case err != nil:
			return procedure.Refuse(err)
		case in.Open != nil:
			return procedure.Refuse(advice.Errorf("nothing was changed: operation %s is open: wait until it has ended: %s",
				in.Open.ID, advice.Run("suffrage operations show %s", in.Open.ID)))
		case in.View.Error != "" || r.findServing(in.View) != nil:
			return procedure.Refuse(errStateChanged)
		}
		if err := r.listAddress(ctx); err != nil {
			return err
		}
		if err := o.Journal.Check(ctx); err != nil {
			return err
		}
		return r.stopServer(ctx)
	})
}

// serverUnit returns the unit that runs etcd: K3s's server, or Suffrage's member.
func (r *run) serverUnit() string {
	if r.s.Distro().Embedded {
		return cmp.Or(r.s.Agent.Unit, r.s.Distro().ServerUnit)
	}
	return r.s.Distro().ServerUnit
}

// stopServer stops a server that does not serve, or whose stop the owner has confirmed.
func (r *run) stopServer(ctx context.Context) error {
	defer r.noteSlowStop()()
	return services.Local().Run(ctx, host.JobStop, services.Server(r.serverUnit(), stop.Confirmed()))
}

func (r *run) noteSlowStop() (done func() bool) {
	return r.Progress.IfSlow("Waiting for " + r.serverUnit() + " to stop; that can take a minute or more")
}

// startServer does not wait, because K3s may become ready only after the member update of the next step.
func (r *run) startServer(ctx context.Context) error {
	return services.Local().QueueStart(ctx, r.serverUnit())
}
