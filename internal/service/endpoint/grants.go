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
	refreshNow chan struct{} // a read is wanted now

	mu        sync.Mutex
	byKey     map[string]*grant // by fingerprint
	endpoints []etcd.ClientEndpoint
	err       error         // of the last read
	refreshed chan struct{} // closed when the next read that begins has ended
}

func newGrants() *grants {
	return &grants{refreshNow: make(chan struct{}, 1), refreshed: make(chan struct{})}
}

// find returns the grant of a key. The client may be new, so an unknown key waits for one more read.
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

// refresh reads the list, and ends the grants that are gone or have changed. After an error the old list stays.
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

// listedEndpoints returns the endpoints of all hosts.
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

// keepAnnounced keeps this host among the endpoints that clients discover.
func (e *Endpoint) keepAnnounced(ctx context.Context) {
	var lease int64
	for {
		pause := announceTTL / 4
		err := e.callVoter(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			if lease != 0 {
				if alive, err := renewLease(ctx, conn, lease); err != nil || alive && slices.Contains(e.grants.listedEndpoints(), e.ownClientEndpoint()) {
					return err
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

// callVoter makes a request of the endpoint's own, once and within etcd.timeout.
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
