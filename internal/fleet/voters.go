package fleet

import (
	"context"
	"net/url"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/identity"
)

// VoterHosts names the voters' hosts by their peer addresses. Without options it reads the member list through a quorum.
func VoterHosts(ctx context.Context, client *clientv3.Client, roster *identity.Roster, options ...clientv3.OpOption) (names []string, err error) {
	list, err := client.MemberList(ctx, options...)
	if err != nil {
		return nil, err
	}
	hostOf := HostOf(roster)
	for _, m := range list.Members {
		for _, peer := range m.PeerURLs {
			if u, err := url.Parse(peer); err == nil && !m.IsLearner && hostOf(u.Hostname()) != "" {
				names = append(names, hostOf(u.Hostname()))
				break
			}
		}
	}
	return names, nil
}

// IsVoter asks any one member of etcd whether a host votes, so it needs no quorum. A host without etcd's certificates
// asks Kubernetes instead, where only a full server counts. path is the settings file.
func IsVoter(ctx context.Context, path, host string) (bool, error) {
	f, err := OpenOrDelegate(path, nil)
	if err != nil {
		return false, err
	}
	defer f.Close()
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	if f.Delegates() {
		nodes, done, err := f.openNodes()
		if err != nil {
			return false, err
		}
		defer done()
		node, err := nodes.State(ctx, host)
		return node != nil && node.ControlPlane, err
	}
	voters, err := VoterHosts(ctx, f.KV, f.Roster(), clientv3.WithSerializable())
	return slices.Contains(voters, host), err
}
