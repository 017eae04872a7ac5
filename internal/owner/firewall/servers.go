package firewall

import (
	"context"
	"net/netip"
	"net/url"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
)

// findServers returns the addresses of etcd's members and K3s's servers. They need etcd's ports, whether they are on
// the host list or not. After an error some may be missing.
func findServers(ctx context.Context, s settings.Settings) ([]string, error) {
	if !s.Distro().MovesVotes { // the rules do not cover this etcd
		return nil, nil
	}
	readMembers := fleet.Begin(func() ([]string, error) { return listMembers(ctx, s) })
	var nodes []string
	var err error
	if s.Distro().Embedded {
		nodes, err = listServerNodes(ctx, s)
	}
	// The member list only adds to the others. A K3s agent cannot read it, and a new fleet has no etcd yet.
	members, _ := readMembers()
	return append(members, nodes...), err
}

// listMembers returns the peer addresses that any one member knows, so it needs no quorum.
func listMembers(ctx context.Context, s settings.Settings) (addresses []string, err error) {
	client, err := s.Etcd.Client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := s.WithEtcdTimeout(ctx)
	defer cancel()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	for _, m := range list.Members {
		for _, peer := range m.PeerURLs {
			if u, err := url.Parse(peer); err == nil {
				if address, err := netip.ParseAddr(u.Hostname()); err == nil {
					addresses = append(addresses, address.String())
				}
			}
		}
	}
	return addresses, nil
}

// listServerNodes also finds a K3s server without etcd, which is a client of the others' etcd.
func listServerNodes(ctx context.Context, s settings.Settings) ([]string, error) {
	server, err := s.Kubernetes.Server()
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.WithEtcdTimeout(ctx)
	defer cancel()
	return apiserver.ServerIPs(ctx, server)
}
