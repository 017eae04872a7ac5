package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"suffrage/membership"
)

// K3s writes these on the Node of a server with an API server, and never removes them. Stale ones do
// harm. kube-vip chooses the hosts for its address by the label. `k3s secrets-encrypt` fails unless all
// Nodes with the label have the same hash.
// Older K3s, such as 1.32, also writes k3sMaster.
const (
	k3sControlPlane = "node-role.kubernetes.io/control-plane"
	k3sMaster       = "node-role.kubernetes.io/master"
	k3sHash         = "k3s.io/encryption-config-hash"
)

// Withdraw cancels an operation's removal request. It checks the Lease after it has read the Node, as
// Request does. So a former holder cannot cancel a request of the next one.
//
// On a host without a member it cancels any request, because K3s would act on it as soon as the host has
// a member again. That Node also loses its roles. K3s needs the role etcd only to remove a member, and a
// server writes it again when it starts (pkg/etcd/metadata_controller.go).
func (q *Requester) Withdraw(ctx context.Context, host, operation string) error {
	members, err := q.Members(ctx)
	memberGone := err == nil && !slices.ContainsFunc(members, func(m membership.Member) bool { return m.Host == host })
	err = q.Nodes.withdrawRemoval(ctx, host, memberGone, func(existing membership.Removal) error {
		if existing.Operation != operation && !memberGone {
			return fmt.Errorf("it is of operation %q, not of %s", existing.Operation, operation)
		}
		return q.Check(ctx)
	})
	if err != nil || !memberGone {
		return err
	}
	return q.removeServerRoles(ctx, host)
}

// Demotion is what DemoteLost did to the Node of one host.
type Demotion struct {
	Host string
	// Denied are the labels that stay, because Kubernetes denied their removal.
	Denied []string
}

// DemoteLost removes the roles of a server from each Node that has no member. A restore brings such Nodes back.
// The CA trusts the role etcd, and an agent that takes over the name would inherit it.
//
// It lists the members again for each Node, because servers may join meanwhile.
func (n *Nodes) DemoteLost(ctx context.Context, listMembers func(context.Context) ([]membership.Member, error)) (done []Demotion, err error) {
	nodes, err := n.listMetadata(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if _, isServer := node.Labels[etcdRole]; !isServer {
			continue
		}
		members, err := listMembers(ctx)
		if err != nil {
			return done, err
		}
		isOfNode := func(m membership.Member) bool {
			return m.Host == node.Name || m.Name != "" && m.Name == node.Annotations[k3sName]
		}
		if slices.ContainsFunc(members, isOfNode) {
			continue
		}
		denied, err := n.demoteWithoutLease(ctx, node.Name)
		if err != nil {
			return done, err
		}
		done = append(done, Demotion{node.Name, denied})
	}
	return done, nil
}

// demoteWithoutLease removes the roles of a server from a Node, and returns the labels that stay.
func (n *Nodes) demoteWithoutLease(ctx context.Context, host string) (denied []string, err error) {
	q := Requester{Nodes: n, Check: context.Context.Err}
	if err := q.removeServerRoles(ctx, host); err != nil {
		return nil, err
	}
	node, err := n.readMetadata(ctx, host)
	if errors.Is(err, errNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, label := range []string{etcdRole, k3sControlPlane, k3sMaster} {
		if _, stays := node.Labels[label]; stays {
			denied = append(denied, label)
		}
	}
	return denied, nil
}

// removeServerRoles removes the role etcd last, so that a second try finds what the first one has left.
func (q *Requester) removeServerRoles(ctx context.Context, host string) error {
	if err := q.Demote(ctx, host); err != nil {
		return err
	}
	return q.removeRole(ctx, host, etcdRole)
}

// patchAttempts limits the attempts to write a Node that others keep changing.
const patchAttempts = 5

// Withdraw cancels the removal request on a Node, unless allow returns an error. It removes all
// annotations of the removal, and reads the Node again to confirm that. A missing Node is no error.
func (n *Nodes) Withdraw(ctx context.Context, host string, allow func(membership.Removal) error) error {
	return n.withdrawRemoval(ctx, host, false, allow)
}

// withdrawRemoval removes the annotations of a removal request from a Node, unless allow returns an
// error. With memberGone, the name of the removed member stays. K3s then lets the Node be deleted even
// with the role etcd, and ignores a request that a restored snapshot brings back.
func (n *Nodes) withdrawRemoval(ctx context.Context, host string, memberGone bool, allow func(membership.Removal) error) error {
	fail := func(err error) error { return fmt.Errorf("kube: withdraw removal of %s: %w", host, err) }
	gone := map[string]any{k3sRemove: nil, removalAnnotation: nil}
	if !memberGone {
		gone[k3sRemoved] = nil
	}
	for range patchAttempts {
		node, err := n.readMetadata(ctx, host)
		if errors.Is(err, errNoNode) {
			return nil
		}
		if err != nil {
			return fail(err)
		}
		existing, found := parseRemoval(node)
		if !found {
			return nil
		}
		if err := allow(existing); err != nil {
			return fail(err)
		}
		err = n.patchMetadataIfUnchanged(ctx, node, gone)
		if err != nil && !apierrors.IsConflict(err) {
			return fail(err)
		}
		// The next pass confirms the write, or retries it after a conflict.
	}
	return fail(errors.New("others write to its Node all the time"))
}

// Demote removes the control-plane labels and the encryption hash from a host's Node. K3s writes them
// whenever an API server starts, and leaves them when the server starts without one.
func (q *Requester) Demote(ctx context.Context, host string) error {
	if err := q.removeRole(ctx, host, k3sControlPlane, k3sHash); err != nil {
		return err
	}
	return q.removeRole(ctx, host, k3sMaster)
}

// removeRole removes one label from a Node, with the annotations that belong to it. Older rules of
// deploy/kubernetes-k3s allow only some labels, or none. So each label has its own write, and a
// denial does not hold up an operation.
func (q *Requester) removeRole(ctx context.Context, host, label string, annotations ...string) error {
	fail := func(err error) error { return fmt.Errorf("kube: remove label %s from Node %s: %w", label, host, err) }
	for range patchAttempts {
		node, err := q.Nodes.readMetadata(ctx, host)
		if errors.Is(err, errNoNode) {
			return nil
		}
		if err != nil {
			return fail(err)
		}
		gone := map[string]any{}
		for _, name := range annotations {
			if _, there := node.Annotations[name]; there {
				gone[name] = nil
			}
		}
		if _, there := node.Labels[label]; !there && len(gone) == 0 {
			return nil
		}
		if err := q.Check(ctx); err != nil {
			return fail(err)
		}
		switch err := q.Nodes.patchMetadataIfUnchanged(ctx, node, gone, label); {
		case apierrors.IsInvalid(err), apierrors.IsForbidden(err):
			return nil
		case err != nil && !apierrors.IsConflict(err):
			return fail(err)
		}
	}
	return fail(errors.New("others write to it all the time"))
}
