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

	"suffrage/internal/rtt"
)

// atOnce is how many connections are made to an endpoint at once to find out who is there.
const atOnce = 10

// errNotBehind: no endpoint leads to a member whose own client URLs do not answer.
var errNotBehind = errors.New("etcd: no endpoint leads to it")

// reached is a connection that a member answered on.
type reached struct {
	conn *Conn
	s    *pb.StatusResponse
}

// dialMembers connects to an endpoint until all members that are wanted have answered. A load
// balancer leads to another member with each connection. So it gives up after so many
// connections that one more member would most probably have shown itself.
func dialMembers(ctx context.Context, t *tls.Config, endpoint string, wanted []uint64) map[uint64]reached {
	found := map[uint64]reached{}
	missing := func(id uint64) bool { return found[id].conn == nil }
	for n, since := 1, 0; ; n = atOnce {
		answers := make(chan reached, n)
		for range n {
			go func() {
				c, s, err := openStatus(ctx, t, endpoint)
				if err != nil {
					c = nil
				}
				answers <- reached{c, s}
			}()
		}
		for range n {
			a := <-answers
			since++
			switch {
			case a.conn == nil:
			case missing(a.s.Header.GetMemberId()):
				found[a.s.Header.GetMemberId()] = a
				since = 0
			default:
				a.conn.Close()
			}
		}
		if len(found) == 0 || since >= 5*(len(found)+1) || !slices.ContainsFunc(wanted, missing) {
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
		return nil, errNotBehind
	}
	r.conn.member = want
	return r.conn, nil
}

// sharedEndpoints are the endpoints that do not belong to one member of the list: a port-forward,
// 127.0.0.1, a load balancer. They are tried where a member's own client URLs fail, since
// each attempt costs several connections.
type sharedEndpoints struct {
	endpoints []string
	wanted    []uint64
	t         *tls.Config
	ctx       context.Context
	cancel    context.CancelFunc

	once  sync.Once
	done  chan struct{}
	mu    sync.Mutex
	found map[uint64]reached
	// several are the endpoints that lead to more than one member.
	several []string
}

func (o *Observer) newSharedEndpoints(ctx context.Context, t *tls.Config, members []*pb.Member) *sharedEndpoints {
	d := &sharedEndpoints{endpoints: unowned(o.cfg.Endpoints, members), t: t, done: make(chan struct{}), found: map[uint64]reached{}}
	for _, m := range members {
		d.wanted = append(d.wanted, m.ID)
	}
	d.ctx, d.cancel = rtt.WithTimeout(ctx, o.cfg.Timeout.Std(), 3*(rtt.Connect+rtt.Request)) // dialMembers connects several times
	return d
}

// unowned are the endpoints that no member lists, and the client URLs that several list.
func unowned(endpoints []string, members []*pb.Member) []string {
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

func (d *sharedEndpoints) open() {
	defer close(d.done)
	var wg sync.WaitGroup
	for _, e := range d.endpoints {
		wg.Go(func() {
			found := dialMembers(d.ctx, d.t, e, d.wanted)
			d.mu.Lock()
			defer d.mu.Unlock()
			if len(found) > 1 {
				d.several = append(d.several, e)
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

// to gives the connection to a member, which is then the caller's.
func (d *sharedEndpoints) to(ctx context.Context, id uint64) (reached, error) {
	if ctx.Err() != nil {
		return reached{}, ctx.Err()
	}
	d.once.Do(func() { go d.open() })
	select {
	case <-ctx.Done():
		return reached{}, ctx.Err()
	case <-d.done:
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.found[id]
	if !ok {
		return reached{}, errNotBehind
	}
	delete(d.found, id)
	return r, nil
}

// close closes what nobody took.
func (d *sharedEndpoints) close() {
	d.cancel()
	d.once.Do(func() { close(d.done) })
	<-d.done
	for _, r := range d.found {
		r.conn.Close()
	}
}
