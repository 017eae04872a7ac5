package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/scope"
	"suffrage/membership/etcd"
)

// grant is the access of one client.
type grant struct {
	etcd.Client
	prefix scope.Prefix
	// valid ends when the client is removed, gets another prefix, or expires.
	valid  context.Context
	revoke context.CancelFunc
}

// grants is this host's copy of the clients that etcd lists.
type grants struct {
	refreshNow chan struct{} // asks followGrants to read the list at once

	mu        sync.Mutex
	byKey     map[string]*grant // by fingerprint
	endpoints []etcd.ClientEndpoint
	err       error         // of the last read
	refreshed chan struct{} // closed when the next read that begins has ended
}

// newGrants returns an empty list of grants. refresh fills it.
func newGrants() *grants {
	return &grants{refreshNow: make(chan struct{}, 1), refreshed: make(chan struct{})}
}

// find returns the valid grant of the key with this fingerprint, or an error that says why there is none.
// The client may be new or renewed, so find waits for one more read of the list before it fails.
func (g *grants) find(ctx context.Context, fingerprint string) (*grant, error) {
	g.mu.Lock()
	found, next := g.byKey[fingerprint], g.refreshed
	g.mu.Unlock()
	if found != nil && found.valid.Err() == nil {
		return found, nil
	}
	select {
	case g.refreshNow <- struct{}{}:
	default:
	}
	select {
	case <-next:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch found = g.byKey[fingerprint]; {
	case found == nil && g.err != nil:
		return nil, fmt.Errorf("the list of clients cannot be read: %w", g.err)
	case found == nil:
		return nil, advice.Errorf("no client has the key %s: see %s", fingerprint, advice.Run("suffrage client list"))
	case found.valid.Err() != nil:
		return nil, advice.Errorf("client %s expired on %s: renew it with %s",
			found.Name, found.NotAfter.Format(time.DateOnly), advice.Run("suffrage client add"))
	}
	return found, nil
}

// refresh replaces the grants by the list that read returns. It revokes those that are gone or have
// changed. After an error the old grants stay.
func (g *grants) refresh(read func() (etcd.Clients, error)) {
	g.mu.Lock()
	done := g.refreshed
	g.refreshed = make(chan struct{})
	g.mu.Unlock()
	defer close(done)
	list, err := read()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err = err; err != nil {
		return
	}
	old := g.byKey
	g.byKey, g.endpoints = map[string]*grant{}, list.Endpoints
	for _, c := range list.Clients {
		prefix, err := scope.Parse(c.Prefix)
		if err != nil || g.byKey[c.Fingerprint] != nil {
			continue
		}
		next := old[c.Fingerprint]
		if next != nil && next.prefix == prefix && next.NotAfter.Equal(c.NotAfter) {
			delete(old, c.Fingerprint)
		} else {
			next = &grant{Client: c, prefix: prefix}
			next.valid, next.revoke = context.WithDeadline(context.Background(), c.NotAfter)
		}
		g.byKey[c.Fingerprint] = next
	}
	for _, gone := range old {
		gone.revoke()
	}
}

// listedEndpoints returns the client ports that the hosts have announced in etcd.
func (g *grants) listedEndpoints() []etcd.ClientEndpoint {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.endpoints)
}

// followGrants reads the clients every second, and at once when an unknown one connects.
func (e *Endpoint) followGrants(ctx context.Context) {
	for {
		e.grants.refresh(func() (list etcd.Clients, err error) {
			err = e.callVoter(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
				list, err = etcd.LoadClients(ctx, pb.NewKVClient(conn))
				return err
			})
			return list, err
		})
		if !poll.Sleep(ctx, minCheckPause) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-e.grants.refreshNow:
		case <-time.After(checkInterval - minCheckPause):
		}
	}
}

// announceTTL is how long a host stays listed after its endpoint has stopped. A restart takes less.
const announceTTL = time.Minute

// keepAnnounced lists this host's client port in etcd, where clients discover it. It renews the entry's
// lease until the context ends, and writes the entry again if it is missing.
func (e *Endpoint) keepAnnounced(ctx context.Context) {
	var lease int64
	for {
		pause := announceTTL / 4
		err := e.callVoter(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			if lease != 0 {
				alive, err := renewLease(ctx, conn, lease)
				if err != nil {
					return err
				}
				if alive && slices.Contains(e.grants.listedEndpoints(), e.ownClientEndpoint()) {
					return nil
				}
			}
			granted, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(announceTTL.Seconds())})
			if err == nil {
				err = etcd.AnnounceEndpoint(ctx, pb.NewKVClient(conn), e.ownClientEndpoint(), granted.ID)
			}
			if err == nil {
				lease = granted.ID
			}
			return err
		})
		if err != nil { // the router logs what is wrong with etcd
			pause = checkInterval
		}
		if !poll.Sleep(ctx, pause) {
			return
		}
	}
}

// renewLease renews an etcd lease once, and reports whether it still exists.
func renewLease(ctx context.Context, conn *grpc.ClientConn, id int64) (alive bool, err error) {
	s, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err == nil {
		err = s.Send(&pb.LeaseKeepAliveRequest{ID: id})
	}
	if err != nil {
		return false, err
	}
	r, err := s.Recv()
	return r.GetTTL() > 0, err
}

// callVoter runs one of the endpoint's own requests on the voter that gets the reads. It waits for such a
// voter, within etcd.timeout, and does not retry.
func (e *Endpoint) callVoter(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := rtt.WithTimeout(ctx, e.o.Etcd.Timeout.Std(), rtt.Quorum)
	defer cancel()
	for {
		r := e.route.Load()
		if r.reads != nil && r.reads.beginRequest() {
			defer r.reads.endRequest()
			return do(ctx, r.reads.conn)
		}
		select {
		case <-r.replaced:
		case <-ctx.Done():
			return errors.Join(errors.New("no voter of etcd answers"), r.err)
		}
	}
}
