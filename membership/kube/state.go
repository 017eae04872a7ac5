package kube

import (
	"context"
	"errors"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// The conditions that are read. EtcdIsVoter is K3s's, of a host whose K3s runs etcd.
const (
	conditionReady       = "Ready"
	conditionEtcdIsVoter = "EtcdIsVoter"
)

// statusNode is a Node's metadata, with its cordon, taints, resources and conditions, its kubelet's version and its boot ID.
type statusNode struct {
	meta.PartialObjectMetadata
	Spec struct {
		Unschedulable bool         `json:"unschedulable"`
		Taints        []core.Taint `json:"taints"`
	} `json:"spec"`
	Status struct {
		Allocatable core.ResourceList `json:"allocatable"`
		Conditions  []condition       `json:"conditions"`
		NodeInfo    struct {
			KubeletVersion string `json:"kubeletVersion"`
			BootID         string `json:"bootID"`
			OSImage        string `json:"osImage"`
		} `json:"nodeInfo"`
	} `json:"status"`
}

type condition struct {
	Type               string    `json:"type"`
	Status             string    `json:"status"`
	Reason             string    `json:"reason"`
	LastTransitionTime meta.Time `json:"lastTransitionTime"`
}

// State reads the conditions and roles of one Node. It returns nil if the host has no Node.
func (n *Nodes) State(ctx context.Context, host string) (*membership.Node, error) {
	w, err := readNode[statusNode](ctx, n, fullObjects, host)
	if errors.Is(err, errNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return new(w.toState()), nil
}

// toState converts the Node to the facts that decisions use. A condition that is neither True nor False
// becomes Unknown.
func (w statusNode) toState() (n membership.Node) {
	n.Kubelet = text.Cut(text.Line(w.Status.NodeInfo.KubeletVersion), maxWord)
	n.InDocker = strings.HasPrefix(w.Status.NodeInfo.OSImage, "K3s ") // K3s's package/Dockerfile
	n.Cordoned = w.Spec.Unschedulable && w.Annotations[Cordoned] == ""
	n.Zone = text.Cut(text.Line(w.Labels[core.LabelTopologyZone]), maxWord)
	n.Deleting = w.DeletionTimestamp != nil
	n.Pinned = w.Annotations[Pinned] == "true"
	n.MarkMistake, n.UnknownAnnotations = findMistake(w.PartialObjectMetadata), findUnknownKeys(w.PartialObjectMetadata)
	n.K3sCommand, _ = readK3sStart(w.Annotations)
	n.K3sSettings = readRunningSettings(w.Annotations)
	n.BootID = text.Cut(text.Line(w.Status.NodeInfo.BootID), maxWord)
	_, n.ControlPlane = w.Labels[k3sControlPlane]
	n.StaleEtcdRole = w.Labels[etcdRole] == "true" && w.Annotations[k3sName] == ""
	for _, c := range w.Status.Conditions {
		parsed := &membership.Condition{Status: c.Status, Reason: text.Cut(text.Line(c.Reason), maxWord), Since: c.LastTransitionTime.UTC()}
		switch c.Status {
		case "True", "False":
		default:
			parsed.Status = "Unknown"
		}
		switch c.Type {
		case conditionReady:
			n.Ready = parsed
		case conditionEtcdIsVoter:
			n.EtcdIsVoter = parsed
		}
	}
	return n
}

// maxWord bounds the reason of a condition, in bytes: it is one word.
const maxWord = 100
