package fleet

import (
	"context"
	"errors"
	"fmt"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// A K3s server that was off during its removal has no fence. It starts with its datastore, learns of the removal, and writes
// a tombstone. At its next start K3s would move that datastore aside and join again (Register in K3s's pkg/etcd).

const deadServersPage = "docs/7-background/k3s.md#dead-servers"

// CheckMayJoin refuses the start of a K3s server without a usable datastore, if it would undo a removal. It also refuses
// while that is unknown. It changes no datastore.
func CheckMayJoin(ctx context.Context, s settings.Settings) error {
	refuse := func(why string, next advice.Text) error {
		return advice.Errorf("K3s's server on %s stays off, because it would join etcd as a new member: %s\n  → %s", s.Host, why, next)
	}
	listed := askListing(ctx, s)
	if listed.isOut() {
		return refuse(s.Host+" was taken out of its fleet", advice.Textf("To clean it up, run: %s\n  → To bring it back, then run %s",
			advice.Sudo("suffrage leave"), advice.Sudo("suffrage host invite").On("a voter")))
	}
	if !datafence.HasTombstone(s.Member.DataDir) {
		if listed.isUnknown() { // without a datastore there is no member about which etcd could be asked
			return refuse("it has no datastore, and no other host confirms that it is still in the fleet",
				advice.Textf("K3s keeps asking. Mount K3s's disk if it is missing, or start Suffrage's agent: %s\n"+
					"  → If that runs, repair the network. With vpn-auth, bring the VPN up yourself\n  → If that fleet is gone, run: %s",
					advice.Sudo("systemctl start suffrage-agent").On("a voter"), advice.Sudo("suffrage leave")))
		}
		return nil
	}
	if err := CheckNotReplaced(ctx, s.Path); err != nil { // it finds nothing once the datastore has moved
		return err
	}

	switch op, err := FindRemoval(ctx, s); {
	case err != nil:
		return refuse("its member was removed, and no voter has confirmed that Suffrage did not remove it: "+err.Error(),
			advice.Textf("K3s keeps asking. Bring the voters back, or repair the network. If neither helps, see "+deadServersPage))
	case op == nil:
		return nil
	case op.Open():
		return refuse("operation "+op.ID+" takes its vote",
			advice.Textf("That operation makes %s a K3s agent. To follow it, run: %s", s.Host, advice.Sudo("suffrage operations list")))
	default:
		return refuse("Suffrage has removed its member in operation "+op.ID,
			advice.Textf("Suffrage's agent makes %s a K3s agent. If that takes over a minute, run: %s",
				s.Host, advice.Sudo("journalctl -u suffrage-agent")))
	}
}

// FindRemoval returns the operation in which Suffrage has removed the member of K3s's datastore, or is removing it. It
// returns nil if a voter confirms that there is none. It asks etcd itself with K3s's certificate, so it needs no agent
// there, and no place on the host list.
func FindRemoval(ctx context.Context, s settings.Settings) (*membership.Operation, error) {
	here, err := s.Standing()
	if err != nil {
		return nil, err
	}
	if here.Member == "" {
		return nil, fmt.Errorf("the member's ID in %s cannot be read", s.Member.DataDir)
	}
	roster, _ := s.HostList().Load() // the datastore names its members too

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endpoints := listEtcdEndpoints(s, roster, nil)
	answers := make(chan removalAnswer, len(endpoints))
	for _, endpoint := range endpoints {
		go func() {
			a := removalAnswer{endpoint: endpoint}
			a.err = callEtcdAt(ctx, s.Etcd, endpoint, func(ctx context.Context, client *clientv3.Client) (err error) {
				a.op, err = etcd.FindRemoval(ctx, client, here.Cluster, here.Member)
				return err
			})
			answers <- a
		}()
	}

	var failed []removalAnswer
	for range endpoints {
		a := <-answers
		if a.err == nil {
			return a.op, nil
		}
		failed = append(failed, a)
	}
	return nil, explainNoAnswer(failed)
}

// removalAnswer is what one endpoint of etcd says about a removal.
type removalAnswer struct {
	endpoint string
	op       *membership.Operation
	err      error
}

// explainNoAnswer returns the error of an etcd that listens, if there is one. Another cluster says most.
func explainNoAnswer(failed []removalAnswer) error {
	why := errors.New("no etcd answers")
	for _, a := range failed {
		if errors.Is(a.err, errNothingListens) {
			continue
		}
		why = fmt.Errorf("etcd at %s: %w", additions.HostOf(a.endpoint), Reword(a.err))
		if errors.As(a.err, new(*etcd.OtherClusterError)) {
			break
		}
	}
	return why
}

// listing says whether this host is still in its fleet. Its own list may be older than its removal, and it cannot verify one
// that a new CA has signed.
type listing struct {
	isOffOwnList bool
	// accepts and refusals count the agents that know this host's key as a listed one, and as a removed one.
	accepts, refusals  int
	isAcceptedByServer bool
	// others is the number of the other hosts on the list. silent counts those that say nothing about this host.
	others, silent int
}

// isUnknown reports whether there are hosts to ask, and none answers. The notice of a restore is an answer, because the
// owner may then let an old server join by K3s's own steps.
func (l listing) isUnknown() bool { return l.others > 0 && l.silent == l.others }

// isOut needs no majority of all hosts, because most may be off. One agent's word does not count against that of another.
func (l listing) isOut() bool { return l.isOffOwnList || l.refusals > l.accepts }

// askListing asks the agents of all other hosts. It returns the zero listing on a host without a key or a host list.
func askListing(ctx context.Context, s settings.Settings) (l listing) {
	key, keyErr := identity.LoadKey(s.KeyFile())
	roster, rosterErr := s.HostList().Load()
	if keyErr != nil || rosterErr != nil {
		return l
	}
	if s.HostList().Listed(s.Host, key) != nil {
		return listing{isOffOwnList: true}
	}

	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, h := range roster.Hosts() {
		if h.Name == s.Host {
			continue
		}
		l.others++
		asked.Go(func() {
			there, err := agents.Standing(ctx, h.Name)
			refuses := err != nil && agents.HasRemoved(ctx, h.Name)
			tellsOfRestore := errors.As(err, new(*identity.WrongKeyError)) && agent.FetchReplacement(ctx, key, roster, h) != nil
			mu.Lock()
			defer mu.Unlock()
			switch {
			case refuses:
				l.refusals++
			case err == nil:
				l.accepts++
				l.isAcceptedByServer = l.isAcceptedByServer || there.Datastore && there.Fence == ""
			case !tellsOfRestore:
				l.silent++
			}
		})
	}
	asked.Wait()
	return l
}

// ConfirmListed returns nil if the agent of a server takes this host for one of its fleet.
func ConfirmListed(ctx context.Context, s settings.Settings) error {
	switch l := askListing(ctx, s); {
	case l.isOut():
		return advice.Errorf("%w, so its K3s stays off: to clean up, run: %s", identity.ErrRemoved, advice.Sudo("suffrage leave"))
	case !l.isAcceptedByServer:
		return errors.New("the agent of no server confirms that this host is still in the fleet")
	}
	return nil
}
