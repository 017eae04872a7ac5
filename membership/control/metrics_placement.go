package control

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/membership"
)

const slowServerHelp = "Predicted time of a write for the clients of the slowest voter, if they wait much longer than most; " +
	"0 for all other voters."

const sharedHelp = "1 if the voters miss the limit of this signal and no host does clearly better. No alert fires."

var (
	placementDesc        = newDesc("placement", "1 for the placement: limits or best; 0 for the other.", "placement")
	leaderWriteDesc      = newDesc("leader_write_seconds", "Predicted time of a write with this voter as the leader; bound is least or most. Absent while it is unknown.", "host", "bound")
	slowServerDesc       = newDesc("slow_server_write_seconds", slowServerHelp, "host")
	leaderMoveDesc       = newDesc("leader_move_planned", "1 for the voter that should become the leader now, 0 for the others. In mode dry-run, suffrage mode lead allows the move.", "host")
	destinationVoterDesc = newDesc("destination_voter", "1 for each of the best voters under this placement; absent if the present voters stay. While the placement is limits, best shows what it would gain.", "placement", "host")
	destinationSwapsDesc = newDesc("destination_swaps", "Swaps left until the best voters vote; 0 if the present voters stay. suffrage plan shows the next one.", "placement")
	destinationTimeDesc  = newDesc("destination_remaining_seconds", "About how long those swaps take, with the waits between them.", "placement")
	destinationWriteDesc = newDesc("destination_write_seconds", "Predicted time of a write; when is before or after those swaps. quorum is full, or bare while as many voters are down as may fail.", "placement", "when", "quorum")
	sharedDesc           = newDesc("limit_missed_by_all", sharedHelp, "signal")
	voterUnfitDesc       = newDesc("voter_unfit", "1 if the voter is unfit for a whole window or repeatedly, and not only by a limit that all hosts miss. Run suffrage explain HOST.", "host")
)

// placementDescs returns the descriptions of the gauges about placement and lasting unfitness.
func placementDescs() []*prometheus.Desc {
	return []*prometheus.Desc{placementDesc, leaderWriteDesc, slowServerDesc, leaderMoveDesc, destinationVoterDesc, destinationSwapsDesc,
		destinationTimeDesc, destinationWriteDesc, sharedDesc, voterUnfitDesc}
}

// placementOf returns the placement of the policy. The default is limits.
func placementOf(in membership.Inputs) membership.Placement {
	return cmp.Or(in.Policy.Placement, membership.PlaceByLimits)
}

// collectPlacement emits where the votes and the leader should go, in every mode.
func collectPlacement(gauge gaugeFunc, in membership.Inputs, d membership.Decision) {
	placement := placementOf(in)
	for _, p := range []membership.Placement{membership.PlaceByLimits, membership.PlaceBest} {
		gauge(placementDesc, oneIf(p == placement), string(p))
	}
	collectDestination(gauge, string(placement), d.Destination)
	if placement != membership.PlaceBest {
		collectDestination(gauge, string(membership.PlaceBest), cmp.Or(d.WithBest, d.Destination))
	}
	for _, s := range append(fitness.HostSignals[:], fitness.RTT) {
		gauge(sharedDesc, oneIf(slices.Contains(d.Shared, s)), string(s))
	}
	if l := d.Leadership; l != nil {
		for _, w := range l.Writes {
			gauge(leaderMoveDesc, oneIf(l.Move != nil && l.Move.To == w.Leader), w.Leader)
			if w.Most < fitness.Inf {
				gauge(leaderWriteDesc, float64(w.Least), w.Leader, "least")
				gauge(leaderWriteDesc, float64(w.Most), w.Leader, "most")
			}
		}
		collectSlowServer(gauge, in.View, l.Writes)
	}
}

// collectSlowServer emits the slow server under the present leader, unless the time of a write is unknown.
func collectSlowServer(gauge gaugeFunc, v membership.View, writes []membership.WriteTime) {
	present := slices.IndexFunc(writes, func(w membership.WriteTime) bool { return v.Role(w.Leader) == "leader" && w.Most < fitness.Inf })
	if present < 0 {
		return
	}
	slow := writes[present].Slowest
	for _, w := range writes {
		gauge(slowServerDesc, oneIf(w.Leader == slow.Host)*float64(slow.Write), w.Leader)
	}
}

// collectDestination emits the best voters under one placement, the swaps that lead there, and the
// predicted write times. d is nil if the present voters stay.
func collectDestination(gauge gaugeFunc, placement string, d *membership.Destination) {
	d = cmp.Or(d, &membership.Destination{})
	gauge(destinationSwapsDesc, float64(len(d.Swaps)), placement)
	gauge(destinationTimeDesc, d.Takes.Std().Seconds(), placement)
	for _, host := range d.Voters {
		gauge(destinationVoterDesc, 1, placement, host)
	}
	for when, cost := range map[string]membership.WriteCost{"before": d.Before, "after": d.After} {
		if cost != (membership.WriteCost{}) {
			gauge(destinationWriteDesc, float64(cost.Write), placement, when, "full")
			gauge(destinationWriteDesc, float64(cost.Degraded), placement, when, "bare")
		}
	}
}

// collectLastingUnfitness emits which voters have lasting trouble, for an alert. That needs no memory of earlier rounds,
// so it stays the same when another controller leads.
func collectLastingUnfitness(gauge gaugeFunc, in membership.Inputs, d membership.Decision) {
	hosts := map[string]bool{} // two voters on one host are one series
	for _, m := range in.View.Voters() {
		hosts[m.Label()] = true
	}
	for host := range hosts {
		unfit := slices.ContainsFunc(d.Verdicts, func(v fitness.Verdict) bool { return v.Host == host && needsAttention(v, d.Shared, in.Readings) })
		gauge(voterUnfitDesc, oneIf(unfit), host)
	}
}

// needsAttention reports whether a host has lasting trouble that the other hosts do not share.
func needsAttention(v fitness.Verdict, shared []fitness.Signal, readings []fitness.Reading) bool {
	return slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool {
		return r.Band == fitness.Over && r.Held >= fitness.Whole && !slices.Contains(shared, r.Signal) && !isTooEarlyToBlameDisk(v.Host, r, readings)
	})
}

// earlyWindows is how long a record must be before a narrow miss counts against one disk: two hours by
// default. With measured series of four equal disks, the records took up to 10 windows to show that all
// of them miss the limit.
const earlyWindows = 24

// isTooEarlyToBlameDisk reports whether a disk misses its limit narrowly, and its record is too short to tell
// whether all disks do.
func isTooEarlyToBlameDisk(host string, why fitness.Reason, readings []fitness.Reading) bool {
	isDisk := why.Signal == fitness.WALFsync || why.Signal == fitness.BackendCommit
	return isDisk && why.Figure < 2*why.Limit && slices.ContainsFunc(readings, func(r fitness.Reading) bool {
		return r.Host == host && r.Signal == why.Signal && r.Record != nil && r.Record.Windows < earlyWindows
	})
}
