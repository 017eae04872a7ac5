package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
)

// Verb is one kind of act. The program that carries out acts knows these and no others.
type Verb string

const (
	// Drain: Kubernetes cordons the host's Node and evicts its pods. The end of the operation lifts the cordon.
	Drain Verb = "drain"
	// SaveSnapshot: the host saves and verifies a snapshot for the operation.
	SaveSnapshot Verb = "save-snapshot"
	// StoreSwap: the outgoing host stores the swap. From then on it starts no server but its present member.
	StoreSwap Verb = "store-swap"
	// AddLearner: etcd adds the host's peer URL as a learner.
	AddLearner Verb = "add-learner"
	// StartMember: the host clears its fence, writes its role and the members to
	// join, and starts its etcd.
	StartMember Verb = "start-member"
	// Promote: etcd makes the learner a voter, if it has caught up.
	Promote Verb = "promote"
	// MoveLeader: etcd's leader hands over to the member.
	MoveLeader Verb = "move-leader"
	// Fence: the host's etcd cannot start any more, but a running one continues. A start that is
	// refused proves the fence.
	Fence Verb = "fence"
	// Unfence lifts the fence.
	Unfence Verb = "unfence"
	// AnnounceRemoval writes the same annotation as RequestRemoval, but nobody acts on it yet.
	// Meanwhile the hosts' datastore endpoints move their clients to other voters.
	AnnounceRemoval Verb = "announce-removal"
	// RequestRemoval requests the member's removal by an annotation on its host.
	RequestRemoval Verb = "request-removal"
	// WithdrawRemoval removes that annotation.
	WithdrawRemoval Verb = "withdraw-removal"
	// RemoveMember: etcd removes the member that the operation added. Earlier voters are removed by
	// RequestRemoval only.
	RemoveMember Verb = "remove-member"
	// Retire: the host stops its etcd, moves the datastore aside and is a standby.
	Retire Verb = "retire"
	// Regrade: the host's server restarts with the grade, unless it already runs with it.
	Regrade Verb = "regrade"
	// Restart: the host's etcd, which keeps its vote, stops and starts again. No operation has this act:
	// the owner's command gives the order, so that etcd reads its certificates anew.
	Restart Verb = "restart-member"
	// Reboot: the host reboots. No operation does this, only the owner who took the host down.
	Reboot Verb = "reboot"
	// Run: the host runs the program of its owner that its downtime names. Only a rollout does this.
	Run Verb = "run"
	// Finish records the operation and ends it.
	Finish Verb = "finish"
	// Wait: nothing is done until the next round.
	Wait Verb = "wait"
)

// Act is the next step of the open operation.
type Act struct {
	Verb Verb `json:"verb"`
	// Step is the step of the plan that it belongs to, or "turn-back" if the operation is being
	// undone.
	Step string `json:"step"`
	// Host is the host that it concerns, Member the ID of a member.
	Host   string `json:"host,omitempty"`
	Member string `json:"member,omitempty"`
	// Peer is the peer URL of a member.
	Peer string `json:"peer,omitempty"`
	// To is the new grade, for regrade.
	To fitness.Grade `json:"to,omitempty"`
	// Outcome is how the operation ended, for finish.
	Outcome Outcome `json:"outcome,omitempty"`
	// Why is the reason.
	Why string `json:"why"`
}

// String is "fence h3: it must not start again".
func (a Act) String() string {
	s := string(a.Verb)
	if a.Host != "" {
		s += " " + a.Host
	}
	return fmt.Sprintf("%s: %s", s, a.Why)
}

// Changes reports whether the act changes anything outside the journal.
func (a Act) Changes() bool { return a.Verb != Wait && a.Verb != Finish }

// An order has a deadline, after which its agent changes nothing more. The controller waits a little
// longer before it concludes that the order had no effect, because the host's report may be some seconds old.
const (
	// orderTime is the time until an ordinary order's deadline. It is a little shorter than callTime.
	orderTime = 25 * time.Second
	// joinOrderTime is for the start of a server that joins by itself. The host first fetches K3s's
	// settings from each voter and stops K3s's agent, which is slow on slow links.
	joinOrderTime = 2 * time.Minute
	// joinCallTime is callTime for such a start.
	joinCallTime = joinOrderTime + callTime
)

// OrderDeadline returns the deadline of an order that is decided on these inputs, by the controller's clock.
func (in Inputs) OrderDeadline(v Verb) time.Time {
	if v == StartMember && in.Policy.Distro().JoinsItself {
		return in.Now.Add(joinOrderTime)
	}
	return in.Now.Add(orderTime)
}

// callTime is longer than any call needs to take effect. etcd's own request timeout is 5 s + 2·E,
// 15 s with K3s's timing. A call that ended without an answer may still take effect until then.
const callTime = 30 * time.Second
