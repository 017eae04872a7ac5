package diagnosis

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

const (
	// probeHang is a little less than the timeout of an agent's probes.
	probeHang = 4 * time.Second
	// reconnectTime is how long etcd may need to find its leader after a start or a sleep.
	reconnectTime = 15 * time.Second
	// loopRestarts make a crash loop.
	loopRestarts = 2

	// From busyShare of CPU pressure on, a pause of up to longestWait counts as one of usualWait.
	busyShare                = 0.4
	longestWait cause.Millis = 5000
	usualWait   cause.Millis = 1000
	oftenPaused              = 0.3
)

// hungTime returns for how long etcd has not answered its own agent. An older agent shows that only by its read of the metrics.
func (v voter) hungTime() time.Duration {
	if v.answers() || v.member.Connection == membership.ConnectionRefused {
		return 0
	}
	if took := v.failingTime("member_metrics"); took >= probeHang {
		return max(took, v.symptoms.Hung.Std())
	}
	return v.symptoms.Hung.Std()
}

// pauses has the agent's longest pause, as often as it takes to make up the agent's share of the period.
func (v voter) pauses(period cause.Millis) cause.Times {
	longest := max(millis(v.symptoms.LongestPause), cause.MillisOf(v.hungTime()))
	if longest == 0 || v.member.Connection == membership.ConnectionRefused {
		return nil
	}
	// A very busy host can keep a process waiting for seconds. That is no hang, and counts only if it happens often.
	if l := v.symptoms.Load; v.answers() && max(l.CPU, l.Busy) >= busyShare && longest < longestWait {
		if longest = min(longest, usualWait); v.symptoms.Paused < oftenPaused {
			return nil
		}
	}
	return cause.Times{longest: max(1, int(v.symptoms.Paused*float64(period)/float64(longest)))}
}

// leaderlessTime returns for how long the voter has run without a leader, while others have a quorum.
func (v voter) leaderlessTime() time.Duration {
	m, view := v.member, v.in.View
	rejectsPeer := func(h membership.Host) bool { return len(h.Facts.CertificateErrors) > 0 }
	if m.Responding || m.Leader != "" || m.Connection == membership.ConnectionRefused || v.isReconnecting() ||
		view.QuorumState() != membership.QuorumServing || slices.ContainsFunc(view.Hosts, rejectsPeer) {
		return 0
	}
	seen := v.symptoms.Leaderless.Std()
	if v.answers() { // a member gives its leader up only after an election timeout
		return max(seen, v.in.Policy.Limits.ElectionTimeout.Std())
	}
	return seen // a member that starts without its peers serves only its metrics
}

func (v voter) isReconnecting() bool {
	isRecent := func(t time.Time) bool { return v.in.Now.Sub(t) < reconnectTime }
	if m := v.host.Facts.Member; m != nil && isRecent(time.UnixMicro(m.Started)) {
		return true
	}
	return slices.ContainsFunc(v.host.Absences, func(a fitness.Absence) bool { return a.Cause == fitness.Stalled && isRecent(a.To) })
}

// countRestarts leaves out Suffrage's own restarts and those of maintenance, as the host's absences do.
func (v voter) countRestarts() int {
	if op := v.in.Open; op != nil && slices.Contains(op.About(), v.host.Name) {
		return 0
	}
	restarts := v.symptoms.Restarts
	wasAbsent := slices.ContainsFunc(v.host.Absences, func(a fitness.Absence) bool {
		return a.Cause == fitness.Restarted && v.in.Now.Sub(a.To) < v.in.Policy.Window()
	})
	stability := v.reading(fitness.Stability, "")
	switch {
	case restarts >= loopRestarts && !v.member.Responding:
		return restarts
	case wasAbsent && v.member.Responding && (stability.Band == fitness.Over || stability.Over > 0):
		return max(restarts, 1)
	}
	return 0
}
