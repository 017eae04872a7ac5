package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// Node is what Kubernetes says of a host.
type Node struct {
	// Ready is the Node's condition of that name.
	Ready *Condition `json:"ready,omitempty"`
	// EtcdIsVoter is K3s's condition. It can be five minutes old, so the member list counts
	// instead.
	EtcdIsVoter *Condition `json:"etcd_is_voter,omitempty"`
	// Kubelet is the version of the kubelet that runs. With K3s it is that of K3s.
	Kubelet string `json:"kubelet,omitempty"`
	// K3sCommand is "server" or "agent": the role in which K3s has last reached the cluster after a start.
	K3sCommand string `json:"k3s_command,omitempty"`
	// K3sSettings are the cluster-wide settings of that start, if Suffrage has made the host a server. Each is "KEY:DIGEST",
	// with the digest of fitness.Facts.K3sSettings, and spaces separate them.
	K3sSettings string `json:"k3s_settings,omitempty"`
	// BootID is the boot in which the kubelet last reported.
	BootID string `json:"boot_id,omitempty"`
	// InDocker: its kubelet runs in K3s's container image.
	InDocker bool `json:"in_docker,omitempty"`
	// Zone is its label topology.kubernetes.io/zone.
	Zone string `json:"zone,omitempty"`
	// Deleting: somebody has deleted it, and a finalizer still holds it.
	Deleting bool `json:"deleting,omitempty"`
	// Cordoned: somebody other than Suffrage has cordoned it.
	Cordoned bool `json:"cordoned,omitempty"`
	// UntrustedMark: it is annotated as eligible, but that does not count, because a host may have set it.
	UntrustedMark bool `json:"untrusted_mark,omitempty"`
	// Pinned: an annotation pins its host.
	Pinned bool `json:"pinned,omitempty"`
	// MarkMistake is the first label or annotation that is nearly a mark.
	MarkMistake *MarkMistake `json:"mark_mistake,omitempty"`
	// UnknownAnnotations names those below suffrage.io/ that this version does not know. They have no effect.
	UnknownAnnotations string `json:"unknown_annotations,omitempty"`
	// ControlPlane: Kubernetes' API server runs there.
	ControlPlane bool `json:"control_plane,omitempty"`
	// ControlPlanePods names its pods that select control-plane nodes. They are read only if a plan
	// takes its API server.
	ControlPlanePods string `json:"control_plane_pods,omitempty"`
	// PinnedPods names the pods that a drain would not move away, each with the reason. They are read only if
	// a plan drains the host.
	PinnedPods string `json:"pinned_pods,omitempty"`
	// PodsError is why those could not be read.
	PodsError string `json:"pods_error,omitempty"`
	// ClosedBudget: a disruption budget holds one of those pods, so the drain may last until its timeout.
	ClosedBudget bool `json:"closed_budget,omitempty"`
	// LastBalancer is its static pod of a load balancer, such as kube-vip, if no other server would have that pod. It is read
	// only if a plan takes its API server.
	LastBalancer string `json:"last_balancer,omitempty"`
	// StaleEtcdRole: it has K3s's role etcd, but names no member.
	StaleEtcdRole bool `json:"stale_etcd_role,omitempty"`
	// Upgrade is the unfinished pod of system-upgrade-controller there. It is read only before an operation
	// begins, and before a voter is stopped.
	Upgrade string `json:"upgrade,omitempty"`
}

// Condition is a condition of a Node.
type Condition struct {
	// Status is "True", "False" or "Unknown".
	Status string `json:"status"`
	Reason string `json:"reason,omitempty"`
	// Since is when the Status last changed, by the clock of Kubernetes.
	Since time.Time `json:"since,omitzero"`
}

// Is reports whether the condition is met.
func (c Condition) Is() bool { return c.Status == "True" }

// String is "False (KubeletNotReady) since 2026-07-01T12:00:00Z".
func (c Condition) String() string {
	s := c.Status
	if c.Reason != "" {
		s += " (" + c.Reason + ")"
	}
	if !c.Since.IsZero() {
		s += " since " + text.ShortUTC(c.Since)
	}
	return s
}

// checkNodeReady says that a host's Node is not Ready, or returns nil. A candidate is refused then. A
// voter keeps its vote, because etcd works without the kubelet.
func (h *Host) checkNodeReady() *Refusal {
	if h == nil || h.Node == nil || h.Node.Ready == nil || h.Node.Ready.Is() {
		return nil
	}
	return new(hold(HostNotReady, h.Name, fmt.Sprintf("%s's Node is not Ready: %s", h.Name, h.Node.Ready), describeNodeAdvice(h.Name)).
		about("node"))
}

// whyNotBackAsAgent says why a former K3s server runs no pods yet, or returns "". Its Node's condition alone cannot tell,
// because that stays Ready for 50 s without a kubelet.
func (h *Host) whyNotBackAsAgent() string {
	switch {
	case h == nil || !h.Reachable || h.Node == nil || h.Node.K3sCommand == "":
		return ""
	case h.Node.K3sCommand == "server":
		return "the K3s agent on " + h.Name + " has not reached a server"
	case h.checkNodeReady() != nil:
		return h.Name + "'s Node is not Ready again"
	}
	return ""
}

// describeNodeAdvice is the next step for a host whose Node is not Ready.
func describeNodeAdvice(host string) advice.Text {
	return advice.Textf("find the cause: %s", advice.Run("kubectl describe node %s", host))
}

// checkStaleNode refuses a host that has rebooted during its maintenance, until its kubelet reports the new
// boot. Kubernetes calls such a Node Ready for another 50 s, even if no kubelet starts.
func (h *Host) checkStaleNode(d *Downtime) *Refusal {
	if d == nil || d.Host != h.Name || d.Boot == "" {
		return nil
	}
	rebooted := h.Reachable && h.Facts.System.BootID != d.Boot
	if !rebooted || h.Node == nil || h.Node.BootID != d.Boot {
		return nil
	}
	return new(hold(HostNotReady, h.Name, h.Name+"'s kubelet has not reported since the reboot", describeNodeAdvice(h.Name)))
}

// runsKubelet reports whether the host's K3s server runs a kubelet. The oldest agents do not report
// the kubelet, so the Node counts too.
func (h *Host) runsKubelet() bool {
	return h != nil && (h.Facts.Server != nil && h.Facts.Server.Kubelet || h.Node != nil && h.Node.Kubelet != "")
}

// hasUncheckedKubelet reports whether the host's K3s server runs a kubelet, and has no checks, as in some recorded
// inputs. Such a server must not stay etcd-only: K3s can send the kubelet to the host's own stopped
// API server, and the pods are evicted.
func (h *Host) hasUncheckedKubelet() bool {
	s := h.server()
	return s != nil && s.Checks == nil && h.runsKubelet()
}

// failsToServe reports whether the API server or the kubelet of a K3s server does not work. Without checks it is false.
func failsToServe(s *fitness.ServerFacts) bool {
	return s != nil && s.Checks != nil && (lacksAPIServer(s) || s.Checks.Kubelet != "")
}

// lacksAPIServer reports whether a server with checks should run an API server, and that is not ready.
func lacksAPIServer(s *fitness.ServerFacts) bool {
	return s.Checks.APIServer != "" && s.Grade != fitness.EtcdOnly
}

// whyNotServing says what does not work on a K3s server, besides etcd. It is empty unless the server fails to serve.
func whyNotServing(s *fitness.ServerFacts) string {
	switch {
	case !failsToServe(s):
		return ""
	case lacksAPIServer(s):
		return "its API server is not ready: " + s.Checks.APIServer
	}
	return "its kubelet does not work: " + s.Checks.Kubelet
}

func (h *Host) isNodeDeleting() bool { return h != nil && h.Node != nil && h.Node.Deleting }
