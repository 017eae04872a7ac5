package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// CountSilence returns in.SilentTimes after one more round, which came so much later than the last one. A voter's time
// begins again at any sign of life, and after its maintenance. Nothing is counted unless the owner has ordered a replacement.
func CountSilence(in Inputs, elapsed time.Duration) (times []SilentTime) {
	if !in.View.IsUsable() { // the policy is unknown too, so only a sign of life counts
		return slices.DeleteFunc(slices.Clone(in.SilentTimes), func(t SilentTime) bool {
			m := in.View.member(t.Member)
			return m != nil && m.Responding
		})
	}
	if !in.Policy.ReplacesSilent() {
		return nil
	}

	for _, m := range in.View.Voters() {
		if m.Responding || in.isInMaintenance(m.Host) || in.findSignOfLife(m) != "" {
			continue
		}
		t := in.silentTimeOf(m.ID)
		if slices.Contains(in.SilentTimes, t) { // otherwise it may have answered until just now
			t.For, t.Unbroken = t.For+fitness.Duration(elapsed), t.Unbroken+fitness.Duration(elapsed)
		}
		times = append(times, t)
	}
	return times
}

// findSignOfLife says why a voter that does not answer this host may still serve others. It returns "" if nothing shows that.
func (in Inputs) findSignOfLife(m Member) string {
	users := in.View.hostsThat(func(h Host) bool { return h.endpointReaches(m.ID) })
	switch h := in.View.host(m.Host); {
	case len(users) > 0:
		return "the datastore endpoint on " + users[0] + " still reaches its etcd"
	case h == nil:
		return ""
	case h.Reachable && h.Facts.InQuorum:
		return "its own agent still reads through its etcd and a quorum"
	case h.hasReadyAPIServer(): // K3s's API server uses only the etcd of its own host, and is ready only while that serves
		return "its API server is ready, so its etcd serves"
	case !h.Reachable && in.isCutOffFromSome(h.Name):
		return "some hosts still reach it, so its etcd may serve"
	}
	return ""
}

// endpointReaches reports whether the host's datastore endpoint works, and sends requests to a member.
func (h *Host) endpointReaches(member string) bool {
	e := h.Facts.Endpoint
	if !h.Reachable || e == nil || e.Error != "" {
		return false
	}
	return e.Reads == member || e.Writes == member
}

// hasReadyAPIServer reports whether the host's agent has just found its API server ready.
func (h *Host) hasReadyAPIServer() bool {
	s := h.server()
	isChecked := s != nil && s.Running && s.Checks != nil
	return isChecked && s.Grade == fitness.Full && s.Checks.APIServer == ""
}

// isCutOffFromSome reports whether the newest pings to a host arrive from one host, and are lost from another.
func (in Inputs) isCutOffFromSome(host string) bool {
	var arrive, areLost bool
	for i := range in.Readings {
		r := &in.Readings[i]
		if r.Signal != fitness.RTT || r.Peer != host {
			continue
		}
		switch from := in.View.host(r.Host); {
		case from == nil || !from.Reachable:
		case isCutOff(r):
			areLost = true
		case r.Count > 0 && r.LostNow == 0 && !r.HasBrokenProbe():
			arrive = true
		}
	}
	return arrive && areLost
}
