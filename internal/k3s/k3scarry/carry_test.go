package k3scarry

import (
	"testing"

	"suffrage/fitness"
)

func TestMalformedKeyInRecordedInputsBlocksNothing(t *testing.T) {
	older := Source{Host: "h1", Settings: &fitness.K3sCarry{Digests: map[string]string{invalidKey: NotCarried}}}
	if p := NewPlan(&fitness.K3sCarry{}, []Source{older}); len(p.Manual) > 0 {
		t.Errorf("the owner has to set %q", p.Manual)
	}
}

// A host that lost its vote may have an old key for its digests.
func TestDigestsOfOtherKindsAreNotCompared(t *testing.T) {
	servers := []Source{{Host: "h1", Settings: &fitness.K3sCarry{Digests: map[string]string{"agent-token": "new:a"}}}}
	for digest, blocked := range map[string]bool{"new:a": false, "new:b": true, "old:b": false, AnyValue: false} {
		own := &fitness.K3sCarry{Digests: map[string]string{"agent-token": digest}, Fixed: []string{"agent-token"}}
		if plan := NewPlan(own, servers); (len(plan.Blocked) > 0) != blocked {
			t.Errorf("%s: %+v", digest, plan)
		}
	}
}
