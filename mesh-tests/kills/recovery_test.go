package kills

import (
	"context"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// restoreWithKills switches the host off, and restores its fleet there.
func (h *testHost) restoreWithKills(from string) {
	old, oldCA := h.checkMarker(), h.trustedCAs()[0]
	h.switchOff()
	var done recovery.Restored
	must(h.t, h.killInTurn(func(ctx context.Context) (err error) {
		a := &recovery.Restore{RestoreOptions: recovery.RestoreOptions{Options: h.installOptions(), From: from}}
		defer a.Close()
		done, err = confirmAndApply(ctx, nil, a)
		return err
	}))
	if h.checkMarker() == old || slices.ContainsFunc(h.trustedCAs(), oldCA.Equal) || len(done.Result.Next) == 0 {
		h.t.Errorf("the cluster or the CA is the old one, or no host can join:\n%s", done.Summary)
	}
	if durable.Exists(unfinished.RestoreDir(h.loadSettings())) {
		h.t.Error("the copy of the data is left")
	}
}

func TestRestoreAndRejoin(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	hosts := newFleet(t, 1, 1)
	h, old := hosts[0], hosts[1]
	old.switchOff()
	h.restoreWithKills(founding.Own)
	saved, err := snapshots.Copy(t.Context(), h.loadSettings().Member.DataDir, h.name, t.TempDir())
	must(t, err)
	h.restoreWithKills(saved.Path)

	a := &recovery.Rejoin{Options: old.installOptions(), Authority: h.address, Code: h.invite()}
	a.Address = old.address
	must(t, old.killInTurn(func(ctx context.Context) error {
		_, err := confirmAndApply(ctx, nil, a)
		return err
	}))
	old.checkMarker()
}

func TestRestoreWithK3s(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	h.restoreWithKills(founding.Own)
	h.checkK3sUses(move.Embedded)
}

// replaceWithKills waits until the guards allow it, and replaces a host that is off.
func (h *testHost) replaceWithKills(dead *testHost) (r view.HostReplaced) {
	a := &recovery.ReplaceHost{Actor: action.Actor{By: "anna"}, Host: dead.name}
	h.awaitFleet(dead.name+" can be replaced", func(ctx context.Context, f *fleet.Client) error {
		_, err := action.Plan(ctx, f, a, f.State)
		return err
	})
	must(h.t, h.killInTurn(applyOn(h, a, &r)))
	if _, listed := h.loadList().Roster().ByName(dead.name); listed {
		h.t.Errorf("%s is still on the host list", dead.name)
	}
	h.checkMarker()
	return r
}

func TestReplaceVoterWithTheCA(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	hosts := newFleet(t, 3, 0)
	h1, h2 := hosts[0], hosts[1]
	polltest.Until(t, patience, "h2 has a copy of the CA", func() bool { return slices.Contains(h2.loadList().Holders(), "h2") })
	h1.switchOff()
	if r := h2.replaceWithKills(h1); r.Voters != 2 || r.Next == "" || h2.loadList().Signer().Name != "h2" {
		t.Errorf("%+v; want two voters, a line for a new host, and the CA on h2", r)
	}
}

func TestReplaceStandby(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h1, h2 := newFleet(t, 1, 0)[0], newHost(t, 2)
	h1.withdrawCopies() // a host with a copy cannot be revoked, and a new CA would need three voters
	h2.joinFleet(h1)
	h2.switchOff()
	run := applyOn(h1, &recovery.ReplaceHost{Host: "h2"}, new(view.HostReplaced))
	proceduretest.KillAt(t, "before list", run)

	must(t, h2.runJob(host.JobStart, machine.AgentUnit), hostcheck.WaitForAgent(t.Context(), nil, h2.config))
	err := run(t.Context())
	unfinished.JournalAt(h1.config).RemoveObsolete(err)
	if status := unfinished.DescribeInterrupted(h1.config); err == nil || !strings.Contains(err.Error(), "h2 answers") || len(status) > 0 {
		t.Fatalf("after h2 came back: %v; status says %v", err, status)
	}

	h2.switchOff()
	if r := h1.replaceWithKills(h2); !r.ShutOut {
		t.Errorf("h2 is not shut out: %+v", r)
	}
}
