package fitness

// ServerFacts are the state of the etcd that an agent starts, stops and fences.
type ServerFacts struct {
	// Role is that of the host's role file: "voter" or "standby".
	Role string `json:"role"`
	// Fenced: the server cannot start, and a test start proved that.
	Fenced bool `json:"fenced"`
	// Unproven: there is a fence, but no test start has proved it yet.
	Unproven bool `json:"unproven,omitempty"`
	// Running: the server's process runs.
	Running bool `json:"running"`
	// Starts is the number of starts since the fence.
	Starts int `json:"starts"`
	// Datastore: there is one where the server looks for it.
	Datastore bool `json:"datastore"`
	// Member is the ID of the datastore's member; absent if it cannot be read.
	Member string `json:"member,omitempty"`
	// DatastoreDir is the directory of a K3s server's datastore.
	DatastoreDir string `json:"datastore_dir,omitempty"`
	// Term is the highest term of the lease that the host has seen.
	Term uint64 `json:"term"`
	// ChecksOrders: the agent checks each order against the Lease and its deadline.
	ChecksOrders bool `json:"checks_orders,omitempty"`
	// CanStoreSwap: once this voter has stored a swap, its server does not start as a new member.
	CanStoreSwap bool `json:"can_store_swap,omitempty"`
	// LeavesGently: an undo can move this voter's clients away before it removes the member.
	LeavesGently bool `json:"leaves_gently,omitempty"`
	// StoredSwap is the ID of the operation that it has stored.
	StoredSwap string `json:"stored_swap,omitempty"`
	// Snapshots are those that were saved for operations and verified.
	Snapshots []SnapshotFacts `json:"snapshots,omitempty"`
	// Grade is how much of a K3s server runs here, or would run after its next start. It is
	// absent for an etcd without K3s, and while it is unknown.
	Grade Grade `json:"grade,omitempty"`
	// Stepped: Suffrage made the server etcd-only. If the owner did, it is absent.
	Stepped bool `json:"stepped,omitempty"`
	// Kubelet: the K3s server runs a kubelet, because disable-agent is not set.
	Kubelet bool `json:"kubelet,omitempty"`
	// JoinError is the last error in K3s's log since Suffrage started the server. It is absent once
	// the server runs as a member.
	JoinError string `json:"join_error,omitempty"`
	// Checks is whether the K3s server's API server and kubelet work.
	Checks *ServerChecks `json:"checks,omitempty"`
}

// ServerChecks are what an agent finds when it asks its own K3s server.
type ServerChecks struct {
	// APIServer is why the API server is not ready; absent if it is.
	APIServer string `json:"api_server,omitempty"`
	// Kubelet is why the kubelet does not work; absent if it does, or if the server runs none.
	Kubelet string `json:"kubelet,omitempty"`
	// Misrouted: K3s sends the kubelet to a server without an API server. Only a restart ends that.
	Misrouted bool `json:"misrouted,omitempty"`
}

// Barred reports whether there is a fence, proven or not. Either kind keeps a voter from starting again. To
// be sure that nothing can start, use Fenced, which only a proven fence sets.
func (s ServerFacts) Barred() bool { return s.Fenced || s.Unproven }

// AtRest reports whether nothing is left of a vote: no process, no datastore, and a proven
// fence against any start.
func (s ServerFacts) AtRest() bool {
	return !s.Running && !s.Datastore && s.Fenced && s.Role != "voter"
}

// Grade is how much of a server a host runs.
type Grade string

const (
	Full Grade = "full"
	// EtcdOnly: it keeps its vote and runs no API server.
	EtcdOnly Grade = "etcd-only"
)

// SnapshotFacts are a verified snapshot on a host.
type SnapshotFacts struct {
	Operation string `json:"operation"`
	File      string `json:"file"`
	Revision  int64  `json:"revision"`
	Size      int64  `json:"size"`
	Hash      string `json:"hash"`
}
