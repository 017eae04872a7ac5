package agent

import (
	"time"

	"golang.org/x/sys/unix"
)

// clock gives microseconds since 1970.
type clock func() int64

// bootClock starts at the time of the wall clock and then follows CLOCK_BOOTTIME. The wall
// clock itself can be set, and then samples would be out of order. Go's monotonic clock stops
// while the machine sleeps, and then a night would not be seen as a gap.
func bootClock() clock {
	start := time.Now()
	base := start.UnixMicro()
	boot, ok := bootTime()
	if !ok {
		return func() int64 { return base + time.Since(start).Microseconds() }
	}
	return func() int64 {
		now, _ := bootTime()
		return base + now - boot
	}
}

// bootTime is the time since the boot, in microseconds.
func bootTime() (int64, bool) {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return 0, false
	}
	return ts.Nano() / 1000, true
}
