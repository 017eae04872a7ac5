package reason

import (
	"testing"

	"suffrage/fitness"
)

func TestEveryConcernHasItsOwnSentence(t *testing.T) {
	seen := map[string]bool{"": true}
	for kind := range concernKinds {
		sentence := Concern{Kind: kind, Signal: fitness.CPUPressure}.String()
		if seen[sentence] {
			t.Errorf("kind %d has no sentence of its own: %q", kind, sentence)
		}
		seen[sentence] = true
	}
}

func TestConcernsTellTheirValues(t *testing.T) {
	for c, want := range map[Concern]string{
		{Kind: SignalOverLimit, Signal: fitness.CPUPressure, Figure: 0.6}: "CPU pressure 60 %",
		{Kind: EtcdPauses, Figure: 0.25}:                                  "its etcd stands still 25 % of the time",
		{Kind: K3sNeedsRepair, Code: "k3s-off"}:                           "its K3s needs a repair (k3s-off)",
	} {
		if got := c.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
