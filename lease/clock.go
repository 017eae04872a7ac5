package lease

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Instant is what three clocks show at one moment. Only the difference between two Instants
// means something.
type Instant struct {
	// Mono stands still while the machine is suspended (CLOCK_MONOTONIC), and so do Go's
	// timers. Boot goes on (CLOCK_BOOTTIME).
	Mono, Boot time.Duration
	// Wall is the time of day, which people can set.
	Wall time.Time
}

// Clock reads the clocks. Tests have their own.
type Clock func() Instant

// SystemClock reads the clocks of this machine.
func SystemClock() Instant {
	return Instant{Mono: readClock(unix.CLOCK_MONOTONIC), Boot: readClock(unix.CLOCK_BOOTTIME), Wall: time.Now().Round(0)}
}

func readClock(id int32) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(id, &t); err != nil {
		panic(fmt.Sprintf("lease: read clock %d: %v", id, err)) // Linux has had both since 2.6.39
	}
	return time.Duration(t.Nano())
}

// maxClockJump is how much the clocks may disagree on the time that passed. Only a suspend or a
// clock that was set makes them disagree; slewing moves the wall clock and the monotonic clock
// together. The value is above a leap second, and above the time that a process may stand still
// between two reads. A shorter suspend is part of the age anyway.
const maxClockJump = 2 * time.Second

// longestSince returns the time since earlier by the clock that shows the most, and how much the clocks
// disagree. The holder uses it, because it must not stop too late.
func (i Instant) longestSince(earlier Instant) (age, jump time.Duration) {
	mono, boot, wall := i.Mono-earlier.Mono, i.Boot-earlier.Boot, i.Wall.Sub(earlier.Wall)
	return max(mono, boot), max((boot - mono).Abs(), (wall - boot).Abs())
}

// shortestSince returns the time since earlier by the clock that shows the least. A contender uses it,
// because it must not take the Lease too early.
func (i Instant) shortestSince(earlier Instant) time.Duration {
	return min(i.Mono-earlier.Mono, i.Boot-earlier.Boot)
}
