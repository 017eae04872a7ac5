package readdress

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

const (
	// ownerTimeout is how long the owner has to run the command on the other voters.
	ownerTimeout = time.Hour
	// startTimeout is how long etcd and K3s have to start.
	startTimeout = 10 * time.Minute
)

// otherVoter is another host with a datastore.
type otherVoter struct {
	identity.RosterHost
	host.Standing
}

// findOtherVoters asks all agents which member their host has. An agent answers once its host has moved. Names
// would not do, because K3s names its members itself.
func (r *run) findOtherVoters(ctx context.Context) (voters []otherVoter, err error) {
	_, key, roster, err := settings.LoadHost(r.Config)
	if err != nil {
		return nil, err
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	ctx, cancel := rtt.WithTimeout(ctx, 3*time.Second, rtt.Connect+rtt.Request)
	defer cancel()
	var answers []func() (otherVoter, error)
	for _, h := range roster.Hosts() {
		answers = append(answers, fleet.Begin(func() (otherVoter, error) {
			standing, err := agents.Standing(ctx, h.Name)
			return otherVoter{h, standing}, err
		}))
	}
	for _, answer := range answers {
		if v, err := answer(); err == nil && v.Datastore && v.Name != r.s.Host {
			voters = append(voters, v)
		}
	}
	return voters, nil
}

// startOnFailure starts the stopped etcd again if a step fails, because the fleet may still have a use for this voter.
func (r *run) startOnFailure(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := step(ctx); err != nil {
			return errors.Join(err, r.startServer(context.WithoutCancel(ctx)))
		}
		return nil
	}
}

// rewritePeerURLs writes the voters' addresses into the stopped datastore. Without a quorum it waits until all have
// moved. With one, etcd brings the addresses that are missing.
func (r *run) rewritePeerURLs(ctx context.Context) error {
	own, others, err := member.ListedIn(r.s.Member.DataDir)
	if err != nil {
		return err
	}
	peerURL, err := r.ownPeerURL()
	if err != nil || !r.isAtNewAddress(peerURL) { // the settings put etcd on another network
		return err
	}
	r.stored.FormerHolders = append(r.stored.FormerHolders, membersAt(others, peerURL)...)
	if err := procedure.SaveData(ctx); err != nil {
		return err
	}
	var moved []member.Listed
	err = r.waitFor(ctx, ownerTimeout, func(ctx context.Context, f *fleet.Client) error {
		voters, err := r.findOtherVoters(ctx)
		if err != nil {
			return err
		}
		var silent []string
		moved, silent = locateMembers(others, r.here.Cluster, voters)
		if len(silent) > 0 && f.ViewEtcd(ctx).QuorumState() != membership.QuorumServing {
			return fmt.Errorf("no answer from %s: if a host has a new address, run this command there too", strings.Join(silent, " "))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(own.PeerURLs) > 0 { // a member that has just joined may not list itself
		moved = append(moved, member.Listed{ID: own.ID, PeerURLs: []string{peerURL}})
	}
	return member.Readdress(r.s.Member.DataDir, moved)
}

// membersAt returns the IDs of the members that have a peer URL.
func membersAt(members []member.Listed, peerURL string) (ids []string) {
	for _, m := range members {
		if slices.Contains(m.PeerURLs, peerURL) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// locateMembers gives each member the address of the host that has its datastore, and keeps its port. silent names
// the members that no host has.
func locateMembers(members []member.Listed, cluster string, voters []otherVoter) (located []member.Listed, silent []string) {
	addresses := map[string]netip.Addr{}
	for _, v := range voters {
		if v.Cluster == cluster {
			addresses[v.Member] = v.Address
		}
	}
	for _, m := range members {
		if m.Name == "" || len(m.PeerURLs) == 0 { // it has never started
			continue
		}
		old := parseURLAddress(m.PeerURLs[0])
		switch address, found := addresses[m.ID]; {
		case !old.IsValid(): // a DNS name may lead anywhere
		case !found:
			silent = append(silent, m.Name)
		default:
			scheme, _, _ := strings.Cut(m.PeerURLs[0], "://")
			m.PeerURLs = []string{scheme + "://" + netip.AddrPortFrom(address, old.Port()).String()}
			located = append(located, m)
		}
	}
	return located, silent
}

// parseURLAddress returns the IP address and the port of a URL, or the zero value if it lacks one of them.
func parseURLAddress(rawURL string) (at netip.AddrPort) {
	if u, err := url.Parse(rawURL); err == nil {
		at, _ = netip.ParseAddrPort(u.Host)
	}
	return at
}

// ownPeerURL returns the peer URL that follows from the host list and the settings.
func (r *run) ownPeerURL() (string, error) {
	if !r.s.Distro().Embedded {
		m, err := r.s.MemberConfig()
		return m.AdvertisePeer, err
	}
	roster, err := r.s.HostList().Load()
	if err != nil {
		return "", err
	}
	return settings.PeerURL(roster, r.s.Host), nil
}

// commitPeerURL makes a member update, once there is a quorum. That is needed even if all datastores were
// rewritten: at each start etcd replays the updates in its log, so an earlier one would override them.
func (r *run) commitPeerURL(ctx context.Context) error {
	peerURL, urlErr := r.ownPeerURL()
	id, idErr := strconv.ParseUint(r.here.Member, 16, 64)
	if err := errors.Join(urlErr, idErr); err != nil {
		return err
	}
	return r.waitFor(ctx, startTimeout, func(ctx context.Context, f *fleet.Client) error {
		if f.ViewEtcd(ctx).QuorumState() != membership.QuorumServing {
			return errors.New("etcd has no quorum yet (docs/5-trouble/recovery.md#if-the-voters-find-no-quorum)")
		}
		update := func(ctx context.Context) error { return f.Explain(r.updateMember(ctx, f, id, peerURL)) }
		// K3s starts its API server only once its member has the right address (Test in K3s's pkg/etcd).
		if isKubernetesAway(ctx, f) {
			return update(ctx)
		}
		return f.WithLease(ctx, "readdress "+r.s.Host, r.Progress, func(ctx context.Context, o *control.Operator) error {
			if err := o.Journal.Check(ctx); err != nil {
				return err
			}
			return update(ctx)
		})
	})
}

// parkURL returns a member's peer URL in its plain form, and parked: with the member's ID as the user. etcd compares
// URLs as text, and ignores the user when it connects. So a parked URL is unique, and leads where it did before.
func parkURL(id uint64, peerURL string) (plain, parked string) {
	user := "moved-" + etcd.ID(id) + "@"
	plain = strings.Replace(peerURL, user, "", 1)
	return plain, strings.Replace(plain, "://", "://"+user, 1)
}

// updateMember sets this member's peer URL. A voter rejects the update while its datastore has another member at that
// URL, and datastores that were not rewritten may differ from this one. So the member that had the URL is parked
// meanwhile. It stays parked until its host has moved too.
func (r *run) updateMember(ctx context.Context, f *fleet.Client, id uint64, peerURL string) error {
	update := func(id uint64, peerURL string) error {
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		_, err := f.KV.MemberUpdate(ctx, id, []string{peerURL})
		return err
	}
	limited, cancel := f.Limit(ctx)
	defer cancel()
	list, err := f.KV.MemberList(limited)
	if err != nil {
		return err
	}
	plainURLs := map[uint64]string{}
	for _, m := range list.Members {
		if m.ID == id || !slices.Contains(m.PeerURLs, peerURL) && !slices.Contains(r.stored.FormerHolders, etcd.ID(m.ID)) {
			continue
		}
		plain, parked := parkURL(m.ID, m.PeerURLs[0])
		if err := update(m.ID, parked); err != nil {
			return err
		}
		plainURLs[m.ID] = plain
	}
	if err := update(id, peerURL); err != nil {
		return err
	}
	for id, plain := range plainURLs {
		if err := update(id, plain); err != nil && !errors.Is(err, rpctypes.ErrPeerURLExist) {
			return err
		}
	}
	return nil
}

// waitUntilServing waits for this voter and for Kubernetes, and until K3s stays up. Then it ends the maintenance that
// this command began.
func (r *run) waitUntilServing(ctx context.Context) error {
	err := r.waitFor(ctx, startTimeout, func(ctx context.Context, f *fleet.Client) error {
		journal := advice.Run("journalctl -u %s", r.serverUnit())
		if r.findServing(f.ViewEtcd(ctx)) == nil {
			return advice.Errorf("etcd does not serve on %s yet: %s", r.s.Host, journal)
		}
		if isKubernetesAway(ctx, f) {
			return errors.New(noAPIServer)
		}
		return nil
	})
	if err == nil && r.s.Distro().Embedded && !r.settled {
		err = r.waitUntilK3sStaysUp(ctx, r.serverUnit())
	}
	if err != nil {
		return err
	}
	return r.useFleet(func(f *fleet.Client) error { return action.FinishMaintenance(ctx, f, r.actor()) })
}

// waitFor repeats try until it succeeds. Each try gets a new client, because other hosts move meanwhile.
func (r *run) waitFor(ctx context.Context, timeout time.Duration, try func(context.Context, *fleet.Client) error) error {
	return procedure.Wait(ctx, r.Progress, timeout, func(ctx context.Context) string {
		if err := r.useFleet(func(f *fleet.Client) error { return try(ctx, f) }); err != nil {
			return err.Error()
		}
		return ""
	})
}
