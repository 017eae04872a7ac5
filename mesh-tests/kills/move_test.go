package kills

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/mover"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership/host"
)

// moveRun returns a run of adopt or release. Before the decision a reboot must never start K3s, and the run checks that.
func (h *testHost) moveRun(d move.Direction, undo bool, result *dbview.MoveResult) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		if s := h.moveState(); s.Open() && s.Decision == "" && s.Done >= 2 && !isFencedByMove(k3sUnit) {
			h.t.Errorf("K3s could start after %v", s.Steps)
		}
		a := &mover.Move{Options: mover.Options{Config: h.config, Progress: h.logProgress, Direction: d, Undo: undo}}
		defer a.Close()
		*result, err = confirmAndApply(ctx, nil, a)
		return err
	}
}

func (h *testHost) moveState() (s move.State) {
	must(h.t, machine.ReadJSON(unfinished.MoveFile(h.loadSettings()), &s))
	return s
}

// checkK3sUses fails unless K3s and Suffrage's services run on this datastore, and no fence is left.
func (h *testHost) checkK3sUses(store move.Store) {
	h.t.Helper()
	want := []string{k3sUnit, machine.AgentUnit, machine.AuthorityUnit, machine.ControllerUnit}
	if store == move.Endpoint {
		want = append(want, localk3s.EndpointSocket, memberUnit)
	}
	running, _ := h.ActiveServices(h.t.Context())
	fences, _ := filepath.Glob("/etc/systemd/system/*/suffrage-move.*")
	if h.k3s.store != store || !slices.Equal(running, want) || len(fences) > 0 {
		h.t.Fatalf("K3s uses %s, want %s; running: %v; fences: %v", h.k3s.store, store, running, fences)
	}
}

// checkElectionTimeout fails unless etcd starts with this timeout, and a new host would get it too.
func (h *testHost) checkElectionTimeout(want time.Duration) {
	h.t.Helper()
	if got := h.loadSettings().Member.ElectionTimeout.Std(); got != want {
		h.t.Errorf("the election timeout is %s, want %s", got, want)
	}
	h.awaitFleet("the election timeout is shared", func(ctx context.Context, f *fleet.Client) error {
		shared, err := f.SharedSettings(ctx)
		if err == nil && shared.Values[settings.KeyElection] != want.String() {
			err = fmt.Errorf("the shared settings are %v", shared.Values)
		}
		return err
	})
}

var moves = []struct {
	direction move.Direction
	from, to  move.Store
}{{move.Adopt, move.Embedded, move.Endpoint}, {move.Release, move.Endpoint, move.Embedded}}

// TestAdoptAndRelease undoes each move at the last moment, and then completes it.
func TestAdoptAndRelease(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	for _, m := range moves {
		var r dbview.MoveResult
		old := h.checkMarker()
		proceduretest.KillAt(t, "before decide", h.moveRun(m.direction, false, &r))
		must(t, h.killInTurn(h.moveRun(m.direction, true, &r)))
		h.checkK3sUses(m.from)
		if !r.Undone || h.checkMarker() != old {
			t.Fatalf("%s was not undone: %+v", m.direction, r)
		}
		must(t, h.killInTurn(h.moveRun(m.direction, false, &r)))
		h.checkK3sUses(m.to)
		if r.Undone || len(r.Kept) != 1 || h.checkMarker() == old {
			t.Fatalf("%s ends with %+v", m.direction, r)
		}
		h.checkElectionTimeout(5 * time.Second)
	}
}

func TestAdoptAfterAKilledUndo(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	var r dbview.MoveResult
	proceduretest.KillAt(t, "before fence", h.moveRun(move.Adopt, false, &r))
	proceduretest.KillAt(t, "after decide", h.moveRun(move.Adopt, true, &r))
	proceduretest.KillAt(t, "after close", h.moveRun(move.Adopt, false, &r))
	if status := fmt.Sprint(unfinished.DescribeInterrupted(h.config)); !strings.Contains(status, "adopt --undo") {
		t.Errorf("status says %s", status)
	}
	must(t, h.moveRun(move.Adopt, false, &r)(t.Context()))
	h.checkK3sUses(move.Endpoint)
}

// Older versions have no journal, and the oldest only count the steps.
func TestMoveOfAnOlderVersionContinues(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	for _, m := range moves {
		var r dbview.MoveResult
		proceduretest.KillAt(t, "before make-datastore", h.moveRun(m.direction, false, &r))
		s, state := h.loadSettings(), h.moveState()
		if m.direction == move.Adopt {
			state.Steps = nil
		}
		must(t, machine.WriteJSON(unfinished.MoveFile(s), state), os.RemoveAll(string(unfinished.Journal(s))))
		if status := fmt.Sprint(unfinished.DescribeInterrupted(h.config)); !strings.Contains(status, "cluster "+string(m.direction)) {
			t.Errorf("status says %s", status)
		}
		must(t, h.moveRun(m.direction, false, &r)(t.Context()))
		h.checkK3sUses(m.to)
		h.checkMarker()
	}
}

func TestDryRunOfAMoveStopsNothing(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	h.beforeJob = func(job host.Job, unit string) { t.Errorf("the dry run does: %s %s", job, unit) }
	a := &mover.Move{Options: mover.Options{Config: h.config, Direction: move.Adopt, DryRun: true}}
	p, err := action.Plan(t.Context(), nil, a, nil)
	must(t, err, a.Close())
	if !slices.Contains(p.Steps.Lines, "start K3s on the new datastore") || durable.Exists(unfinished.MoveDir(h.loadSettings())) {
		t.Errorf("it lists %q, or has left files", p.Steps.Lines)
	}
}
