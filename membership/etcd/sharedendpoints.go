package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/rtt"
)

// parallelDials is how many connections are made to an endpoint at once to find out who is there.
const parallelDials = 10

// errNoEndpoint means that no shared endpoint leads to a member.
var errNoEndpoint = errors.New("etcd: no endpoint leads to it")

// memberConn is a connection, and the status with which a member answered on it.
type memberConn struct {
	conn   *Conn
	status *pb.StatusResponse
}

// dialMembers connects to an endpoint again and again until all wanted members have answered, because a load
// balancer may pick another member each time. It gives up when one more member would very probably have
// appeared.
func dialMembers(ctx context.Context, t *tls.Config, endpoint string, wanted []uint64) map[uint64]memberConn {
	found := map[uint64]memberConn{}
	missing := func(id uint64) bool { return found[id].conn == nil }
	for n, dialsSinceNew := 1, 0; ; n = parallelDials {
		answers := make(chan memberConn, n)
		for range n {
			go func() {
				c, s, err := dialStatus(ctx, t, endpoint)
				if err != nil {
					c = nil
				}
				answers <- memberConn{c, s}
			}()
		}
		for range n {
			a := <-answers
			dialsSinceNew++
			switch {
			case a.conn == nil:
			case missing(a.status.Header.GetMemberId()):
				found[a.status.Header.GetMemberId()] = a
				dialsSinceNew = 0
			default:
				a.conn.Close()
			}
		}
		if len(found) == 0 || dialsSinceNew >= 5*(len(found)+1) || !slices.ContainsFunc(wanted, missing) {
			return found
		}
	}
}

// DialMember connects to one member at an endpoint that may lead to others too.
func DialMember(ctx context.Context, endpoint string, t *tls.Config, id string) (*Conn, error) {
	want, err := strconv.ParseUint(id, 16, 64)
	if err != nil {
		return nil, fmt.Errorf("etcd: member ID %q: %w", id, err)
	}
	found := dialMembers(ctx, t, endpoint, []uint64{want})
	for other, r := range found {
		if other != want {
			r.conn.Close()
		}
	}
	r, ok := found[want]
	if !ok {
		return nil, errNoEndpoint
	}
	r.conn.member = want
	return r.conn, nil
}

// sharedEndpoints are the endpoints that do not belong to exactly one member: a port-forward, 127.0.0.1, a
// load balancer. Each attempt costs several connections, so they are tried only if a member's own client
// URLs fail.
type sharedEndpoints struct {
	endpoints []string
	wanted    []uint64
	t         *tls.Config
	ctx       context.Context
	cancel    context.CancelFunc

	once  sync.Once
	done  chan struct{}
	mu    sync.Mutex
	found map[uint64]memberConn
	// balanced are the endpoints that lead to more than one member.
	balanced []string
}

// newSharedEndpoints prepares a search for members behind the shared endpoints. It does not connect yet.
// Close the result.
func (o *Observer) newSharedEndpoints(ctx context.Context, t *tls.Config, members []*pb.Member) *sharedEndpoints {
	d := &sharedEndpoints{endpoints: findSharedURLs(o.cfg.Endpoints, members), t: t, done: make(chan struct{}), found: map[uint64]memberConn{}}
	for _, m := range members {
		d.wanted = append(d.wanted, m.ID)
	}
	d.ctx, d.cancel = rtt.WithTimeout(ctx, o.cfg.Timeout.Std(), 3*(rtt.Connect+rtt.Request)) // dialMembers connects several times
	return d
}

// findSharedURLs returns the endpoints that no member lists, and the client URLs that several list.
func findSharedURLs(endpoints []string, members []*pb.Member) []string {
	owners := map[string]int{}
	for _, e := range endpoints {
		owners[e] = 0
	}
	for _, m := range members {
		for _, u := range m.ClientURLs[:min(len(m.ClientURLs), maxURLs)] {
			owners[u]++
		}
	}
	var out []string
	for u, n := range owners {
		if n != 1 {
			out = append(out, u)
		}
	}
	slices.Sort(out)
	return out
}

// dialAll searches all shared endpoints at once, and keeps one connection to each member that it finds.
func (d *sharedEndpoints) dialAll() {
	defer close(d.done)
	var wg sync.WaitGroup
	for _, e := range d.endpoints {
		wg.Go(func() {
			found := dialMembers(d.ctx, d.t, e, d.wanted)
			d.mu.Lock()
			defer d.mu.Unlock()
			if len(found) > 1 {
				d.balanced = append(d.balanced, e)
			}
			for id, r := range found {
				if _, known := d.found[id]; known {
					r.conn.Close()
					continue
				}
				d.found[id] = r
			}
		})
	}
	wg.Wait()
}

// takeConn returns the connection to a member, which the caller has to close. The first call starts the
// search.
func (d *sharedEndpoints) takeConn(ctx context.Context, id uint64) (memberConn, error) {
	if ctx.Err() != nil {
		return memberConn{}, ctx.Err()
	}
	d.once.Do(func() { go d.dialAll() })
	select {
	case <-ctx.Done():
		return memberConn{}, ctx.Err()
	case <-d.done:
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.found[id]
	if !ok {
		return memberConn{}, errNoEndpoint
	}
	delete(d.found, id)
	return r, nil
}

// close ends the search, and closes the connections that nobody took.
func (d *sharedEndpoints) close() {
	d.cancel()
	d.once.Do(func() { close(d.done) })
	<-d.done
	for _, r := range d.found {
		r.conn.Close()
	}
}
