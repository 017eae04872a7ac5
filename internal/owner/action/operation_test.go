package action

import (
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
)

// The controller ends a swap's request that meets a refusal. A number of voters stays. The words have to say the same.
func TestRefusalSaysWhetherTheRequestWaits(t *testing.T) {
	now := time.Now()
	f, state := newClient(t), activeState(pagetest.Fleet{}, now)
	state.Inputs.View.Hosts[1].Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: now.UnixMicro(), Running: true}

	swap := &Operation{Request: membership.Request{Out: "h3", In: "h4", By: "anna"}}
	_, err := Plan(t.Context(), f, swap, fixedState(state))
	refused, is := errors.AsType[*RefusedError](err)
	if !is || refused.Decision.Refusals[0].Code != membership.SnapshotDue {
		t.Fatalf("the swap: %v", err)
	}

	saysWaits := strings.Contains(refused.Decision.String(), "plan waits")
	if !swap.Request.Over(refused.Decision) || saysWaits || !strings.Contains(err.Error(), "Run the same command again") {
		t.Errorf("the swap: %v\n%s", err, refused.Decision)
	}

	in := state.Inputs
	in.Policy.Target, in.Request = 5, &membership.Request{Target: 5, By: "anna", At: now}
	if d := membership.Decide(in); in.Request.Over(d) || !strings.Contains(d.String(), "this plan waits: grow") {
		t.Errorf("five voters: %s", d)
	}
}
