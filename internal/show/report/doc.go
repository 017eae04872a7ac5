// Package report answers whether mode active is worth it: what Suffrage would have moved, what writes would have
// gained, what it refused, and how the hosts did against their limits. It reads the timelines that controllers
// keep (timeline.Moment), from files (load.go) or from all hosts (collect.go).
//
// A Period keeps sums and never the moments themselves, so a year takes the memory of a day. The bounds are at
// their constants.
//
// Words:
//
//	Moment    one line of a timeline: what a round saw and decided
//	Period    the time that is reported on; a Report is its result
//	Trial     the part of a period since the voters last changed; the Answer rests on it
//	Gap       a silence longer than the moment before it announced. Nothing is
//	          known of it, so it counts neither as good nor as bad
//	Span      how often and how long something held
//	Column    one of the equal parts of a period that charts are made of
//
// What a moment says holds up to the next one, because a change is recorded within seconds. The known and the
// unknown time add up to the period.
package report
