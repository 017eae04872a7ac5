package membership

import (
	"fmt"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// This file checks the predicted time of a write against real reads. The result changes no plan.

const (
	// A read is slow if it takes typicalReadFactor times as long as a typical write should, and tailReadFactor times as long as a
	// slow one. The slow write has the p99 of each part. It covers uneven links, and a known trouble that has just ended.
	typicalReadFactor = 3
	tailReadFactor    = 1.5
	// leastSlowRead is in seconds. The model leaves out etcd's own work, which takes some milliseconds on a small or busy host.
	leastSlowRead = 0.025
)

// checkReads gives a decision the measured reads through each voter, and a warning for each that is slow.
func (a *assessment) checkReads(d *Decision) {
	if a.in.Open != nil || !a.isVoter(a.leader) {
		return
	}

	// Some of the reads may have waited for an earlier leader.
	leaders := a.voters
	if own := a.quorumReadsOf(a.leader); own != nil && own.HasLed {
		leaders = []string{a.leader}
	}

	typical := a.longestRecentDelays()
	for i, voter := range a.voters {
		reads := a.quorumReadsOf(voter)
		if reads == nil {
			continue
		}
		c := ReadCheck{Host: voter, Read: reads.Mean, Predicted: typical.Writes(a.voters, a.leader, 0)[i], Limit: leastSlowRead}
		for _, leader := range leaders {
			c.Limit = max(c.Limit, typicalReadFactor*typical.Writes(a.voters, leader, 0)[i], tailReadFactor*a.tailWrites(leader)[i])
		}
		c.IsSlow = reads.Exceed(c.Limit)
		d.Reads = append(d.Reads, c)

		if c.IsSlow {
			summary := fmt.Sprintf("a read through %s takes %s, although the measurements predict %s for a write",
				voter, c.Read.Text("s"), c.Predicted.Text("s"))
			d.addCautions(newCaution(ReadsSlow, voter, summary, advice.Run("suffrage explain %s", voter)))
		}
	}
}

// quorumReadsOf returns nil if a voter's agent has none, or if they may be old.
func (a *assessment) quorumReadsOf(voter string) *fitness.QuorumReads {
	if h := a.hosts[voter]; h != nil && h.Reachable && a.in.View.voterAnswers(voter) {
		return h.Facts.QuorumReads
	}
	return nil
}

// tailWrites returns the time of a write through each voter if each part takes its p99. A part is infinite until its window is
// full, and so is the disk of a voter that does not answer.
func (a *assessment) tailWrites(leader string) []fitness.Figure {
	tail := func(r *fitness.Reading) fitness.Figure {
		if r.Band == fitness.Unknown {
			return fitness.Inf
		}
		return r.Figure
	}
	writes := fitness.Delays{
		Fsync: func(voter string) fitness.Figure {
			if !a.in.View.voterAnswers(voter) {
				return fitness.Inf
			}
			return tail(a.reading(voter, fitness.WALFsync))
		},
		Trip:  func(x, y string) fitness.Figure { return max(tail(a.pairReading(x, y)), tail(a.pairReading(y, x))) },
		Stall: func(voter string) fitness.Figure { return a.reading(voter, fitness.Stall).Figure }, // a host may lack it
	}.Writes(a.voters, leader, 0)
	for i, voter := range a.voters { // a read waits until its member has applied the earlier writes
		writes[i] += tail(a.reading(voter, fitness.BackendCommit))
	}
	return writes
}
