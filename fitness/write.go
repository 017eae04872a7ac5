package fitness

import "slices"

// Delays say how long each part of a write takes. For an unknown part the caller chooses: 0 makes
// a result a lower bound, Inf an upper bound.
type Delays struct {
	Fsync func(voter string) Figure
	Trip  func(a, b string) Figure
	// Stall is how long a voter keeps a message waiting because it does not run. It may be nil.
	Stall func(voter string) Figure
}

func (d Delays) stallOf(voter string) Figure {
	if d.Stall == nil {
		return 0
	}
	return d.Stall(voter)
}

// Writes is Delays.Writes for voters that never stall.
func Writes(voters []string, leader string, lost int, fsync func(voter string) Figure, trip func(a, b string) Figure) []Figure {
	return Delays{Fsync: fsync, Trip: trip}.Writes(voters, leader, lost)
}

// Writes returns how long a write takes for the clients of each voter, in the order of the voters, if leader leads
// them and the given number of other voters is lost. All are Inf if too few are left for a quorum.
//
// A write goes from the client's member to the leader. The leader writes to its own disk and sends the entry to the
// others at the same time. It waits for as many of them as the quorum needs. The client's member answers once it has
// stored the entry too. So a slow follower is slow for its own clients, even if the quorum is fast.
//
// A stall counts once for each voter on that way. After it, the voter runs for long enough to finish the write.
func (d Delays) Writes(voters []string, leader string, lost int) []Figure {
	commit, times := d.commitAndDelays(voters, leader, lost)
	for i := range times {
		times[i] += commit
	}
	return times
}

// Write is the median of Writes: what the clients of most voters see.
func (d Delays) Write(voters []string, leader string, lost int) Figure {
	commit, delays := d.commitAndDelays(voters, leader, lost)
	if len(delays) == 0 {
		return commit
	}
	slices.Sort(delays)
	return commit + delays[(len(delays)-1)/2]
}

// MeanWrite is the mean of Writes. So it also counts the clients of a single slow voter.
func (d Delays) MeanWrite(voters []string, leader string, lost int) Figure {
	took, delays := d.commitAndDelays(voters, leader, lost)
	slices.Sort(delays) // so that the order of the voters cannot change the rounding
	for _, delay := range delays {
		took += delay / Figure(len(delays))
	}
	return took
}

// idleFsync is the longest fsync, in seconds, with which a disk is usually idle when the next write comes.
const idleFsync = 0.005

// storeTime returns how long a member needs to store an entry. A slow disk is often still busy with an earlier
// one, so the time above idleFsync counts twice. docs/7-background/performance.md#the-time-of-a-write has the measurements.
func storeTime(fsync Figure) Figure { return fsync + max(0, fsync-idleFsync) }

// commitAndDelays returns the two parts of a write's time. The first is how long the leader waits until a quorum has
// the entry on disk, if the fastest lost followers are gone. The second is how much longer each voter's clients wait.
func (d Delays) commitAndDelays(voters []string, leader string, lost int) (commit Figure, delays []Figure) {
	acks := make([]Figure, 0, MaxVoters) // when each follower has confirmed the entry
	stores := make([]Figure, 0, MaxVoters)
	delays = make([]Figure, len(voters))
	for i, v := range voters {
		stores = append(stores, storeTime(d.Fsync(v)))
		if v != leader {
			delays[i] = d.Trip(leader, v) + d.stallOf(v)
			acks = append(acks, delays[i]+stores[i])
		}
	}
	slices.Sort(acks)
	commit = storeTime(d.Fsync(leader))
	if needed := len(voters) / 2; needed+lost > len(acks) { // followers that the quorum needs
		commit = Inf
	} else if needed > 0 {
		commit = max(commit, acks[needed+lost-1])
	}
	for i, store := range stores {
		if store > commit {
			delays[i] += store - commit
		}
	}
	return commit + d.stallOf(leader), delays
}
