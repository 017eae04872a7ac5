package membership

import "suffrage/fitness"

// A time is clearly better if it is half as long and 3 ms shorter. The p99 of identical disks differ
// by less than the factor, and hosts on one switch by less than the 3 ms.
const (
	clearFactor = 2
	clearGain   = fitness.Figure(0.003)
)

func isMuchFaster(x, than fitness.Figure) bool { return clearFactor*x <= than && than-x >= clearGain }

// noise is the largest difference of two times, in seconds, that counts as none.
const noise = 0.001

// isSlower reports whether a time is longer than another by more than noise, and by 5 %.
func isSlower(x, than fitness.Figure) bool { return x > 1.05*than && x > than+noise }

// A new leader has to make writes clearly faster: by this factor, and by this much. A move can
// fail the writes under way, some of them after seconds, so it has to be worth that for hours.
// With a smaller difference, voters count as equal.
const (
	leadFactor = 2
	leadGain   = fitness.Figure(0.010) // seconds
)

// ClearlyFaster reports whether a leader move is worth it. now is the time of a write with the present leader,
// and then is that with the new one.
func ClearlyFaster(now, then fitness.Figure) bool {
	return now >= leadFactor*then && now-then >= leadGain
}
