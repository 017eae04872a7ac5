package membership

import (
	"strings"
	"testing"
)

func TestOnlyTheOwnerTakesTheLastBalancer(t *testing.T) {
	const slowDisk = "grades; wal_fsync h3 300x30ms"
	for _, tt := range []struct {
		situation, host string
		refused         bool
	}{
		{slowDisk, "h3", true},
		{"grades 1GiB; memory h3 300x500MiB", "h3", true},
		{slowDisk, "h2", false},
		{slowDisk + "; request h3 h4 3s", "h3", false},
	} {
		f := newFleet(3, 1)
		f.mustApply(t, tt.situation)
		f.host(tt.host).Node = &Node{LastBalancer: "kube-system/kube-vip"}
		d := Decide(f.inputs())
		if (d.Plan == nil) != tt.refused || tt.refused && !strings.Contains(d.String(), "or take its vote: suffrage swap h3") {
			t.Errorf("%+v:\n%s", tt, d)
		}
	}
}
