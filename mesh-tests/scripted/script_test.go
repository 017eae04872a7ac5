package scripted

import (
	"testing"

	"suffrage/fitness"
)

// Otherwise the load of the machine that runs a lab would choose its hosts.
func TestEverySignalThatRanksIsScripted(t *testing.T) {
	for _, s := range fitness.Signals() {
		if _, isScripted := (Script{}).Value(s.Signal, "h1", "h2"); s.Ranks && !isScripted {
			t.Errorf("labs would measure %s: give it a value in Host and Value", s.Signal)
		}
	}
}
