package fleet

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/service/agent"
	"suffrage/membership/etcd"
)

// AskAboutDatastore asks the hosts what has become of the cluster of K3s's datastore. It needs no host list, no key and no
// quorum, and changes nothing. more are hosts to ask beside the listed ones and the datastore's members.
func AskAboutDatastore(ctx context.Context, s settings.Settings, more ...netip.Addr) (f nextstart.Fleet) {
	roster, rosterErr := s.HostList().Load()
	answers := Begin(func() ([]nextstart.Answer, error) { return askForMembers(ctx, s, roster, more), nil })

	if rosterErr != nil {
		_, err := os.Lstat(s.HostList().ReplacedFile())
		f.HasUncheckedProof = err == nil && !errors.Is(rosterErr, fs.ErrNotExist)
	} else {
		isUnlisted := Begin(func() (bool, error) { return IsUnlisted(ctx, s), nil })
		f.Replacement, f.HasUncheckedProof = findReplacement(ctx, s, roster)
		f.IsUnlisted, _ = isUnlisted()
	}

	f.Answers, _ = answers()
	return f
}

// findReplacement returns the proof of a restore that this host or another one has. isClaimed is true if there is only one
// that would not keep this host's server from starting.
func findReplacement(ctx context.Context, s settings.Settings, roster *identity.Roster) (proven *nextstart.Replacement, isClaimed bool) {
	key, _ := identity.LoadKey(s.KeyFile()) // without it, only the stored proof counts
	proofs := collectReplacements(ctx, s, key, roster)
	if len(proofs) == 0 {
		return nil, false
	}
	s, here, ob := observeForProofs(ctx, s, roster, proofs...)
	proof := findBindingProof(ctx, s, roster, proofs, ob, here)
	if proof == nil {
		return nil, slices.ContainsFunc(proofs, identity.Replacement.IsCredible)
	}
	host, address := locateRestore(roster, *proof)
	return &nextstart.Replacement{Host: host, Address: address, Cluster: proof.Cluster}, false
}

// IsUnlisted asks the other hosts whether they have taken this one off their list.
func IsUnlisted(ctx context.Context, s settings.Settings) bool {
	key, keyErr := identity.LoadKey(s.KeyFile())
	list, listErr := s.HostList().LoadList()
	if keyErr != nil || listErr != nil {
		return false
	}
	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	agents := agent.NewClient(key, list.Roster)
	defer agents.Close()
	return WasRemoved(ctx, agents, list, s.Host)
}

// askForMembers asks each host by itself, because they may serve different clusters. roster may be nil.
func askForMembers(ctx context.Context, s settings.Settings, roster *identity.Roster, more []netip.Addr) (all []nextstart.Answer) {
	var pending []func() (nextstart.Answer, error)
	for _, endpoint := range listEtcdEndpoints(s, roster, more) {
		pending = append(pending, Begin(func() (nextstart.Answer, error) { return readMembers(ctx, s.Etcd, endpoint) }))
	}

	for _, wait := range pending {
		if a, err := wait(); err == nil {
			a.Host = cmp.Or(HostOf(roster)(a.Address), a.Address)
			all = append(all, a)
		}
	}
	return all
}

// listEtcdEndpoints includes the datastore's own members, because a host that has left has no host list.
func listEtcdEndpoints(s settings.Settings, roster *identity.Roster, more []netip.Addr) []string {
	var addresses []string
	for _, address := range more {
		addresses = append(addresses, address.String())
	}
	for _, h := range roster.Hosts() {
		addresses = append(addresses, h.Address.String())
	}
	if proof := s.HostList().KeptReplacement(roster); proof != nil && proof.Address.IsValid() {
		addresses = append(addresses, proof.Address.String())
	}
	own, others, _ := member.ListedIn(s.Member.DataDir) // there may be none, or etcd has it open
	for _, m := range append(others, own) {
		for _, peer := range m.PeerURLs {
			addresses = append(addresses, additions.HostOf(peer))
		}
	}

	endpoints := slices.Concat(s.Etcd.Endpoints, localetcd.Endpoints())
	for _, address := range addresses {
		endpoints = append(endpoints, clientURL(address))
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints)
}

func clientURL(address string) string { return "https://" + net.JoinHostPort(address, "2379") }

// memberListWait outlasts an election of K3s's etcd, so that one does not pass for a lost quorum.
const memberListWait = 12 * time.Second

var errNothingListens = errors.New("nothing listens there")

// callEtcdAt makes calls to one endpoint alone. It fails at once where nothing listens.
func callEtcdAt(ctx context.Context, cfg etcd.Config, endpoint string, call func(context.Context, *clientv3.Client) error) error {
	dialing, stopDialing := rtt.WithTimeout(ctx, time.Duration(cfg.Timeout), rtt.Connect)
	defer stopDialing()
	if !AcceptsPeers(dialing, endpoint) {
		return errNothingListens
	}

	cfg.Endpoints = []string{endpoint}
	client, err := cfg.Client()
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := rtt.WithTimeout(ctx, memberListWait, callTrips)
	defer cancel()
	return call(ctx, client)
}

func readMembers(ctx context.Context, cfg etcd.Config, endpoint string) (a nextstart.Answer, err error) {
	err = callEtcdAt(ctx, cfg, endpoint, func(ctx context.Context, client *clientv3.Client) error {
		list, err := client.MemberList(ctx) // linearizable: a quorum has it
		if err != nil {
			return err
		}

		a = nextstart.Answer{Address: additions.HostOf(endpoint), Cluster: strconv.FormatUint(list.Header.ClusterId, 16)}
		for _, m := range list.Members {
			a.Members = append(a.Members, strconv.FormatUint(m.ID, 16))
		}
		return nil
	})
	return a, err
}

// IsInOperation reports whether an open operation changes this host's role. It is false if that cannot be read.
func IsInOperation(ctx context.Context, s settings.Settings) bool {
	f, err := New(s, nil, nil, nil)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it has only read
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	open, _, err := f.Lease.Open(ctx)
	return err == nil && open != nil && slices.Contains(open.About(), s.Host)
}
