package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// The modes of a Policy.
const (
	// DryRun: Suffrage decides in every round, and changes nothing.
	DryRun = "dry-run"
	// LeadOnly: Suffrage moves etcd's leader, but no votes.
	LeadOnly = "lead"
	Active   = "active"
)

// Modes are all modes, the one that may change least first.
var Modes = []string{DryRun, LeadOnly, Active}

// UnknownMode is the mode of a decision while etcd cannot be read. The owner's mode, target and
// pause are stored there, so the Policy has only the values of the settings file.
const UnknownMode = "unknown"

// knownMode returns the policy's mode, or UnknownMode while etcd cannot be read.
func (in Inputs) knownMode() string {
	if in.View.Error != "" {
		return UnknownMode
	}
	return in.Policy.Mode
}

// isPermitted reports whether the open operation, or else the request, is carried out without mode active. While
// there is a request nothing else is planned, so the permission covers nothing else. The same holds for the second half of a
// replacement.
func (in Inputs) isPermitted() bool {
	if in.Open != nil {
		return in.Open.Permitted() || in.isUndoRequested() || in.isWindingDown()
	}
	if in.Request != nil {
		return in.Request.Permitted
	}
	return in.findUnfinishedReplacement() != nil
}

// MayAct reports whether the controller may carry out a plan or a step now.
func (in Inputs) MayAct() bool { return in.Policy.Mode == Active || in.isPermitted() }

// K3s is the Flavour in which K3s runs etcd inside its servers. A server that starts adds
// itself as a learner, and K3s promotes it once it has caught up. A server that was removed
// joins again at its next start, unless it is fenced.
const K3s = "k3s"

// External is the Flavour in which somebody else runs etcd. Suffrage cannot start or stop a
// member there, so it moves only the leader.
const External = "external"

// Policy is what the owner decided.
type Policy struct {
	// Mode is what Suffrage may do: "dry-run" (move nothing), "lead" (move the leader only) or
	// "active".
	Mode string `json:"mode"`
	// Placement is how eagerly votes move: "limits" or "best". Absent means "limits".
	Placement Placement `json:"placement,omitempty"`
	// Flavour is who runs etcd: "k3s", "external" (somebody else), or absent for the members of
	// Suffrage itself.
	Flavour string `json:"flavour,omitempty"`
	// Target is the number of voters to keep: odd, at least 3, or 1 if the owner asked for that. Only a
	// Request or the replacement of a silent voter changes the number of voters.
	Target int `json:"target"`
	// Regrow is the number of voters to which a restored fleet grows as its hosts join. It is absent once the
	// fleet has them, or the owner has set a target.
	Regrow int `json:"regrow,omitempty"`
	// Maximum is the highest number of members at any time. It is above Target, because a swap
	// adds one for a while.
	Maximum int `json:"maximum"`
	// Period is the time between two samples.
	Period fitness.Duration `json:"period"`
	// StallTime is how long a learner may take to catch up. The cooldown is this and one window.
	StallTime fitness.Duration `json:"stall_time"`
	// Soak is how long all voters must be healthy before the old one goes.
	Soak fitness.Duration `json:"soak,omitempty"`
	// RegradeHeadroom is the memory, above safe memory, that an etcd-only server needs to become
	// full again, in bytes. It has to be more than the change to etcd-only frees. If it is absent,
	// no server changes its grade by itself.
	RegradeHeadroom int64 `json:"regrade_headroom,omitempty"`
	// Drain: with K3s, pods leave a host before it loses its API server. They have DrainTimeout for that.
	Drain        bool             `json:"drain,omitempty"`
	DrainTimeout fitness.Duration `json:"drain_timeout,omitempty"`
	// Defrag: mode active defragments etcd by itself.
	Defrag bool `json:"defrag,omitempty"`
	// ReplaceSilentAfter is how long a voter may be silent before mode active replaces it; absent if it waits for the owner.
	ReplaceSilentAfter fitness.Duration `json:"replace_silent_after,omitempty"`
	// SeparateMachines: the owner has said that no two hosts share a machine.
	SeparateMachines bool `json:"separate_machines,omitempty"`
	// Paused: nothing new is started.
	Paused *Say `json:"paused,omitempty"`
	// Maintenance is when hosts that need a reboot get one; absent if only the owner reboots them.
	Maintenance string `json:"maintenance,omitempty"`
	// Stop is the operation that the owner ended.
	Stop *Stop `json:"stop,omitempty"`
	// Undo is the operation that the owner wants undone.
	Undo   *Stop          `json:"undo,omitempty"`
	Limits fitness.Limits `json:"limits"`
}

// IsPaused reports whether the owner has paused Suffrage.
func (p Policy) IsPaused() bool { return p.Paused != nil && p.Paused.Value }

// Window is the time that one window of samples takes.
func (p Policy) Window() time.Duration { return fitness.WindowSize * p.Period.Std() }

// Cooldown is the time to wait after any operation or membership change.
func (p Policy) Cooldown() time.Duration { return p.StallTime.Std() + p.Window() }

// formatSampleTime says how long so many samples take.
func (p Policy) formatSampleTime(samples int) string {
	return text.EstimateInWords(time.Duration(samples) * p.Period.Std())
}

// holdDuration is how long a verdict has to last before Suffrage acts on it.
func (p Policy) holdDuration() time.Duration { return fitness.Whole * p.Period.Std() }

// holdTime is holdDuration in words.
func (p Policy) holdTime() string { return text.EstimateInWords(p.holdDuration()) }

// Capabilities describe how a distribution runs etcd. Code asks for a capability and does not compare
// the names of flavours.
type Capabilities struct {
	// MovesVotes: agents can start and stop members, so Suffrage can move votes.
	MovesVotes bool
	// OwnMember: etcd runs in "suffrage member", with certificates from the fleet's CA.
	OwnMember bool
	// Embedded: etcd runs inside a Kubernetes server, which brings its version and certificates.
	Embedded bool
	// JoinsItself: a starting server adds and promotes its own learner, even after it was removed.
	JoinsItself bool
	// RemovesByNode: the distribution removes a member when its Node has an annotation.
	RemovesByNode bool
	// Regrades: a server can run etcd without an API server.
	Regrades bool
}

// CapabilitiesOf returns the capabilities of a stored flavour.
func CapabilitiesOf(flavour string) Capabilities {
	switch flavour {
	case K3s:
		return Capabilities{MovesVotes: true, Embedded: true, JoinsItself: true, RemovesByNode: true, Regrades: true}
	case External:
		return Capabilities{}
	}
	return Capabilities{MovesVotes: true, OwnMember: true}
}

// Distro returns the capabilities of the fleet's distribution.
func (p Policy) Distro() Capabilities { return CapabilitiesOf(p.Flavour) }

// etcdUnit is the usual name of the systemd unit that runs etcd.
func (p Policy) etcdUnit() string {
	switch d := p.Distro(); {
	case d.Embedded:
		return "k3s"
	case d.OwnMember:
		return "suffrage-member"
	}
	return "etcd"
}

// Placement is how eagerly votes move. The zero value means PlaceByLimits.
type Placement string

const (
	// PlaceByLimits replaces only an unfit voter, and only by a fit candidate.
	PlaceByLimits Placement = "limits"
	// PlaceBest also moves a vote for a clear and lasting gain within the limits.
	PlaceBest Placement = "best"
)

// Placements are all placements.
var Placements = []Placement{PlaceByLimits, PlaceBest}

// shouldDrain reports whether a host is drained before it loses its API server. With an etcd outside
// Kubernetes nothing restarts, so no host is.
func (in Inputs) shouldDrain(host string) bool {
	return in.Policy.Drain && in.Policy.Distro().Embedded && in.View.host(host).runsKubelet()
}

// isWindingDown reports whether the open operation only continues so that it is not left half done.
func (in Inputs) isWindingDown() bool {
	mode := in.knownMode()
	return (mode == DryRun || mode == LeadOnly) && in.Open != nil && in.Open.facts().ranActive && !in.Open.Permitted()
}

// isUndoRequested reports whether the owner has asked to undo the open operation.
func (in Inputs) isUndoRequested() bool {
	return in.Open != nil && in.Policy.Undo != nil && in.Policy.Undo.Operation == in.Open.ID
}

// MaxTarget is the highest target. etcd recommends at most 7 voters: more make every write slower,
// and 7 tolerate three failures.
const MaxTarget = 7

// Targets says in words how many voters a fleet may keep, and askTarget how the owner asks for them.
// The owner may also ask for one voter.
var (
	Targets   = fmt.Sprintf("an odd number of 3 to %d", MaxTarget)
	askTarget = advice.Optionalf("%s, with an odd N from 3 to %d", advice.Run("suffrage target N"), MaxTarget)
)

// isValidTarget reports whether a number of voters is odd, and from 3 to MaxTarget. An even number tolerates no
// more failures than one fewer.
func isValidTarget(target int) bool { return target >= 3 && target <= MaxTarget && target%2 == 1 }
