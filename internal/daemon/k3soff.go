package daemon

import (
	"context"
	"time"

	"suffrage/fitness"
)

// offTime is how long K3s may be off before the agent reports that. A change of its role stops it for some seconds.
const offTime = 15 * time.Second

// k3sUnits are K3s's units on this host.
type k3sUnits interface {
	FindTwinProblem(context.Context) *fitness.K3sProblem
	FindPendingReset(context.Context) *fitness.K3sProblem
	FindStoppedK3s(context.Context) *fitness.K3sProblem
}

// offWatcher reports a K3s that stays off, or that would at its next start. It is for one goroutine.
type offWatcher struct {
	units    k3sUnits
	offSince time.Time
}

// Problems is an agent.K3sCheck.
func (w *offWatcher) Problems(ctx context.Context) (all []fitness.K3sProblem, _ error) {
	if p := w.units.FindTwinProblem(ctx); p != nil {
		all = append(all, *p)
	}

	if p := w.units.FindPendingReset(ctx); p != nil {
		return append(all, *p), nil
	}

	stopped := w.units.FindStoppedK3s(ctx)
	switch {
	case stopped == nil:
		w.offSince = time.Time{}
	case w.offSince.IsZero():
		w.offSince = time.Now()
	case time.Since(w.offSince) >= offTime:
		all = append(all, *stopped)
	}
	return all, nil
}
