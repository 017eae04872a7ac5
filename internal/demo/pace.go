package demo

import (
	"math"
	"syscall"
	"time"
)

// DefaultPeriod lets the demo end within 90 seconds, and take about half a core.
const DefaultPeriod = 150 * time.Millisecond

const (
	// measureTime covers several periods of a CPU quota.
	measureTime = 400 * time.Millisecond
	// enoughCores is the share of a core from which the demo runs at full speed.
	enoughCores = 0.75
	// paceCores is what a slowed demo reckons with for full speed. It has room to spare, because a CPU quota stops
	// all hosts for most of 100 ms after a burst, and their probes measure that.
	paceCores   = 0.75
	maxSlowdown = 3
	// slowTiming multiplies etcd's timing in a slowed demo. The limits for round trips follow it, so a wait for the
	// processor makes no host unfit.
	slowTiming = 3
)

// FitToMachine lengthens the period if this machine cannot spare a core. The probes stay real, and the windows
// take longer to fill.
func (o *Options) FitToMachine() {
	o.share = measureCore()
	o.slowdown = slowdownFor(o.share)
	o.Period = o.stretch(o.Period)
}

// Timing returns what a timeout of etcd, or a delay that has to exceed a limit, is on this machine.
func (o Options) Timing(usual time.Duration) time.Duration {
	if o.slowdown > 1 {
		return slowTiming * usual
	}
	return usual
}

// stretch lengthens a pause as much as FitToMachine has lengthened the period.
func (o Options) stretch(pause time.Duration) time.Duration {
	return pause * time.Duration(max(o.slowdown, 1))
}

// slowdownFor returns how many times as long the demo takes with this share of a core.
func slowdownFor(share float64) int {
	if share >= enoughCores {
		return 1
	}
	return int(min(math.Ceil(paceCores/share), maxSlowdown))
}

// measureCore returns the share of a core that a busy loop gets. That shows a quota and other work alike.
func measureCore() float64 {
	began, before := time.Now(), processorTime()
	for {
		if used, passed := processorTime()-before, time.Since(began); passed >= measureTime {
			return used.Seconds() / passed.Seconds()
		}
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only with wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
