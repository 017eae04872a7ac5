package journal

import "time"

const (
	// clockSlack is how far the two clocks of a host may drift apart between two lines.
	clockSlack = 2 * time.Second
	// clockSetTime is how soon after its boot a host without a battery has got the time.
	clockSetTime = 15 * time.Minute
	// longestSleep is the longest gap that a sleep explains.
	longestSleep = 30 * 24 * time.Hour
)

// bootClock dates the lines of one boot, newest first. The date of the newest one counts. If the host's clock was set before that,
// the earlier lines get their dates from the uptime.
type bootClock struct {
	// at and uptime are those of the previous line, which is the next newer one.
	at     time.Time
	uptime time.Duration
}

func (c *bootClock) date(e entry, now time.Time) time.Time {
	at, uptime := time.UnixMicro(e.Micros), time.Duration(e.Uptime)*time.Microsecond

	latest := now
	if 0 < uptime && uptime <= c.uptime {
		latest = c.at
		expected := c.at.Add(uptime - c.uptime)
		if !isPlausibleGap(expected.Sub(at), uptime) {
			at = expected
		}
	}
	if at.After(latest) {
		at = latest
	}

	c.at, c.uptime = at, uptime
	return at
}

// isPlausibleGap reports whether a line can be so much older than the uptime says. The uptime stands still during a sleep.
func isPlausibleGap(gap, uptime time.Duration) bool {
	mayHaveSlept := uptime >= clockSetTime && gap > 0 && gap <= longestSleep
	return gap.Abs() <= clockSlack || mayHaveSlept
}
