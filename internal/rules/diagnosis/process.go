package diagnosis

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

const (
	// probeHang is a little less than the timeout of an agent's probes.
	probeHang = 4 * time.Second
	// reconnectTime is how long etcd may need to find its leader after a start or a sleep.
	reconnectTime = 15 * time.Second
	// loopRestarts make a crash loop.
	loopRestarts = 2
)

// hungTime returns for how long etcd has not answered its own agent.
func (v voter) hungTime() time.Duration {
	if v.answers() || v.member.Connection == membership.ConnectionRefused {
		return 0
	}
	return v.symptoms.Hung.Std()
}

// isSilent reports whether etcd hangs now, or gives no sign of life to anybody.
func (v voter) isSilent() bool {
	isSeenRunning := v.answers() || v.leaderlessTime() > 0 || v.symptoms.Paused > 0
	return !isSeenRunning || v.hungTime() >= time.Second
}

// longestPause is 0 if the process that paused has ended.
func (v voter) longestPause() time.Duration {
	if v.member.Connection == membership.ConnectionRefused {
		return 0
	}
	return max(v.symptoms.LongestPause.Std(), v.hungTime())
}

// leaderlessTime returns for how long the voter has run without a leader, while others have a quorum.
func (v voter) leaderlessTime() time.Duration {
	m, view := v.member, v.in.View
	hasLeader := m.Responding || m.Leader != ""
	if hasLeader || m.Connection == membership.ConnectionRefused || v.isReconnecting() {
		return 0
	}

	// A lost quorum and a rejected certificate have their own messages.
	rejectsPeer := func(h membership.Host) bool { return len(h.Facts.CertificateErrors) > 0 }
	if view.QuorumState() != membership.QuorumServing || slices.ContainsFunc(view.Hosts, rejectsPeer) {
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

// unplannedRestarts leaves out Suffrage's own restarts and those of maintenance, as the host's absences do.
func (v voter) unplannedRestarts() int {
	if op := v.in.Open; op != nil && slices.Contains(op.About(), v.host.Name) {
		return 0
	}

	restarts := v.symptoms.Restarts
	wasAbsent := slices.ContainsFunc(v.host.Absences, func(a fitness.Absence) bool {
		return a.Cause == fitness.Restarted && v.in.Now.Sub(a.To) < v.in.Policy.Window()
	})
	stability := v.reading(fitness.Stability, "")
	isUnstable := stability.Band == fitness.Over || stability.Over > 0

	switch {
	case restarts >= loopRestarts && !v.member.Responding:
		return restarts
	case wasAbsent && v.member.Responding && isUnstable:
		return max(restarts, 1)
	}
	return 0
}
