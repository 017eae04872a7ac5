package fleet

import (
	"context"
	"net/url"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/identity"
)

// VoterHosts reads the member list through a quorum, and names the voters' hosts by their peer addresses.
func VoterHosts(ctx context.Context, client *clientv3.Client, roster *identity.Roster) (names []string, err error) {
	list, err := client.MemberList(ctx)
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
