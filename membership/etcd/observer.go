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

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Options are an Observer's settings, apart from how to reach the cluster.
type Options struct {
	// HostOf names the host that has a peer address, or gives "". The address is
	// the host part of a peer URL.
	HostOf func(address string) string
	// ReadOnly proves quorum by a linearizable read instead of the write check:
	// nothing is appended to etcd's log. The write check is stronger: reads pass
	// where writes do not (NOSPACE, a stalled disk).
	ReadOnly bool
	// Pool has open connections, which save three round trips. It may be nil.
	Pool *Pool
}

// Observer observes a cluster repeatedly. It remembers since when each member has been responding or silent.
// One goroutine uses it at a time.
type Observer struct {
	cfg      Config
	hostOf   func(string) string
	readOnly bool
	pool     *Pool
	seen     map[string]responseState
}

// responseState tells whether a member responds, and since when that is so.
type responseState struct {
	responding bool
	learner    bool
	since      time.Time
}

// NewObserver returns an Observer without connecting. cfg must be valid.
func NewObserver(cfg Config, o Options) *Observer {
	if o.HostOf == nil {
		o.HostOf = func(string) string { return "" }
	}
	return &Observer{cfg: cfg, hostOf: o.HostOf, readOnly: o.ReadOnly, pool: o.Pool, seen: map[string]responseState{}}
}

// Observe lists the members and inspects each one. On a LAN it takes at most four timeouts, and longer if
// two clusters answer. All failures are in the Observation, because the caller must be able to show and
// judge a cluster that is half gone.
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
	o.observeOrConfirm(ctx, t, &ob)
	slices.SortFunc(ob.Members, func(a, b membership.Member) int { return cmp.Compare(a.ID, b.ID) })
	ob.Alarms = sortAlarms(ob.Alarms)
	slices.SortStableFunc(ob.Troubles, func(a, b Trouble) int { return cmp.Compare(a.Subject, b.Subject) })
	o.trackSince(&ob)
	return ob
}

// observeFully fills in ob, and assumes nothing from an earlier observation.
func (o *Observer) observeFully(ctx context.Context, t *tls.Config, ob *Observation) {
	open := o.connect(ctx, t, o.cfg.Endpoints)
	defer open.close()
	listed, waitAll := o.listMembers(ctx, open, ob)
	inspections := o.inspectMembers(ctx, t, open, listed, ob)
	answers := waitAll()
	if rivals := o.detectSplit(ctx, t, answers); rivals != nil {
		*ob, inspections = splitObservation(ob.At, rivals), nil
		for _, r := range rivals {
			inspections = append(inspections, o.inspectMembers(ctx, t, nil, r.members, &Observation{ClusterID: r.ID})...)
		}
	}
	for _, l := range inspections {
		ob.addInspection(l)
	}
	o.recordUnmatched(ob, answers)
	o.keepIfSteady(ctx, t, *ob, open, answers)
}

// inspectMembers inspects the members of one cluster at once.
func (o *Observer) inspectMembers(ctx context.Context, t *tls.Config, open connections, members []*pb.Member, ob *Observation) []inspection {
	shared, inspections := o.newSharedEndpoints(ctx, t, members), make([]inspection, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { inspections[i] = o.inspectMember(ctx, t, open, m, shared, ob.ClusterID) })
	}
	wg.Wait()
	shared.close()
	ob.Shared = shared.balanced
	return inspections
}

// addInspection adds one member, with its alarms, its trouble and its downgrade.
func (ob *Observation) addInspection(l inspection) {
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

// trackSince fills in since when each member has been responding or silent. It forgets members that are
// gone.
func (o *Observer) trackSince(ob *Observation) {
	now := map[string]responseState{}
	for i := range ob.Members {
		m := &ob.Members[i]
		r, ok := o.seen[m.ID]
		m.Since = r.since
		// A learner answers nobody while it copies the datastore. That is no outage of the voter that it becomes.
		promotedInSilence := r.learner && !m.Learner && !m.Responding
		if !ok || r.responding != m.Responding || promotedInSilence {
			m.Since = ob.At
		}
		now[m.ID] = responseState{responding: m.Responding, learner: m.Learner, since: m.Since}
	}
	o.seen = now
}

// hostOfURLs returns the first host whose address is in one of the URLs, or "". A member belongs to the host
// in its peer URL, which has the roster's address. Client URLs may have any address.
func (o *Observer) hostOfURLs(urls []string) string {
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

// connectMember tries a member's client URLs at once, and returns the first connection on which that member
// answers. If they all fail or are slow, it also tries the shared endpoints.
func (o *Observer) connectMember(ctx context.Context, t *tls.Config, open connections, m *pb.Member, shared *sharedEndpoints) (*Conn, *pb.StatusResponse, error) {
	type answer struct {
		index int
		memberConn
		err error
	}
	ctx, cancel := rtt.WithTimeout(ctx, o.cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	urls := m.ClientURLs[:min(len(m.ClientURLs), maxURLs)]
	answers := make(chan answer, len(urls)+1)
	for i, u := range urls {
		go func() {
			a := answer{index: i}
			a.conn, a.status, a.err = open.fetchStatus(ctx, t, u, m.ID)
			answers <- a
		}()
	}
	allFailed, left := make(chan struct{}), len(urls)
	go func() {
		headStart, stop := rtt.WithTimeout(ctx, o.cfg.Timeout.Std()/4, rtt.Connect+rtt.Request)
		defer stop()
		select {
		case <-allFailed:
		case <-headStart.Done():
		}
		a := answer{index: len(urls)}
		a.memberConn, a.err = shared.takeConn(ctx, m.ID)
		answers <- a
	}()
	var winner *answer
	firstFailure := answer{index: len(urls), err: errNoClientURL}
	for range len(urls) + 1 {
		if left == 0 {
			close(allFailed)
		}
		a := <-answers
		if a.index < len(urls) {
			left--
		}
		switch {
		case a.err == nil && winner == nil:
			winner = &a
			cancel()
		case a.err == nil:
			a.conn.Close()
		case a.index < firstFailure.index:
			firstFailure = a
		}
	}
	if winner == nil {
		return nil, nil, firstFailure.err
	}
	if !winner.conn.shared { // a shared connection has its timeout already, and may be in use
		winner.conn.timeout = o.cfg.Timeout.Std()
	}
	return winner.conn, winner.status, nil
}
