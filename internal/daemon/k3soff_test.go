package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
)

// stoppedUnits are K3s's units with this problem.
type stoppedUnits struct{ stopped *fitness.K3sProblem }

func (*stoppedUnits) FindTwinProblem(context.Context) *fitness.K3sProblem { return nil }

func (*stoppedUnits) FindPendingReset(context.Context) *fitness.K3sProblem { return nil }

func (u *stoppedUnits) FindStoppedK3s(context.Context) *fitness.K3sProblem { return u.stopped }

// At each boot the agent starts before K3s.
func TestK3sIsOffOnlyIfThatLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		units := &stoppedUnits{}
		w := &offWatcher{units: units}
		off := &fitness.K3sProblem{Code: distro.K3sOff}
		for i, look := range []struct {
			stopped *fitness.K3sProblem
			want    int
		}{{off, 0}, {nil, 0}, {off, 0}, {off, 1}, {off, 1}, {nil, 0}} {
			units.stopped = look.stopped
			if got, err := w.Problems(t.Context()); len(got) != look.want || err != nil {
				t.Errorf("look %d: %v, %v", i, got, err)
			}
			time.Sleep(offTime)
		}
	})
}
