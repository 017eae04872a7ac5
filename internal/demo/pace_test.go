package demo

import (
	"testing"
	"time"
)

func TestSlowdownFollowsTheShareOfACore(t *testing.T) {
	for share, want := range map[float64]int{1: 1, 0.9: 1, 0.5: 2, 0.33: 3, 0.01: 3, 0: 3} {
		if got := slowdownFor(share); got != want {
			t.Errorf("with %v of a core it takes %d times as long, want %d", share, got, want)
		}
	}
}

func TestSlowedDemoHasValidSettings(t *testing.T) {
	f := &Fleet{Hosts: hosts(1, "/fleet")}
	for slowdown := 2; slowdown <= maxSlowdown; slowdown++ {
		o := Options{slowdown: slowdown, StallTime: DefaultStallTime}
		o.Period = o.stretch(DefaultPeriod)
		if s, err := HostSettings(f, f.Hosts[0], o); err != nil || s.Controller.Limits.ElectionTimeout.Std() != 3*time.Second {
			t.Errorf("%d times as long: the limits are for %v, want 3s: %v", slowdown, s.Controller.Limits.ElectionTimeout, err)
		}
	}
}
