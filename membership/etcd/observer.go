package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/url"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/rtt"
	"suffrage/membership"
)

// Options are what an Observer is told besides how to reach the cluster.
type Options struct {
	// HostOf names the host that has a peer address, or gives "". The address is
	// the host part of a peer URL.
	HostOf func(address string) string
	// ReadOnly proves quorum by a linearizable read instead of the write check:
	// nothing is appended to etcd's log. The write check is stronger: reads pass
	// where writes do not (NOSPACE, a stalled disk).
	ReadOnly bool
	// Pool has open connections, which save three round trips. Nil: every look connects anew.
	Pool *Pool
}

// Observer looks at a cluster, again and again. It remembers since when each
// member has responded or not. One goroutine uses it at a time.
type Observer struct {
	cfg      Config
	hostOf   func(string) string
	readOnly bool
	pool     *Pool
	seen     map[string]responding
}

type responding struct {
	value bool
	since time.Time
}

// NewObserver does not connect; cfg must be valid.
func NewObserver(cfg Config, o Options) *Observer {
	if o.HostOf == nil {
		o.HostOf = func(string) string { return "" }
	}
	return &Observer{cfg: cfg, hostOf: o.HostOf, readOnly: o.ReadOnly, pool: o.Pool, seen: map[string]responding{}}
}

// Observe looks once. On a LAN it takes at most four timeouts, and longer
// where two clusters answer. Whatever goes wrong is in the Observation: the
// caller must be able to show and judge a cluster that is half gone.
func (o *Observer) Observe(ctx context.Context) Observation {
	ob := Observation{At: time.Now().UTC(), Reached: map[string]string{}}
	ctx = o.cfg.WithLogin(ctx)
	t, err := o.cfg.TLS()
	if err != nil {
		what, next := Explain(err, "")
		ob.Error = what
		ob.Troubles = []Trouble{{Subject: "certificates", What: what, Next: next}}
		return ob
	}
	open := o.connect(ctx, t, o.cfg.Endpoints)
	defer open.close()
	listed, rest := o.list(ctx, open, &ob)
	looks := o.lookAll(ctx, t, open, listed, &ob)
	answers := rest()
	if many := o.apart(ctx, t, answers); many != nil {
		ob, looks = split(ob.At, many), nil
		for _, r := range many {
			looks = append(looks, o.lookAll(ctx, t, nil, r.members, &Observation{ClusterID: r.ID})...)
		}
	}
	for _, l := range looks {
		ob.add(l)
	}
	o.matchEndpoints(&ob, answers)
	slices.SortFunc(ob.Members, func(a, b membership.Member) int { return cmp.Compare(a.ID, b.ID) })
	ob.Alarms = sortAlarms(ob.Alarms)
	slices.SortStableFunc(ob.Troubles, func(a, b Trouble) int { return cmp.Compare(a.Subject, b.Subject) })
	o.remember(&ob)
	return ob
}

// lookAll looks at the members of one cluster at once.
func (o *Observer) lookAll(ctx context.Context, t *tls.Config, open connections, members []*pb.Member, ob *Observation) []look {
	d, looks := o.newSharedEndpoints(ctx, t, members), make([]look, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { looks[i] = o.look(ctx, t, open, m, d, ob.ClusterID) })
	}
	wg.Wait()
	d.close()
	ob.Shared = d.several
	return looks
}

func (ob *Observation) add(l look) {
	ob.Members = append(ob.Members, l.member)
	ob.Alarms = append(ob.Alarms, l.alarms...)
	if l.url != "" {
		ob.Reached[l.member.ID] = l.url
	}
	if l.trouble != nil {
		ob.Troubles = append(ob.Troubles, *l.trouble)
	}
	if l.downgrade != nil {
		ob.DowngradeTold = true
		if l.downgrade.Enabled {
			ob.Downgrade = cmp.Or(l.downgrade.TargetVersion, "unknown version")
		}
	}
}

// remember keeps since when each member is what it is, and forgets members
// that are gone.
func (o *Observer) remember(ob *Observation) {
	now := map[string]responding{}
	for i := range ob.Members {
		m := &ob.Members[i]
		r, ok := o.seen[m.ID]
		if !ok || r.value != m.Responding {
			r = responding{m.Responding, ob.At}
		}
		m.Since = r.since
		now[m.ID] = r
	}
	o.seen = now
}

// hostOfMember finds the host by the address in a URL. A member belongs to the host in
// its peer URL: that has the roster's mesh address, client URLs may have any.
func (o *Observer) hostOfMember(urls []string) string {
	for _, p := range urls {
		if u, err := url.Parse(p); err == nil {
			if h := o.hostOf(u.Hostname()); h != "" {
				return h
			}
		}
	}
	return ""
}

// maxURLs is the most client URLs of one member that are tried.
const maxURLs = 4

// reach connects to a member at each of its URLs at once and keeps the first
// connection that the right member answers on. Where none does, or not soon, it also
// tries the endpoints that may lead there.
func (o *Observer) reach(ctx context.Context, t *tls.Config, open connections, m *pb.Member, d *sharedEndpoints) (*Conn, *pb.StatusResponse, error) {
	type answer struct {
		place int
		reached
		err error
	}
	ctx, cancel := rtt.WithTimeout(ctx, o.cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	urls := m.ClientURLs[:min(len(m.ClientURLs), maxURLs)]
	answers := make(chan answer, len(urls)+1)
	for i, u := range urls {
		go func() {
			a := answer{place: i}
			a.conn, a.s, a.err = open.statusOf(ctx, t, u, m.ID)
			answers <- a
		}()
	}
	failed, left := make(chan struct{}), len(urls)
	go func() {
		soon, stop := rtt.WithTimeout(ctx, o.cfg.Timeout.Std()/4, rtt.Connect+rtt.Request)
		defer stop()
		select {
		case <-failed:
		case <-soon.Done():
		}
		a := answer{place: len(urls)}
		a.reached, a.err = d.to(ctx, m.ID)
		answers <- a
	}()
	var won *answer
	first := answer{place: len(urls), err: errUnreached}
	for range len(urls) + 1 {
		if left == 0 {
			close(failed)
		}
		a := <-answers
		if a.place < len(urls) {
			left--
		}
		switch {
		case a.err == nil && won == nil:
			won = &a
			cancel()
		case a.err == nil:
			a.conn.Close()
		case a.place < first.place:
			first = a
		}
	}
	if won == nil {
		return nil, nil, first.err
	}
	if !won.conn.shared { // a shared one has it, and may be in use
		won.conn.timeout = o.cfg.Timeout.Std()
	}
	return won.conn, won.s, nil
}
