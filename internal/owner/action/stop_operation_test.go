package action

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/lease/leasetest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestStopNeedsAPermissionInDryRun(t *testing.T) {
	ctx, f, state := t.Context(), newClient(t), activeState(pagetest.Fleet{Open: true}, time.Now())
	in := state.Inputs
	in.Policy.Mode = membership.DryRun
	if err := leasetest.Hold(ctx, f.Lease, "h1", 1, in.Open); err != nil {
		t.Fatal(err)
	}

	stop := func(permitted bool) (notes string, d membership.Decision) {
		p, commit, err := StopOperation{Actor: Actor{By: "anna"}, ID: in.Open.ID, Permitted: permitted}.Prepare(ctx, f, fixedState(state))
		if err != nil || !strings.Contains(p.Report, "suffrage operations undo") {
			t.Fatalf("%q, %v", p.Report, err)
		}
		result, err := commit()
		if err != nil {
			t.Fatal(err)
		}

		stored, err := etcd.LoadPolicy(ctx, f.KV)
		if err != nil {
			t.Fatal(err)
		}
		stored.Fill(&in.Policy)
		return result.Notes, membership.Decide(in)
	}

	if notes, d := stop(false); d.MayAct() || !strings.Contains(notes, "suffrage operations stop "+in.Open.ID+" --any-mode") {
		t.Errorf("without the permission it says %q, and the controller decides: %s", notes, d)
	}

	notes, d := stop(true)
	if !d.MayAct() || d.Step == nil || d.Step.Outcome != membership.Stopped || d.Operation.TurnedBack != "" || notes != "" {
		t.Errorf("with the permission it says %q, and the controller decides: %s", notes, d)
	}
	if words, err := etcd.LogEntries(ctx, f.KV, 10); err != nil || len(words) != 2 || words[0].What != "operations stop "+in.Open.ID {
		t.Errorf("the history is not two stops: %v, %v", words, err)
	}
}
