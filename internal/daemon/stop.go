package daemon

import (
	"context"
	"errors"
	"log/slog"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/host"
)

// serverUnit is the unit of this host's server, as orders use it. Each stop gets the permit that its order has.
type serverUnit struct {
	restartableUnit
	stopper
}

type restartableUnit interface {
	host.Unit
	host.Restarter
}

// Stop ends a fenced server.
func (u serverUnit) Stop(ctx context.Context) error {
	return stop.Server(ctx, stop.Fenced(u.s.Data), u.restartableUnit.Stop)
}

// StartAgain restarts the server. A step up waits for nothing, because it may be an undo, and stops no API server.
// Nor does a server that is down.
func (u serverUnit) StartAgain(ctx context.Context) error {
	state, err := u.State(ctx)
	switch {
	case err != nil:
		return err
	case !state.Running || agent.OrderOf(ctx).To == fitness.Full:
		return u.addCode(ctx, stop.Server(ctx, stop.Ordered(), u.restartableUnit.StartAgain))
	}
	return u.addCode(ctx, u.stopAsPlanned(ctx, u.restartableUnit.StartAgain, nil))
}

// addCode gives a restart that its permit did not allow the code for the order's answer.
func (u serverUnit) addCode(ctx context.Context, err error) error {
	o := agent.OrderOf(ctx)
	var code membership.Code
	switch {
	case errors.Is(err, stop.ErrDeadline):
		code = host.LateOrder
	case errors.Is(err, stop.ErrNotStopped) && o.Verb == membership.Regrade:
		code = membership.GradeNotProven
	default:
		return err
	}
	return host.Result{Outcome: host.Failed, Code: code, Reason: err.Error()}.Err(u.s.Host, o)
}

// stopper carries out the planned stops that the agent is ordered to make.
type stopper struct {
	s   settings.Settings
	log *slog.Logger
}

// stopAsPlanned moves the clients away for the context's order, checks the guards again, and calls do. See stop.Plan
// for isPending.
func (st stopper) stopAsPlanned(ctx context.Context, do func(context.Context) error, isPending func(context.Context) bool) error {
	o := agent.OrderOf(ctx)
	if st.s.LacksEtcdCertificates() { // it is no server
		return stop.Server(ctx, stop.Ordered(), do)
	}
	p, done, err := action.PlanStop(ctx, st.s, o.Member, o.Term, st.log)
	if err != nil {
		return err
	}
	defer done()
	if o.Verb == membership.Regrade && !losesAPIServer(st.s, p.K3s) { // for other orders the host is in maintenance
		p.VirtualIPs = nil
	}
	p.IsPending = isPending
	return stop.Server(ctx, stop.Guarded(p), do)
}
