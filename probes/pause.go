package probes

import (
	"time"

	"golang.org/x/sys/unix"
)

// A paused virtual machine cannot see its pause, because all its clocks stand still. Its peers' clocks go on. So a ping
// asks the peer for its awake time: how long its process has run, without the time in which its host slept or was
// paused. Nobody can set that clock, and it never runs ahead of real time, not even across a restart.

// asksForAwakeTime is the T2 of a ping that wants the peer's awake time in the answer's T1. Older agents ignore it, and
// return T1 as it was.
const asksForAwakeTime = 1

var processStart = time.Now()

// awakeTime is in nanoseconds.
func awakeTime() int64 { return int64(time.Since(processStart)) }

// sleepTime returns how long this host has slept since its boot. Go's clock leaves that time out.
func sleepTime() time.Duration {
	var awake, sinceBoot unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &sinceBoot) != nil {
		return 0
	}
	return time.Duration(sinceBoot.Nano() - awake.Nano())
}

// pauseMeter compares this host's clock with a peer's awake time, from one answer to the next.
type pauseMeter struct {
	// last is the newest ping whose answer had an awake time. peerAwake is that time.
	last      ping
	peerAwake int64
}

// measure returns for how long the peer was awake while this host's clocks stood still, since the previous answer.
// slept is this host's sleepTime now.
func (m *pauseMeter) measure(w ping, a answer, slept time.Duration) time.Duration {
	previous := *m
	isEcho := a.frame.T1 == w.at.UnixNano()
	if isEcho || a.frame.T1 < 0 {
		return 0
	}

	m.last, m.peerAwake = w, a.frame.T1
	if previous.last.at.IsZero() {
		return 0
	}

	// The peer made both answers between the sending of the previous ping and the arrival of this answer.
	here := a.at.Sub(previous.last.at) + max(0, slept-previous.last.slept)
	there := time.Duration(m.peerAwake - previous.peerAwake)

	// NTP may run each clock a tenth too fast or too slowly. During a long partition that adds up.
	if there <= here+here/4 {
		return 0
	}
	return there - here
}
