package kube

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Cordoned is on a Node that Suffrage has cordoned. Its value is the ID of the downtime, or
// membership.CordonEtcdOnly.
const Cordoned = "suffrage.io/cordoned"

// cordonableNode is a Node's metadata, and whether it is cordoned.
type cordonableNode struct {
	meta.PartialObjectMetadata
	Spec struct {
		Unschedulable bool `json:"unschedulable"`
	} `json:"spec"`
}

// cordon keeps new pods off a host's Node, and marks the Node with the downtime. A Node that somebody else
// has cordoned stays as it is, and so does that of an etcd-only server.
func (n *Nodes) cordon(ctx context.Context, host, downtime string) error {
	return n.updateCordon(ctx, host, func(node cordonableNode) (mark any, unschedulable, change bool) {
		ownMark := node.Annotations[Cordoned]
		ofOtherDowntime := ownMark != "" && ownMark != downtime && ownMark != membership.CordonEtcdOnly
		return downtime, true, !node.Spec.Unschedulable || ofOtherDowntime
	})
}

// Uncordon undoes the cordon of a downtime, and of earlier ones that nobody undid. It leaves alone a Node
// that somebody else has cordoned.
func (n *Nodes) Uncordon(ctx context.Context, host, downtime string) error {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
	defer cancel()
	err := n.updateCordon(ctx, host, func(node cordonableNode) (mark any, unschedulable, change bool) {
		ownMark := node.Annotations[Cordoned]
		return nil, false, ownMark != "" && ownMark <= downtime // IDs begin with their time
	})
	if errors.Is(err, errNoNode) {
		return nil
	}
	return err
}

// UncordonRestored undoes the cordons that a snapshot brought back, because their maintenance or operation
// has ended with the old cluster. That includes those of etcd-only servers, which return as full ones.
// It returns the hosts whose Nodes it has uncordoned.
func (n *Nodes) UncordonRestored(ctx context.Context) (hosts []string, err error) {
	nodes, err := n.listMetadata(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		mark := node.Annotations[Cordoned]
		if mark == "" {
			continue
		}
		if err := n.Uncordon(ctx, node.Name, mark); err != nil {
			return hosts, err
		}
		hosts = append(hosts, node.Name)
	}
	return hosts, nil
}

// updateCordon reads a Node, and writes the cordon and the mark that decide returns for it. It starts
// again if somebody else wrote the Node in between.
func (n *Nodes) updateCordon(ctx context.Context, host string, decide func(cordonableNode) (mark any, unschedulable, change bool)) error {
	for range patchAttempts {
		node, err := readNode[cordonableNode](ctx, n, fullObjects, host)
		if err != nil {
			return err
		}
		mark, unschedulable, change := decide(node)
		if !change {
			return nil
		}
		err = n.patchNode(ctx, host, map[string]any{
			"metadata": map[string]any{"resourceVersion": node.ResourceVersion, "uid": node.UID, "annotations": map[string]any{Cordoned: mark}},
			"spec":     map[string]any{"unschedulable": unschedulable},
		})
		if !apierrors.IsConflict(err) {
			return err
		}
	}
	return fmt.Errorf("write Node %s: others write to it all the time", host)
}
