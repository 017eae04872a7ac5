package membership

import (
	"time"

	"suffrage/fitness"
)

// Order is one verb for the etcd server of one host: SaveSnapshot, StoreSwap,
// StartMember, Fence, Unfence, Retire, Regrade or Restart. Reboot and Run are for the host
// itself, and their Operation is the ID of the downtime.
type Order struct {
	Verb Verb `json:"verb"`
	// Term is the sender's term of the Lease, 1 or more.
	Term      uint64 `json:"term"`
	Operation string `json:"operation"`
	// Member is the ID of the member that the order is about. StartMember joins with it. K3s gets none, because it
	// adds itself.
	Member string `json:"member,omitempty"`
	// Peers has the peer URLs by name. For StartMember they are those of all members, with the new one. With K3s,
	// Retire has those of the servers that K3s's agent can join. No other verb has any.
	Peers map[string]string `json:"peers,omitempty"`
	// To is the grade of Regrade.
	To fitness.Grade `json:"to,omitempty"`
	// WatchesKubelet: the sender of Regrade repeats it if the kubelet is misrouted afterwards. Agents of 0.3.0 require it.
	WatchesKubelet bool `json:"watches_kubelet,omitempty"`
	// SettingsFrom are the hosts whose K3s settings StartMember fetches first.
	SettingsFrom []string `json:"settings_from,omitempty"`
	// Deadline is when the order expires, by the sender's clock. The agent gets it as a duration, beside the
	// order. If it is zero, the agent allows 30 seconds.
	Deadline time.Time `json:"-"`
}
