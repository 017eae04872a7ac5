package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
)

// route is where requests are led. It is never changed, only replaced.
type route struct {
	reads, writes *voterConn    // nil when there is none
	err           error         // why there is none; nil before the first look ended
	replaced      chan struct{} // closed when there is a newer one
}

func (r *route) voterFor(k methodKind) *voterConn {
	if k == writeCall {
		return r.writes
	}
	return r.reads
}

// router keeps the route right. All of it belongs to the goroutine of run.
type router struct {
	*Endpoint
	knownURLs          []string        // client URLs of the voters as last listed
	lastCluster        clusterIdentity // of these voters
	noVoterSince       time.Time       // since when no look has found a voter that is healthy
	localHealthyChecks int             // how many looks in a row found this host's own one healthy
	lastLogged         string          // the last thing logged
}

// run looks every second, and at once when a request could not be led.
func (r *router) run(ctx context.Context) {
	defer r.publishRoute(nil, nil, errAgentStopping)
	for {
		r.updateRoute(ctx)
		if !poll.Sleep(ctx, minCheckPause) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-r.checkNow:
		case <-time.After(checkInterval - minCheckPause):
		}
	}
}

// updateRoute is one look, at the voter in use and, where that is not enough, at others.
func (r *router) updateRoute(ctx context.Context) {
	current := r.route.Load()
	var checks []voterCheck
	if current.reads != nil {
		checks = append(checks, r.checkVoter(ctx, current.reads))
	}
	switch {
	case len(checks) == 0 || !checks[0].isHealthy() || checks[0].isLeaving():
		checks = append(checks, r.checkURLs(ctx, r.otherVoterURLs(current.reads, checks))...)
	default:
		if u := r.localVoterURL(checks[0]); u != "" && u != current.reads.url {
			checks = append(checks, r.checkURLs(ctx, []string{u})...)
		}
	}
	if ctx.Err() != nil {
		r.retireUnrouted(checks, current)
		return
	}
	r.rejectOtherClusters(checks)
	best := r.chooseReadVoter(checks, current.reads)
	if best == nil {
		r.handleNoHealthyVoter(checks, current)
		r.retireUnrouted(checks, r.route.Load())
		return
	}
	r.noVoterSince = time.Time{}
	r.knownURLs = voterClientURLs(best.members)
	r.rememberCluster(best)
	r.publishRoute(best.voter, r.chooseWriteVoter(ctx, *best, checks, current), nil)
	r.retireUnrouted(checks, r.route.Load())
	r.logOnChange(fmt.Sprintf("reads go to %s, writes to %s", r.route.Load().reads.label, r.route.Load().writes.label), nil)
}

// otherVoterURLs are all other URLs where a voter may be.
func (r *router) otherVoterURLs(except *voterConn, checks []voterCheck) []string {
	urls := append(slices.Clone(r.knownURLs), r.o.Etcd.Endpoints...)
	if len(checks) > 0 && checks[0].members != nil {
		urls = append(voterClientURLs(checks[0].members), urls...)
	}
	for i, u := range urls {
		urls[i] = strings.TrimRight(u, "/")
	}
	slices.Sort(urls)
	urls = slices.Compact(urls)
	return slices.DeleteFunc(urls, func(u string) bool { return except != nil && u == except.url })
}

// voterClientURLs are the client URLs of those that vote, one each.
func voterClientURLs(members []*pb.Member) (urls []string) {
	for _, m := range members {
		if !m.IsLearner && len(m.ClientURLs) > 0 {
			urls = append(urls, strings.TrimRight(m.ClientURLs[0], "/"))
		}
	}
	return urls
}

// localVoterURL is the URL of this host's voter, "" where it has none.
func (r *router) localVoterURL(c voterCheck) string {
	for _, u := range voterClientURLs(c.members) {
		if r.isLocalURL(u) {
			return u
		}
	}
	return ""
}

// isLocalURL reports whether a URL is of this host.
func (r *router) isLocalURL(u string) bool {
	at, err := url.Parse(u)
	if err != nil {
		return false
	}
	a, err := netip.ParseAddr(at.Hostname())
	return err == nil && a == r.o.Address
}

// chooseReadVoter is the voter that reads are led to, nil where none is healthy. The one in use
// stays; only this host's own is better, once it has been healthy for a minute: a
// newcomer may be taken back until then.
func (r *router) chooseReadVoter(checks []voterCheck, current *voterConn) *voterCheck {
	rank := func(c *voterCheck) (n int) {
		here := r.isLocalURL(c.voter.url)
		switch {
		case here && c.voter != current && current != nil && r.localHealthyChecks < checksToPreferLocal:
		case here:
			n = 3
		case c.voter == current:
			n = 2
		case c.voter.id == c.leader:
			n = 1
		}
		if c.isLeaving() {
			n -= 10
		}
		return n
	}
	var best *voterCheck
	seen := 0
	for i := range checks {
		c := &checks[i]
		if !c.isHealthy() {
			continue
		}
		if r.isLocalURL(c.voter.url) {
			seen = r.localHealthyChecks + 1
		}
		if best == nil || rank(c) > rank(best) || rank(c) == rank(best) && c.voter.id < best.voter.id {
			best = c
		}
	}
	r.localHealthyChecks = seen
	return best
}

// chooseWriteVoter is the voter that writes are led to: where the leader cannot be reached
// from here, the one for reads, which passes them on.
func (r *router) chooseWriteVoter(ctx context.Context, best voterCheck, checks []voterCheck, current *route) *voterConn {
	if best.leader == best.voter.id {
		return best.voter
	}
	for _, c := range checks {
		if c.isHealthy() && c.voter.id == best.leader {
			return c.voter
		}
	}
	m := best.findMember(best.leader)
	if len(m.ClientURLs) == 0 {
		return best.voter
	}
	v := current.writes
	if v == nil || v == current.reads || v.id != m.ID {
		fresh, err := r.prepareConnection(strings.TrimRight(m.ClientURLs[0], "/"))
		if err != nil {
			return best.voter
		}
		v = fresh
		v.id, v.label = m.ID, memberLabel(m)
	}
	if c := r.checkVoter(ctx, v); !c.isHealthy() || v.id != m.ID {
		if v != current.writes {
			v.retire(0)
		}
		return best.voter
	}
	return v
}

// handleNoHealthyVoter is a round in which no voter was healthy. A while is waited before requests
// are refused, as during an election; not where there has never been one.
func (r *router) handleNoHealthyVoter(checks []voterCheck, current *route) {
	why := r.explainFailedChecks(checks)
	r.logOnChange("no voter of etcd can be led to", why)
	r.noVoterSince = cmp.Or(r.noVoterSince, time.Now())
	if current.reads == nil || time.Since(r.noVoterSince) > retryTimeout {
		r.publishRoute(nil, nil, why)
	}
}

func (r *router) explainFailedChecks(checks []voterCheck) error {
	var texts []string
	for _, c := range checks {
		texts = append(texts, fmt.Sprintf("%s: %v", c.voter.label, c.err))
	}
	if len(texts) == 0 {
		return errors.New("nobody is known to ask: etcd.endpoints")
	}
	slices.Sort(texts)
	return errors.New(text.Clip(strings.Join(texts, "; "), maxErrorText))
}

// publishRoute replaces the route, and then leaves the voters that are not on it any more.
func (r *router) publishRoute(reads, writes *voterConn, err error) {
	was := r.route.Load()
	if was.reads == reads && was.writes == writes && (reads != nil || was.err != nil) {
		if err == nil || was.err != nil && was.err.Error() == err.Error() {
			return
		}
	}
	if reads != nil {
		r.o.Metrics.setRoute(reads.label, writes.label)
	} else {
		r.o.Metrics.setRoute("", "")
	}
	r.route.Store(&route{reads, writes, err, make(chan struct{})})
	close(was.replaced)
	for _, v := range []*voterConn{was.reads, was.writes} {
		if v != nil && v != reads && v != writes {
			r.trackDraining(v)
			r.o.Metrics.votersLeft.Inc()
			v.retire(drainTimeout)
		}
	}
}

// retireUnrouted ends the connections that were made for looking only.
func (r *router) retireUnrouted(checks []voterCheck, current *route) {
	for _, c := range checks {
		if c.voter != current.reads && c.voter != current.writes {
			c.voter.retire(drainTimeout)
		}
	}
}

// logOnChange logs what is new.
func (r *router) logOnChange(what string, err error) {
	text := what
	if err != nil {
		text += err.Error()
	}
	if r.lastLogged == text {
		return
	}
	r.lastLogged = text
	if err != nil {
		r.o.Log.Warn(what, "err", err)
		return
	}
	r.o.Log.Info("datastore endpoint leads", "to", what)
}
