package reason

import (
	"fmt"

	"suffrage/fitness"
)

// Concern is a fact that speaks against a host as a voter or as the leader. It never makes the host unfit.
type Concern struct {
	Kind ConcernKind
	// Signal, Figure, Needs and Code are set if the kind's comment names them.
	Signal        fitness.Signal
	Figure, Needs fitness.Figure
	Code          string
}

// ConcernKind tells concerns apart.
type ConcernKind int

// The kinds of concerns, in groups: load, the Node, a coming outage, the network, upkeep, and the disk.
const (
	SignalOverLimit    ConcernKind = iota // a Signal that ranks hosts has this Figure
	Steal                                 // Figure is a share of the time
	OftenShortOfMemory                    // it often has only Figure available, and a vote Needs more
	OOMKill
	MemoryPressure // Figure is a share of the time
	Thrashing
	RecentLoad
	EtcdPauses // Figure is a share of the time

	NodeDeleting
	NodeCordoned
	NodeUpgrading
	NodeNotReady

	K3sNeedsRepair // Code is that of the problem
	ShuttingDown
	OverlayKeyExpires
	CertificateExpires

	LargePacketLoss
	PacketLoss
	ClockOffset

	RebootsUnasked
	NeedsReboot
	RenewalFails
	UnusableSettings

	DiskStalled
	DiskProblem
	DiskNearlyFull

	concernKinds // counts them
)

// plainConcerns are the sentences that need no value.
var plainConcerns = map[ConcernKind]string{
	OOMKill:            "it has run out of memory, and its kernel has killed a process",
	Thrashing:          "it thrashes for lack of memory",
	RecentLoad:         "it was overloaded in the last minute",
	NodeDeleting:       "its Node is being deleted",
	NodeCordoned:       "its Node is cordoned",
	NodeUpgrading:      "system-upgrade-controller is upgrading it",
	NodeNotReady:       "its Node is not Ready",
	ShuttingDown:       "it is about to shut down",
	OverlayKeyExpires:  "its Tailscale key expires within a week",
	CertificateExpires: "its etcd certificate expires within a week",
	LargePacketLoss:    "its link loses large packets",
	PacketLoss:         "its link loses packets",
	ClockOffset:        "its clock is off",
	RebootsUnasked:     "it reboots without asking",
	NeedsReboot:        "it needs a reboot",
	RenewalFails:       "it cannot renew its certificate",
	UnusableSettings:   "it cannot use some of its settings",
	DiskStalled:        "its disk has stalled",
	DiskProblem:        "Suffrage's agent warns about its disk",
	DiskNearlyFull:     "its disk is nearly full",
}

// String returns the words that follow "but", as in "wired, direct, but its Node is cordoned".
func (c Concern) String() string {
	switch c.Kind {
	case SignalOverLimit:
		if c.Signal == fitness.Stall {
			return "it stands still for up to " + c.Figure.Text("s") + " at a time"
		}
		return c.Signal.Spec().Name + " " + c.Figure.Text(c.Signal.Unit())
	case Steal:
		return "its hypervisor keeps " + c.Figure.Text("ratio") + " of its processor time"
	case OftenShortOfMemory:
		return fmt.Sprintf("by its record it often has only %s of memory available, and a vote needs %s", c.Figure.Text("B"), c.Needs.Text("B"))
	case MemoryPressure:
		return "its processes wait for memory " + c.Figure.Text("ratio") + " of the time"
	case EtcdPauses:
		return "its etcd stands still " + c.Figure.Text("ratio") + " of the time"
	case K3sNeedsRepair:
		return "its K3s needs a repair (" + c.Code + ")"
	}
	return plainConcerns[c.Kind]
}
