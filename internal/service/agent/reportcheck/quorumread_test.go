package reportcheck

import (
	"testing"

	"suffrage/fitness"
)

func TestImpossibleReadsAreDropped(t *testing.T) {
	for reads, isKept := range map[fitness.QuorumReads]bool{
		{Mean: 0.2, Lasting: 0.3}:         true,
		{Mean: -1, Lasting: 0.3}:          false,
		{Mean: 0.2, Lasting: fitness.Inf}: false,
	} {
		r := fitness.Report{Version: fitness.ReportVersion, Host: "h1", Instance: "a", Period: fitness.Duration(MinPeriod), Now: 1}
		r.Facts.QuorumReads = &reads
		if err := Validate(&r, "h1", nil, 0); err != nil || (r.Facts.QuorumReads != nil) != isKept {
			t.Errorf("%+v: kept: %t, error: %v", reads, r.Facts.QuorumReads != nil, err)
		}
	}
}
