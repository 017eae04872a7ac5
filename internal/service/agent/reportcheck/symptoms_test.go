package reportcheck

import (
	"testing"

	"suffrage/fitness"
)

func TestImpossibleSymptomsAreDropped(t *testing.T) {
	for s, isKept := range map[*fitness.Symptoms]bool{
		{Paused: 0.5, Load: fitness.Load{SwapIns: 3000}}:                          true,
		{Load: fitness.Load{MajorFaults: 400, OOMKills: 1, MemoryLimit: 4 << 30}}: true,
		{Load: fitness.Load{MemoryLimit: -1}}:                                     false,
		{Load: fitness.Load{LimitKills: -1}}:                                      false,
		{Paused: 7}:                                                               false,
		{Hung: -1}:                                                                false,
		{Losses: make([]fitness.PacketLoss, 1000)}:                                false,
		{Losses: []fitness.PacketLoss{{Peer: "\x1b[2J"}}}:                         false,
	} {
		r := fitness.Report{Version: fitness.ReportVersion, Host: "h1", Instance: "a", Period: fitness.Duration(MinPeriod), Now: 1}
		r.Facts.Symptoms = s
		if err := Validate(&r, "h1", nil, 0); err != nil || (r.Facts.Symptoms != nil) != isKept {
			t.Errorf("%.80v: kept: %t, error: %v", s, r.Facts.Symptoms != nil, err)
		}
	}
}
