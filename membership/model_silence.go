package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// The owner may order in advance that a silent voter is replaced. That takes two operations: a RemoveDead, and then a Grow.
// guard_silent.go has the conditions for the first, and plan_silent.go plans both.

// MinSilence is the shortest time after which a silent voter may be replaced. A reboot with an update ends sooner.
const MinSilence = 15 * time.Minute

// SilentTime is how long the controllers have watched a voter's etcd being silent. It has no point in time, because the
// controllers' clocks may differ.
type SilentTime struct {
	// Member is the ID of that voter.
	Member string `json:"member"`
	// For is the whole time. Unbroken is the part of it that the present controller has watched.
	For      fitness.Duration `json:"for"`
	Unbroken fitness.Duration `json:"unbroken"`
}

// ReplacesSilent reports whether the owner has ordered that a silent voter is replaced.
func (p Policy) ReplacesSilent() bool { return p.ReplaceSilentAfter > 0 && p.Distro().MovesVotes }

// silenceLimit is how long a voter has to be silent before it is replaced.
func (p Policy) silenceLimit() time.Duration { return max(p.ReplaceSilentAfter.Std(), MinSilence) }

// silentTimeOf returns how long a member has been watched being silent. That is zero if no controller counts it.
func (in Inputs) silentTimeOf(member string) SilentTime {
	if t := lists.Find(in.SilentTimes, func(t SilentTime) bool { return t.Member == member }); t != nil {
		return *t
	}
	return SilentTime{Member: member}
}

// replacement links the operations that replace one silent voter. Each of them stores it.
type replacement struct {
	// silent is the voter's host, and when its removal began.
	silent hostEvent
	// successor is the host that had passed every check before the removal.
	successor string
}

func (r replacement) isSame(other *replacement) bool {
	return other != nil && r.silent.host == other.silent.host && r.silent.at.Equal(other.silent.at)
}

// ReplacedVoter returns the silent voter that the operation helps to replace, or "".
func (o Operation) ReplacedVoter() string {
	if r := o.facts().replacement; r != nil {
		return r.silent.host
	}
	return ""
}

// removesSilentVoter reports whether the operation is the first half of a replacement.
func (o Operation) removesSilentVoter() bool {
	return o.Change() == RemoveDead && o.OutMember != "" && o.ReplacedVoter() != ""
}

// refillsVote reports whether the operation is the second half of a replacement.
func (o Operation) refillsVote() bool { return o.Change() == Grow && o.ReplacedVoter() != "" }

// findUnfinishedReplacement returns the replacement whose removal has left exactly the present voters, while no host has got
// that vote yet. Otherwise it returns nil. It compares members and no times, so a controller with a wrong clock cannot confuse it.
func (in Inputs) findUnfinishedReplacement() *replacement {
	voters := in.View.Voters()
	if len(voters) >= in.Policy.Target || in.View.Error != "" {
		return nil
	}

	ids := each(voters, func(m Member) string { return m.ID })
	var found *replacement
	for _, op := range in.Operations {
		r := op.facts().replacement
		// A failed attempt to grow counts too, because the removal may be too old to be read.
		lacksVote := op.removesSilentVoter() && op.HasRemovedMember() || op.refillsVote() && op.Failed()
		if !lacksVote || op.ClusterID != in.View.ClusterID || !slices.Equal(lists.Without(op.MembersBefore, []string{op.OutMember}), ids) {
			continue
		}
		isRefilled := slices.ContainsFunc(in.Operations, func(o Operation) bool {
			return o.refillsVote() && o.Outcome == Completed && r.isSame(o.facts().replacement)
		})
		if !isRefilled && (found == nil || r.silent.at.After(found.silent.at)) {
			found = r
		}
	}
	return found
}
