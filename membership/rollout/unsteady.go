package rollout

import (
	"slices"

	"suffrage/membership"
)

// A rollout takes the voters that crash first, because its work may be the cure. The other voters wait until those are
// steady. A defragmentation cures no crash, so it only waits.

// listFirstHosts returns the unsteady voters that come before all other hosts, the worst first.
func (r Rollout) listFirstHosts(in membership.Inputs) []string {
	if r.Work == Defragment {
		return nil
	}
	return membership.UnsteadyVoters(in)
}

// listRiskedVoters returns the voters whose crashes do not keep a host waiting. Unsteady voters do not wait for each
// other, or none of them would get its cure.
func (r Rollout) listRiskedVoters(in membership.Inputs, host string) []string {
	if first := r.listFirstHosts(in); slices.Contains(first, host) {
		return first
	}
	return r.AcceptedCrashes
}

// NextVoter returns the voter whose turn comes next, or "" if none is left.
func (r Rollout) NextVoter(in membership.Inputs) string {
	r.Hosts = slices.DeleteFunc(slices.Clone(r.Hosts), func(h Host) bool { return in.View.VoterOn(h.Host) == nil })
	if next := r.nextHost(in); next != nil {
		return next.Host
	}
	return ""
}
