package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/kube"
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

// memberListTimeout bounds the read of the member list.
const memberListTimeout = 15 * time.Second

// MemberRole returns this host's role in etcd, or "" if it is not a member.
func MemberRole(ctx context.Context, s settings.Settings) (string, error) {
	ctx, cancel := rtt.WithTimeout(ctx, memberListTimeout, callTrips)
	defer cancel()
	roster, err := s.HostList().Load()
	if err != nil {
		return "", err
	}
	if _, listed := roster.ByName(s.Host); !listed && s.RosterFile() == s.HostList().List {
		return "", nil // a voter cannot be removed from the signed list, and etcd may refuse this host now
	}
	if len(s.Etcd.Endpoints) == 0 {
		return "", errors.New("etcd.endpoints are not set, so there is nobody to ask")
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return "", err
	}
	client, err := s.Etcd.Client()
	if err != nil && s.Distro().Embedded {
		return memberRoleOnNode(ctx, s)
	}
	if err != nil {
		return "", err
	}
	defer client.Close()
	list, err := client.MemberList(ctx) // linearizable: a quorum has it
	if err != nil {
		return "", fmt.Errorf("read the member list of %v: %w", s.Etcd.Endpoints, errors.Join(err, s.ExplainTimeout()))
	}
	name := HostOf(roster)
	for _, m := range list.Members {
		mine := m.Name == s.Host
		for _, peer := range m.PeerURLs {
			u, err := url.Parse(peer)
			mine = mine || err == nil && name(u.Hostname()) == s.Host
		}
		switch {
		case mine && m.IsLearner:
			return "learner", nil
		case mine:
			return "voter", nil
		}
	}
	return "", nil
}

// memberRoleOnNode reads the role from the Node, for a K3s host without etcd's certificates.
func memberRoleOnNode(ctx context.Context, s settings.Settings) (string, error) {
	server, err := s.Kubernetes.Server()
	if err != nil {
		return "", fmt.Errorf("kubernetes: %w", err)
	}
	nodes, err := kube.New(server)
	if err != nil {
		return "", err
	}
	defer nodes.Close()
	member, err := nodes.Member(ctx, s.Host)
	if err != nil || member == "" {
		return "", err
	}
	return "member (" + member + ", by its Node)", nil
}
