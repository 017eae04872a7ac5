package action

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestRetry(t *testing.T) {
	type operation = membership.Operation
	f, count := newClient(t), 0
	record := func(op operation) string {
		count++
		op.ID = fmt.Sprintf("20260301t000000-%d", count)
		if err := etcd.NewHistory(f.KV, nil).Record(t.Context(), 1, op); err != nil {
			t.Fatal(err)
		}
		return op.ID
	}
	calm := activeState(pagetest.Fleet{}, time.Now())
	undone := operation{Out: "h3", In: "h4", OutMember: calm.Inputs.View.Members[2].ID, ClusterID: calm.Inputs.View.ClusterID,
		Outcome: membership.Undone, TurnedBack: "h4 did not catch up", Ended: time.Now().Add(-time.Hour)}
	const question = "h3 will lose its vote and h4 will get it"
	for _, tt := range []struct {
		name   string
		change func(*operation)
		later  *operation
		model  pagetest.Fleet
		want   string
	}{
		{name: "undone", want: "h4 did not catch up"},
		{name: "stopped", want: "step join was held up by a closed port", change: func(op *operation) {
			op.Outcome, op.TurnedBack, op.Steps = membership.Stopped, "", []membership.StepRecord{{Name: "join", Note: "a closed port"}}
		}},
		{name: "stopped with a reason", want: "by ben: wrong cable; it was being undone: h4 did not catch up", change: func(op *operation) {
			op.Outcome, op.Steps = membership.Stopped, []membership.StepRecord{{Name: "record", Note: "stopped by ben: wrong cable"}}
		}},
		{name: "completed", change: func(op *operation) { op.Outcome = membership.Completed }, want: "needs no retry"},
		{name: "a guard refuses now", model: pagetest.Fleet{Down: "h2"}, want: "would be refused"},
		{name: "a later try", later: &undone, want: "has superseded it"},
		{name: "a later change of members", later: &operation{In: "h5", Outcome: membership.Completed, MembersAfter: []string{"e"}}, want: "has superseded it"},
		{name: "a later failure elsewhere", later: &operation{Out: "h2", In: "h5", Outcome: membership.Undone}, want: question},
		{name: "another cluster", change: func(op *operation) { op.ClusterID = "abc" }, want: "restored or reset"},
		{name: "another member", change: func(op *operation) { op.OutMember = "abc" }, want: "is gone already"},
		{name: "a step of a target", change: func(op *operation) { op.In = "" }, want: "suffrage target 3"},
		{name: "a clean-up", change: func(op *operation) { op.In, op.OutMember, op.Dead = "", "", true }, want: "cleans up h3 by itself"},
		{name: "a dead member that answers again", change: func(op *operation) { op.In, op.Dead = "", true }, want: "(member " + undone.OutMember + ") would be refused"},
		{name: "a regrade without K3s", want: "regrade h3 to etcd-only would be refused", change: func(op *operation) {
			op.In, op.Out, op.OutMember, op.Regrade, op.To = "", "", "", "h3", fitness.EtcdOnly
		}},
	} {
		first := undone
		if tt.change != nil {
			tt.change(&first)
		}
		a := &Retry{Actor: Actor{By: "anna"}, ID: record(first)}
		if tt.later != nil {
			record(*tt.later)
		}
		p, err := Plan(t.Context(), f, a, fixedState(activeState(tt.model, time.Now())))
		if got := strings.Join(strings.Fields(fmt.Sprintln(p.Report, p.Question, err)), " "); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s\nwant %s", tt.name, got, tt.want)
		}
	}

	a := &Retry{Actor: Actor{By: "anna", Reason: "new cable"}, ID: record(undone)}
	p, err := Plan(t.Context(), f, a, fixedState(calm))
	if err == nil {
		_, err = ApplyConfirmed(t.Context(), f, a, fixedState(calm), p.Digest)
	}
	if err != nil {
		t.Fatal(err)
	}
	link := "retry of " + a.ID + ": new cable"
	words, err := etcd.LogEntries(t.Context(), f.KV, 1)
	if err != nil || len(words) != 1 || words[0].What != "swap h3 h4" || words[0].Reason != link {
		t.Errorf("the history has %v, %v", words, err)
	}
	if calm.Inputs.Request, err = etcd.LoadRequest(t.Context(), f.KV); err != nil {
		t.Fatal(err)
	}
	if d := membership.Decide(calm.Inputs); d.Plan == nil || !strings.Contains(d.Plan.Why, link) {
		t.Errorf("the controller decides: %v", d)
	}
}
