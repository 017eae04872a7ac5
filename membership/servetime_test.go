package membership

import (
	"testing"
	"time"

	"suffrage/fitness"
)

func TestServeTimeGrowsWithTheRoundTrip(t *testing.T) {
	for _, tt := range []struct {
		name        string
		worst       *fitness.Figure
		stall, want time.Duration
	}{
		{"not measured", nil, 5 * time.Minute, 5 * time.Minute},
		{"a LAN", new(fitness.Figure(0.001)), 5 * time.Minute, 5 * time.Minute},
		{"a LAN and a short stall time", new(fitness.Figure(0.001)), time.Minute, 2 * time.Minute},
		{"laptops and a short stall time", new(fitness.Figure(0.375)), time.Minute, 285 * time.Second},
		{"very slow links", new(fitness.Figure(0.625)), 5 * time.Minute, 435 * time.Second},
		{"lost pings", new(fitness.Inf), 5 * time.Minute, 11 * time.Minute},
	} {
		m := stateMachine{inputs: &Inputs{Policy: Policy{StallTime: fitness.Duration(tt.stall)}}, op: &Operation{WorstBefore: tt.worst}}
		if got := m.serveTimeout(); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
