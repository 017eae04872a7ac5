package fitness

import "slices"

// Write is how long a write takes if leader leads the voters and the given number of other
// voters is lost. It is Inf if too few are left for a quorum.
//
// A write first goes to the leader. Clients are assumed to be at all voters alike, so the
// median of the voters' round trips to the leader counts. Then the leader writes to its own
// disk and sends the entry to the others at the same time. It waits for as many of them as the
// quorum needs. Each takes a round trip and an fsync.
//
// fsync and trip say how long each part takes. For an unknown part the caller chooses: 0 makes
// the result a lower bound, Inf an upper bound.
func Write(voters []string, leader string, lost int, fsync func(voter string) Figure, trip func(a, b string) Figure) Figure {
	commit, roundTrips := commitAndRoundTrips(voters, leader, lost, fsync, trip)
	median := roundTrips[(len(roundTrips)-1)/2]
	return commit + median
}

// MeanWrite is Write with the mean of the voters' round trips to the leader instead of their median. So
// it also counts the clients of a single distant voter.
func MeanWrite(voters []string, leader string, lost int, fsync func(voter string) Figure, trip func(a, b string) Figure) Figure {
	took, roundTrips := commitAndRoundTrips(voters, leader, lost, fsync, trip)
	for _, roundTrip := range roundTrips {
		took += roundTrip / Figure(len(roundTrips))
	}
	return took
}

// commitAndRoundTrips returns the two parts of a write's time. The first is how long the leader waits until
// a quorum has the entry on disk, if the fastest lost followers are gone. The second are the round trips
// from each voter to the leader, sorted. The leader's own is 0.
func commitAndRoundTrips(
	voters []string, leader string, lost int, fsync func(string) Figure, trip func(a, b string) Figure,
) (commit Figure, roundTrips []Figure) {
	acks := make([]Figure, 0, MaxVoters) // when each follower has confirmed the entry
	roundTrips = make([]Figure, 1, len(voters)+1)
	for _, v := range voters {
		if v != leader {
			roundTrip := trip(leader, v)
			acks = append(acks, roundTrip+fsync(v))
			roundTrips = append(roundTrips, roundTrip)
		}
	}
	slices.Sort(acks)
	slices.Sort(roundTrips)
	needed := len(voters) / 2 // followers that the quorum needs
	switch {
	case needed+lost > len(acks):
		return Inf, roundTrips
	case needed == 0:
		return fsync(leader), roundTrips
	default:
		return max(fsync(leader), acks[needed+lost-1]), roundTrips
	}
}
