package fitness

import (
	"math/rand/v2"
	"testing"
	"time"
)

const quickRead, readLimit = 2 * time.Millisecond, 0.025

// countExceeding returns after how many of n reads the log has exceeded readLimit.
func countExceeding(n int, took func(i int) time.Duration) (exceeding int) {
	var log ReadLog
	for i := range n {
		if q := log.Add(took(i), false); q != nil && q.Exceed(readLimit) {
			exceeding++
		}
	}
	return exceeding
}

func TestReadsCountAfterAWholeWindow(t *testing.T) {
	const n = 3 * Whole / ReadEvery
	if got, want := countExceeding(n, func(int) time.Duration { return time.Second }), n-Whole/ReadEvery+1; got != want {
		t.Errorf("%d reads exceed the limit, want %d", got, want)
	}
}

func TestOneBurstOfSlowReadsNeverCounts(t *testing.T) {
	for length := 1; length*ReadEvery <= WindowSize; length++ {
		if n := countExceeding(200, func(i int) time.Duration {
			if i >= 50 && i < 50+length {
				return 5 * time.Second
			}
			return quickRead
		}); n > 0 {
			t.Errorf("a burst of %d periods counted %d times", length*ReadEvery, n)
		}
	}
}

func TestReadsThatMeetStalls(t *testing.T) {
	const day = 24 * 3600 / 3 / ReadEvery
	for _, c := range []struct {
		name         string
		stall, every time.Duration
		least, most  int
	}{
		{"an SD card stalls for 1 s in 100", time.Second, 100 * time.Second, 0, 0},
		{"a process stops for 0.4 s in each second", 400 * time.Millisecond, time.Second, day * 9 / 10, day},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		n := countExceeding(day, func(int) time.Duration {
			return quickRead + max(0, c.stall-time.Duration(random.Int64N(int64(c.every))))
		})
		if n < c.least || n > c.most {
			t.Errorf("%s: %d of %d reads exceed the limit, want %d to %d", c.name, n, day, c.least, c.most)
		}
	}
}

func TestANewLeaderHasNotLed(t *testing.T) {
	var log ReadLog
	for i := range 100 {
		leads := i != 50
		if q := log.Add(quickRead, leads); q != nil && q.HasLed != (i < 50 || i >= 50+WindowSize/ReadEvery) {
			t.Errorf("read %d: HasLed is %v", i, q.HasLed)
		}
	}
}
