package fleet_test

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
)

func TestPlanNamesAgentsThatTakeNoOrders(t *testing.T) {
	for unarmed, want := range map[string]string{
		"h3": "mode active would not carry out this plan. Suffrage's agent on h3 controls no etcd server",
		"h1": "", // another voter saves the snapshot
	} {
		l := pagetest.States["slow-host"].Look(time.Now())
		l.Inputs.Policy.Mode = membership.DryRun
		for i := range l.Inputs.View.Hosts {
			h := &l.Inputs.View.Hosts[i]
			if h.Facts.Server = (&fitness.ServerFacts{Running: l.Inputs.View.Role(h.Name) != "standby"}); h.Name == unarmed {
				h.Facts.Server = nil
			}
		}
		if l.Decision = membership.Decide(l.Inputs); l.Decision.Plan == nil {
			t.Fatalf("dry-run has no plan:\n%s", l.Decision)
		}
		if got := strings.Join(l.PlanWarnings(), "\n"); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("without orders on %s: %q, want %q", unarmed, got, want)
		}
	}
}
