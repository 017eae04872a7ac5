package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

func TestOnlyASwapForRoundTripsIsCalledFutile(t *testing.T) {
	for signal, want := range map[fitness.Signal]bool{fitness.RTT: true, fitness.Memory: false} {
		r := NewOperationRecord(membership.Operation{Out: "h3", In: "h4", Figures: []membership.Datum{{Name: string(signal)}}}, time.Time{})
		r.WorstLowered = new(false)
		var out strings.Builder
		r.Print(&out)
		if strings.Contains(out.String(), "futile") != want || !strings.Contains(out.String(), "did not improve") {
			t.Errorf("a swap because of %s:\n%s", signal, &out)
		}
	}
}
