package kube

import "context"

// Member returns the name of the etcd member that K3s has written on a Node, or "". K3s deletes the name
// once the member is removed. Prefer etcd's member list. This is for a host that cannot read that list,
// because K3s gives etcd's certificates only to servers.
func (n *Nodes) Member(ctx context.Context, host string) (string, error) {
	node, err := n.readMetadata(ctx, host)
	if err != nil {
		return "", err
	}
	if _, isServer := node.Labels[etcdRole]; !isServer { // DemoteLost has no permission to remove the name
		return "", nil
	}
	return node.Annotations[k3sName], nil
}
