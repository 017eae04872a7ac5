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

// route names the voters that get requests. A route never changes: the router replaces it.
type route struct {
	reads, writes *voterConn    // both nil if no voter is healthy
	err           error         // why no voter is healthy; nil until the first check has ended
	replaced      chan struct{} // closed when there is a newer route
}

// voterFor returns the voter that gets requests of this kind, or nil if there is none. A blockingWrite goes
// with the reads, because that voter stays when the leader changes.
func (r *route) voterFor(k methodKind) *voterConn {
	if k == writeCall {
		return r.writes
	}
	return r.reads
}

// router checks the voters and keeps the route up to date. Only the goroutine of run uses its fields.
type router struct {
	*Endpoint
	knownURLs          []string        // client URLs of the voters, as etcd last listed them
	lastCluster        clusterIdentity // the cluster that last got requests
	noVoterSince       time.Time       // since when no check has found a healthy voter
	localHealthyChecks int             // how many checks in a row this host's own voter has passed
	lastLogged         string          // the last message of logOnChange
}

// run updates the route every second, and sooner after a request has failed. When the context ends, it
// publishes an empty route.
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

// updateRoute checks the voters once, and publishes where reads and writes go. It checks the voter that
// gets the reads first. If that one is healthy and stays, it also checks this host's own voter and the
// leader. Otherwise it checks all voters.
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
	reads := best.voter
	writes := r.chooseWriteVoter(ctx, *best, checks, current)
	r.publishRoute(reads, writes, nil)
	r.retireUnrouted(checks, r.route.Load())
	r.logOnChange(fmt.Sprintf("reads go to %s, writes to %s", reads.label, writes.label), nil)
}

// otherVoterURLs returns all URLs at which a voter may be, without that of except. They come from the first
// check, the last member list and the settings.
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

// voterClientURLs returns one client URL for each member that votes and has started.
func voterClientURLs(members []*pb.Member) (urls []string) {
	for _, m := range members {
		if !m.IsLearner && len(m.ClientURLs) > 0 {
			urls = append(urls, strings.TrimRight(m.ClientURLs[0], "/"))
		}
	}
	return urls
}

// localVoterURL returns the URL of this host's voter in the member list of a check. It returns "" if this
// host has no vote.
func (r *router) localVoterURL(c voterCheck) string {
	for _, u := range voterClientURLs(c.members) {
		if r.isLocalURL(u) {
			return u
		}
	}
	return ""
}

// isLocalURL reports whether a URL has this host's address.
func (r *router) isLocalURL(u string) bool {
	at, err := url.Parse(u)
	if err != nil {
		return false
	}
	a, err := netip.ParseAddr(at.Hostname())
	return err == nil && a == r.o.Address
}

// chooseReadVoter returns the check of the healthy voter that should get the reads, or nil if none is
// healthy. It prefers this host's own voter, then the current one, then the leader. A voter whose removal
// is requested comes last.
//
// The local voter replaces the current one only after it has been healthy for a minute, because until then
// its swap may be undone. chooseReadVoter counts those checks.
func (r *router) chooseReadVoter(checks []voterCheck, current *voterConn) *voterCheck {
	rank := func(c *voterCheck) (n int) {
		local := r.isLocalURL(c.voter.url)
		wouldReplace := current != nil && c.voter != current
		switch {
		case local && wouldReplace && r.localHealthyChecks < checksToPreferLocal:
			n = 0
		case local:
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
	localHealthyChecks := 0
	for i := range checks {
		c := &checks[i]
		if !c.isHealthy() {
			continue
		}
		if r.isLocalURL(c.voter.url) {
			localHealthyChecks = r.localHealthyChecks + 1
		}
		if best == nil || rank(c) > rank(best) || rank(c) == rank(best) && c.voter.id < best.voter.id {
			best = c
		}
	}
	r.localHealthyChecks = localHealthyChecks
	return best
}

// chooseWriteVoter returns the voter that should get the writes. That is the leader, which it connects to
// and checks if checks does not show it as healthy. If this host cannot reach the leader, it returns the
// voter for reads (best), which passes writes on.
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

// handleNoHealthyVoter logs why no voter is healthy. It keeps the current route for retryTimeout, because
// an election may be under way. After that, or if there is no route, it makes requests fail with the
// reason.
func (r *router) handleNoHealthyVoter(checks []voterCheck, current *route) {
	why := r.explainFailedChecks(checks)
	r.logOnChange("no voter of etcd is healthy", why)
	r.noVoterSince = cmp.Or(r.noVoterSince, time.Now())
	if current.reads == nil || time.Since(r.noVoterSince) > retryTimeout {
		r.publishRoute(nil, nil, why)
	}
}

// explainFailedChecks returns one error that names each checked voter and what is wrong with it.
func (r *router) explainFailedChecks(checks []voterCheck) error {
	var texts []string
	for _, c := range checks {
		texts = append(texts, fmt.Sprintf("%s: %v", c.voter.label, c.err))
	}
	if len(texts) == 0 {
		return errors.New("no voter's address is known: set etcd.endpoints")
	}
	slices.Sort(texts)
	return errors.New(text.Clip(strings.Join(texts, "; "), maxErrorText))
}

// publishRoute replaces the route, unless it is unchanged. It then retires the voters that only the old
// route had. If reads and writes are nil, err says why.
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
	r.route.Store(&route{reads: reads, writes: writes, err: err, replaced: make(chan struct{})})
	close(was.replaced)
	for _, v := range []*voterConn{was.reads, was.writes} {
		if v != nil && v != reads && v != writes {
			r.trackDraining(v)
			r.o.Metrics.votersLeft.Inc()
			v.retire(drainTimeout)
		}
	}
}

// retireUnrouted retires the checked voters that are not on the route. That closes the connections which
// were made only for a check.
func (r *router) retireUnrouted(checks []voterCheck, current *route) {
	for _, c := range checks {
		if c.voter != current.reads && c.voter != current.writes {
			c.voter.retire(drainTimeout)
		}
	}
}

// logOnChange logs the route, or with an error a warning. It logs nothing if the last message was the same.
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
	r.o.Log.Info("datastore endpoint has a new route", "route", what)
}
