package admission

import (
	"net/netip"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// DefaultPort is where the CA listens for hosts. The ports 7401 to 7403 and 7405 to 7407 serve metrics, the
// web UI and FleetLock, perhaps at the same address.
const DefaultPort = 7404

// maxRequest and maxAnswer limit the size of a request and of an answer, in bytes.
const (
	maxRequest = 16 << 10
	maxAnswer  = 1 << 20
)

// Request is what a host sends to the CA in order to join, renew, move or leave.
type Request struct {
	// Secret is the code's secret, in hexadecimal digits. It is empty if the host has no code.
	Secret string `json:"secret,omitempty"`
	// Certificate is the certificate signing request, in PEM. It has the host's name, address and key.
	Certificate string `json:"certificate_request"`
	// Port is where the host's agent listens.
	Port uint16 `json:"port"`
	// Software and Etcd are versions, and Now is this host's clock.
	Software string    `json:"software"`
	Etcd     string    `json:"etcd"`
	Now      time.Time `json:"now"`
	// K3s identifies the cluster of the K3s that runs on this host (apiserver.ClusterOf). It is empty if
	// none runs.
	K3s string `json:"k3s,omitempty"`
	// Founded says that the fleet's first cluster exists. Only a host that leaves sets it.
	Founded bool `json:"founded,omitempty"`

	root  *identity.Root // from rootHeader
	proof []byte         // from proofHeader
}

// rootHeader has the public half of a new host's root key. The CA refuses a Request with a field that it does not know.
const rootHeader = "Suffrage-Root"

// Answer is what the CA sends to a host that it accepts. After a renewal it has only the certificate and
// the kubeconfig.
type Answer struct {
	// List is the signed list, with this host on it.
	List string `json:"list,omitempty"`
	// Authority and Certificate are ca.crt and host.crt.
	Authority   string `json:"authority,omitempty"`
	Certificate string `json:"certificate"`
	// Kubeconfig is for the API server of a fleet whose etcd K3s runs. It is empty in other fleets.
	Kubeconfig string `json:"kubeconfig,omitempty"`
}

// Reason is a stable word for why the CA refuses a request.
type Reason string

// Reasons of a Refused.
const (
	Waits      Reason = "waits"       // the owner has not confirmed it yet
	WrongCode  Reason = "wrong-code"  // no invitation has it
	LateCode   Reason = "late-code"   // it is too old
	UsedCode   Reason = "used-code"   // another host used it
	OtherEtcd  Reason = "other-etcd"  // a first voter has another minor release of etcd
	OtherClock Reason = "other-clock" // this host's clock is off
	OtherK3s   Reason = "other-k3s"   // this host is not in the K3s cluster that runs the fleet's etcd
	Taken      Reason = "taken"       // the name, address or key is on the list already
	NewKey     Reason = "new-key"     // the owner has not confirmed the key of this reinstalled server yet
	Busy       Reason = "busy"        // too many tries
	NotListed  Reason = "not-listed"  // the list does not have the host with this name, address and key
	NotOwner   Reason = "not-owner"   // a command of the owner does not come from root on a voter
	Malformed  Reason = "malformed"   // this version cannot read the request or the answer
	Failed     Reason = "failed"      // the CA had an error
)

// Refused is the CA's answer to a request that it refuses.
type Refused struct {
	Reason Reason `json:"reason"`
	Text   string `json:"text"`
	// Parts is Text with its commands as values.
	Parts advice.Text `json:"advice,omitempty"`
	// Successor tells a host that Waits where the CA is about to move.
	Successor netip.AddrPort `json:"successor,omitzero"`
	// SawProof tells a host whose name or address is Taken that the CA has considered its Proof. Only 0.3.0 reads it.
	SawProof bool `json:"saw_proof,omitempty"`
}

// newRefused returns a Refused whose text is formatted as by advice.Textf.
func newRefused(reason Reason, format string, values ...any) *Refused {
	why := advice.Textf(format, values...)
	return &Refused{Reason: reason, Text: why.Plain(), Parts: why.OmitIfWords()}
}

// Advice returns the refusal's text as a value.
func (r *Refused) Advice() advice.Text { return r.Parts.Or(r.Text) }

func (r *Refused) Error() string { return r.Advice().String() }
