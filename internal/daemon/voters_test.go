package daemon

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestComparisonsSlowDownButNeverStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pacer comparePacer
		var due []int
		for second := range 1000 {
			if pacer.isDue() {
				due = append(due, second)
			}
			time.Sleep(time.Second)
		}

		if want := []int{0, 10, 30, 70, 150, 310, 610, 910}; !slices.Equal(due, want) {
			t.Errorf("compared at the seconds %v, want %v", due, want)
		}
	})
}
