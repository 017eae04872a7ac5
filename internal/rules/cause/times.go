package cause

import (
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/text"
)

// Millis is a time in milliseconds.
type Millis int64

// MillisOf rounds a duration down.
func MillisOf(d time.Duration) Millis { return Millis(d.Milliseconds()) }

// Duration converts the time.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// String rounds down, so that "over" and "at least" stay true.
func (m Millis) String() string {
	switch {
	case m >= 10_000:
		return text.Period(float64(m / 1000))
	case m >= 1000:
		m -= m % 100
	}
	return strings.Replace(text.Elapsed(float64(m)/1000), ".0 ", " ", 1)
}

// Times counts how often each time was measured.
type Times map[Millis]int

// Add counts a time n times.
func (t *Times) Add(d time.Duration, n int) {
	if n <= 0 {
		return
	}
	if *t == nil {
		*t = Times{}
	}
	(*t)[MillisOf(max(d, 0))] += n
}

func (t Times) count() int { return t.countFrom(0) }

func (t Times) countFrom(least Millis) (count int) {
	for took, n := range t {
		if took >= least {
			count += n
		}
	}
	return count
}

func (t Times) sumFrom(least Millis) (sum Millis) {
	for took, n := range t {
		if took >= least {
			sum += took * Millis(n)
		}
	}
	return sum
}

// percentile uses the nearest rank. It is 0 without samples.
func (t Times) percentile(percent int) Millis {
	rank := (t.count()*percent + 99) / 100
	for _, took := range slices.Sorted(maps.Keys(t)) {
		rank -= t[took]
		if rank <= 0 {
			return took
		}
	}
	return 0
}

func (t Times) median() Millis  { return t.percentile(50) }
func (t Times) longest() Millis { return t.percentile(100) }
