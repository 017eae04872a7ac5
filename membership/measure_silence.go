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
	users := in.View.hostsThat(func(h Host) bool {
		e := h.Facts.Endpoint
		return h.Reachable && e != nil && e.Error == "" && (e.Reads == m.ID || e.Writes == m.ID)
	})
	if len(users) > 0 {
		return "the datastore endpoint on " + users[0] + " still reaches its etcd"
	}

	h := in.View.host(m.Host)
	// K3s's API server uses only the etcd of its own host, and is ready only while that serves.
	if s := h.server(); s != nil && s.Running && s.Grade == fitness.Full && s.Checks != nil && s.Checks.APIServer == "" {
		return "its API server is ready, so its etcd serves"
	}
	if h != nil && !h.Reachable && in.isCutOffFromSome(h.Name) {
		return "some hosts still reach it, so its etcd may serve"
	}
	return ""
}

// isCutOffFromSome reports whether the newest pings to a host arrive from one host, and are lost from another.
func (in Inputs) isCutOffFromSome(host string) bool {
	var arrive, areLost bool
	for i := range in.Readings {
		r := &in.Readings[i]
		if r.Signal != fitness.RTT || r.Peer != host {
			continue
		}
		if from := in.View.host(r.Host); from != nil && from.Reachable {
			arrive = arrive || r.Count > 0 && r.LostNow == 0 && !r.HasBrokenProbe()
			areLost = areLost || isCutOff(r)
		}
	}
	return arrive && areLost
}
