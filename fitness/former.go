package fitness

import "time"

// FormerLimit is a limit that the owner has changed. A change must move no vote at once, so a host has to miss the
// new limit for a whole window after it.
type FormerLimit struct {
	Limit Limit
	// Until is when the limit was changed, by the clock of the samples.
	Until time.Time
}

// shortenHold cuts the time for which a reading has held to the time since a change of its limit. A band that the
// former limit gave too loses nothing.
func shortenHold(r Reading, s Series, c Context) Reading {
	for _, former := range c.Former {
		held := max(0, int(c.Now.Sub(former.Until)/max(c.Period, 1)))
		if held >= r.Held {
			continue
		}

		since, before := former.Until.UTC(), c
		before.Limit = former.Limit
		if old := readByLimit(s, before); old.Band == r.Band && old.Held > held {
			held, since = old.Held, old.Since
		}
		if held < r.Held {
			r.Held, r.Since = held, since
		}
	}
	return r
}

// missedLimits reports whether a recorded window counts as over the limit. One that began before a change of the
// limit must have missed the former limit too.
func missedLimits(spec *Spec, figure Figure, began time.Time, c Context) bool {
	for _, former := range c.Former {
		if began.Before(former.Until) && spec.bandOf(figure, former.Limit) != Over {
			return false
		}
	}
	return spec.bandOf(figure, c.Limit) == Over
}
