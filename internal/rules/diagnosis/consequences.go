package diagnosis

import (
	"slices"
	"strings"

	"suffrage/membership"
)

// WithoutConsequences returns the refusals without those that only follow from a voter that is off. Their advice would
// mislead: nobody has to check the firewalls of a host without power. They return if they outlast that cause.
func WithoutConsequences(refusals []membership.Refusal) []membership.Refusal {
	off := OffVoters(refusals)
	return slices.DeleteFunc(slices.Clone(refusals), func(r membership.Refusal) bool { return followsFrom(r, off) })
}

// OffVoters returns the voters that the refusals call silent or in maintenance.
func OffVoters(refusals []membership.Refusal) (hosts []string) {
	for _, r := range refusals {
		if isAboutSilence(r) && !slices.Contains(hosts, r.Subject) {
			hosts = append(hosts, r.Subject)
		}
	}
	return hosts
}

func isAboutSilence(r membership.Refusal) bool {
	return r.Code == membership.VoterDown || r.Code == membership.VoterNotResponding || r.Code == membership.DownOnPurpose
}

// symptomsOfSilence are the refusals that a host earns just by being off. It loses pings and samples, its Node is not
// Ready, and it looks unfit, so that its pin or its lack of a mark seems to matter.
var symptomsOfSilence = []membership.Code{
	membership.PairUnreachable, membership.HostNotReady, membership.SamplesMissing, membership.ProbeFailing, membership.NotHeld,
	membership.Pinned, membership.UnmanagedVoter,
}

// followsFrom reports whether a refusal is only a consequence of these hosts being off.
func followsFrom(r membership.Refusal, off []string) bool {
	isOff := func(host string) bool { return slices.Contains(off, host) }

	// A rejection is the answer to the owner's request.
	if r.Kind == membership.Reject || isAboutSilence(r) {
		return false
	}

	// No standby can replace a silent voter, so the standby's own problem does not matter yet.
	if isOff(r.WaitingVoter) {
		return true
	}

	return slices.Contains(symptomsOfSilence, r.Code) && slices.ContainsFunc(strings.Split(r.Subject, ","), isOff)
}

// WaitingVoters returns the running voters that only the consequences name. Their swaps wait for a voter that is off.
func WaitingVoters(refusals []membership.Refusal) (hosts []string) {
	told := append(OffVoters(refusals), "")
	for _, r := range WithoutConsequences(refusals) {
		told = append(told, r.WaitingVoter)
	}

	for _, r := range refusals {
		if !slices.Contains(told, r.WaitingVoter) {
			hosts, told = append(hosts, r.WaitingVoter), append(told, r.WaitingVoter)
		}
	}
	return hosts
}
