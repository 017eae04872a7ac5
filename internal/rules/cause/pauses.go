package cause

import "slices"

const (
	// notablePause is more than a process waits on a host that is only busy.
	notablePause Millis = 30
	// longestWait is how long a very busy host can keep a process waiting.
	longestWait Millis = 5000
)

// withoutFalsePauses returns the voters without the pauses that are no fault of their process.
func (e Evidence) withoutFalsePauses() []Voter {
	voters := slices.Clone(e.Voters)
	for i, v := range voters {
		// An answer can be lost after its acknowledgement.
		if e.isBehindHeavyLoss(v) && v.Pauses.longest() < 5*HangTime {
			voters[i].Pauses = nil
		}

		// An agent watches all day, so it sees such a wait on every busy host.
		if v.waitsItsTurn() && v.Summary.Paused < OftenPaused {
			summary := *v.Summary
			summary.Paused = 0
			voters[i].Pauses, voters[i].Summary = nil, &summary
		}
	}
	return voters
}

// waitsItsTurn reports whether a busy host explains even the longest pause that an agent has seen.
func (v Voter) waitsItsTurn() bool {
	if v.Summary == nil || v.Load == nil {
		return false
	}

	isBusy := max(v.Load.CPU, v.Load.Busy) >= busyShare
	return isBusy && !v.Silent && v.Pauses.longest() < longestWait
}

// hangs reports whether etcd stood still for long. A starved process can do that too, but it also has many shorter pauses, or
// is slow with all the answers that it gives.
func (v Voter) hangs() bool {
	longest := v.Pauses.longest()
	if longest < HangTime || v.waitsItsTurn() {
		return false
	}

	shorter := v.Pauses.countFrom(longest/20) - v.Pauses.countFrom(HangTime)
	isAlwaysSlow := shorter > 0 && v.Pings.median() >= longest/20
	return shorter < minSamples && !isAlwaysSlow
}

// pausedShare returns the share of the time in which etcd did not run.
func (e Evidence) pausedShare(v Voter) float64 {
	paused := v.Pauses.sumFrom(notablePause)

	// On its own host no link is in the way, so all of a ping counts.
	if v.Load != nil {
		paused = max(paused, v.Pings.sumFrom(notablePause))
	}

	if v.Summary != nil {
		return max(e.shareOf(paused), v.Summary.Paused)
	}
	return e.shareOf(paused)
}

func (e Evidence) isPausing(v Voter) bool {
	return e.pausedShare(v) >= NotableShare || v.Pauses.longest() >= hungRead
}

// countPauses counts the pauses of etcd that could have made one write take so long. etcd's clock runs on during a pause.
func (e Evidence) countPauses(v Voter, took Millis) int {
	if v.Load == nil {
		return v.Pauses.countFrom(took / 2)
	}
	return max(v.Pauses.countFrom(took/2), v.Pings.countFrom(took/2)) + e.OwnPauses.countFrom(took/2)
}

// keepsPausing reports whether an agent has seen so many pauses that any number of writes could have taken so long.
func (v Voter) keepsPausing(took Millis) bool {
	if v.Summary == nil || v.hangs() {
		return false
	}
	return v.Summary.Paused >= NotableShare && v.Pauses.longest() >= took/2
}
