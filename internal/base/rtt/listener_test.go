package rtt

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowestCallerCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer Record(netip.Addr{}, 0)
		const ms = time.Millisecond
		for _, step := range []struct{ after, caller, want time.Duration }{
			{0, 600 * ms, 600 * ms},
			{time.Minute, 1 * ms, 600 * ms},
			{maxAge, 50 * ms, 50 * ms},
			{0, time.Hour, Max},
		} {
			time.Sleep(step.after)
			if recordCaller(step.caller); Slowest() != step.want {
				t.Errorf("after a caller at %v, the slowest round trip is %v, want %v", step.caller, Slowest(), step.want)
			}
		}
	})
}
