package admission

import (
	"net/netip"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// DefaultPort is where the authority listens for hosts. 7401 to 7403 and 7405 to 7407 are those of metrics, the page and FleetLock,
// which may be at the same address.
const DefaultPort = 7404

// maxRequest and maxAnswer bound what is read, in bytes.
const (
	maxRequest = 16 << 10
	maxAnswer  = 1 << 20
)

// Request is what a new host sends.
type Request struct {
	// Secret is the code's, in hexadecimal digits. Empty: the host has no code, and asks.
	Secret string `json:"secret,omitempty"`
	// Certificate asks for this host's certificate, in PEM. It has the host's name, address and key.
	Certificate string `json:"certificate_request"`
	// Port is the agent's.
	Port uint16 `json:"port"`
	// Software and Etcd are versions, and Now is this host's clock.
	Software string    `json:"software"`
	Etcd     string    `json:"etcd"`
	Now      time.Time `json:"now"`
	// K3s names the cluster of the K3s that runs on this host (apiserver.ClusterOf), empty where
	// none does.
	K3s string `json:"k3s,omitempty"`
	// Founded is OwnerRequest.Founded, of a host that leaves.
	Founded bool `json:"founded,omitempty"`

	root *identity.Root // from rootHeader
}

// rootHeader has the public half of a new host's root key. An older CA would refuse it as a field of Request.
const rootHeader = "Suffrage-Root"

// Answer is what a host gets that is let in. One that renews gets only what it renews.
type Answer struct {
	// List is the signed list, with this host on it.
	List string `json:"list,omitempty"`
	// Authority and Certificate are ca.crt and host.crt.
	Authority   string `json:"authority,omitempty"`
	Certificate string `json:"certificate"`
	// Kubeconfig is for the API server of a fleet whose etcd K3s runs. Empty: it is another fleet.
	Kubeconfig string `json:"kubeconfig,omitempty"`
}

// Reason is a stable word for why a host is not let in.
type Reason string

// Reasons of a Refused.
const (
	Waits      Reason = "waits"       // the owner has not confirmed it yet
	WrongCode  Reason = "wrong-code"  // no invitation has it
	LateCode   Reason = "late-code"   // it is too old
	UsedCode   Reason = "used-code"   // another host used it
	OtherEtcd  Reason = "other-etcd"  // this host has another version
	OtherClock Reason = "other-clock" // this host's clock is off
	OtherK3s   Reason = "other-k3s"   // K3s runs the fleet's etcd, and not the same cluster's here
	Taken      Reason = "taken"       // the name, address or key is on the list already
	Busy       Reason = "busy"        // too many tries
	NotListed  Reason = "not-listed"  // it asks for a new certificate, and is not on the list like this
	NotOwner   Reason = "not-owner"   // a command of the owner does not come from root on a voter
	Malformed  Reason = "malformed"   // no request of this version
	Failed     Reason = "failed"      // the authority could not do it
)

// Refused is the answer to a host that is not let in.
type Refused struct {
	Reason Reason `json:"reason"`
	Text   string `json:"text"`
	// Parts is Text with its commands as values. Older versions send none.
	Parts advice.Text `json:"advice,omitempty"`
	// Successor tells a host that Waits where the CA is about to move. Older versions send none.
	Successor netip.AddrPort `json:"successor,omitzero"`
}

func newRefused(reason Reason, format string, values ...any) *Refused {
	why := advice.Textf(format, values...)
	return &Refused{Reason: reason, Text: why.Plain(), Parts: why.OmitIfWords()}
}

// Advice returns the refusal's text as a value.
func (r *Refused) Advice() advice.Text { return r.Parts.Or(r.Text) }

func (r *Refused) Error() string { return r.Advice().String() }
