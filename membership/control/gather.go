package control

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Agents gets the report of one host, with the samples whose sequence number is above after. An
// error has to tell the host's owner what is wrong.
type Agents interface {
	Pull(ctx context.Context, host string, after uint64) (fitness.Report, error)
}

// Cluster observes etcd. It fills in a View, except for the hosts and the records. If it cannot
// find something out, it says so in the View and not in an error.
type Cluster interface {
	Observe(ctx context.Context) membership.View
}

// Entries are the stored facts that a round reads: the owner's marks and requests, and the records of
// operations.
type Entries struct {
	Marks map[string]membership.Mark // by host
	// CommandMarks and NodeMarks are the two sources of Marks.
	CommandMarks, NodeMarks map[string]membership.Mark
	// Nodes are what Kubernetes says about the hosts, by host. There are none if Kubernetes is
	// not asked.
	Nodes map[string]membership.Node
	// Say overrides the policy of the settings file with what the owner set by commands. It is nil if the
	// owner set nothing.
	Say func(*membership.Policy)
	// Foreign are signs of other programs that change the members.
	Foreign []membership.Foreign
	// Leases are the Kubernetes Leases named fleet-regrade that other programs use.
	Leases []membership.ForeignLease
	// Removals are the requests to remove members. Operations are the newest ones that have
	// ended.
	Removals   []membership.Removal
	Operations []membership.Operation
	// LeaderMoves are the newest leader moves.
	LeaderMoves []membership.LeaderMove
	// Request is what the owner asks for, or nil. It is read before Say, because a request for
	// a number of voters is written together with the new target. Read later, it could be newer
	// than the target, and would be refused.
	Request *membership.Request
	// Downtime is the host that is in maintenance, or nil.
	Downtime *membership.Downtime
	// StandbysDown are in maintenance too, and have passed the lock on.
	StandbysDown []membership.Downtime
	// Controllers are the hosts whose controllers lead or wait to lead, sorted.
	Controllers []string
}

// Book is the store for all that has to outlast a round or a leading controller.
type Book interface {
	Read(ctx context.Context) (Entries, error)
	// Membership fills the recorded cluster ID and the times of the last changes into the view.
	// If it may write, it records what is new.
	Membership(ctx context.Context, v *membership.View) error
	// Previous is the decision that was last recorded, or nil.
	Previous(ctx context.Context) (*membership.Previous, error)
	// Remember records the ages of a changed decision, if it may write.
	Remember(ctx context.Context, p membership.Previous) error
}

// Roster is one host as configured.
type Roster struct{ Name, Address string }

// Gatherer makes Inputs. It keeps what the agents reported, so each round asks only for what is
// new. Only Series may be called at the same time as another method.
type Gatherer struct {
	// Agents is nil if no host runs an agent. Then the hosts are those of the members.
	Agents  Agents
	Cluster Cluster
	Book    Book
	Hosts   func() []Roster
	Policy  membership.Policy
	// Limits returns the limits for a round, in place of those in Policy. It must not block, and may be nil.
	Limits func() LimitHistory
	// AddHostList adds what this host's signed list and its proof of a restore say. It may be nil.
	AddHostList func(*membership.Inputs)
	// HostTimeout is the timeout for the report of one host on a LAN. On slow links it grows with
	// the round trip, and while the report is arriving. A host that hangs delays no other.
	HostTimeout time.Duration

	// mu guards reports and the series in it. Series reads them while a round writes them.
	mu           sync.Mutex
	reports      map[string]*reportCache
	voters       map[string]string          // host → member ID, of the last view with a quorum
	marks        map[string]membership.Mark // of the last view without an error
	finalists    finalists                  // only the leading controller chooses them
	reachability map[string]reachability    // host name → since when its agent has (not) answered
	spells       spellLog
	silence      SilenceWatch
	pods         podList
	neighbours   neighbourList
	upgradePlans upgradePlanList
	open         *membership.Operation // the operation under way, set by the Loop
	previous     *membership.Previous
	// hasDecided is set if previous is this Gatherer's own decision.
	hasDecided bool
	// agesLoaded is set once the ages in the book were read. Only then may they be replaced.
	agesLoaded bool
	// agesUnsaved is set while the newest ages still have to be written.
	agesUnsaved bool
	bookErr     error // the error of the Book in the newest round
	// newestMarks are those of the newest round. They are empty if it could not read them.
	newestMarks roundMarks
	// heldRequest is the request that the newest round has left out because of the mode, or nil.
	heldRequest *membership.Request
	// leads is set by the Loop. hasSilenceRecord is set once the record in the book was read.
	leads, hasSilenceRecord bool
}

// reachability is whether an agent answers, and since when that is so.
type reachability struct {
	reachable bool
	since     time.Time
}

// pullResult is the outcome of asking one agent for its report.
type pullResult struct {
	host     Roster
	report   fitness.Report
	err      error
	received time.Time
	took     time.Duration
}

// Gather collects the inputs of one decision. It asks the agents and etcd at the same time, each host
// with its own timeout.
func (g *Gatherer) Gather(ctx context.Context) (membership.Inputs, error) {
	return g.gatherWith(ctx, g.Book.Read)
}

// gatherWith is Gather with another way to read the Book.
func (g *Gatherer) gatherWith(ctx context.Context, read readBook) (membership.Inputs, error) {
	if g.reachability == nil {
		g.reachability = map[string]reachability{}
		g.mu.Lock()
		g.reports = map[string]*reportCache{}
		g.mu.Unlock()
	}
	hosts := g.Hosts()
	results := make([]pullResult, len(hosts))
	var view membership.View
	var entries Entries
	var entriesErr error
	var wg sync.WaitGroup
	for i, h := range hosts {
		after := uint64(0)
		if cache := g.reports[h.Name]; cache != nil {
			after = cache.last
		}
		wg.Go(func() {
			pullCtx, cancel := rtt.WithTimeout(ctx, g.HostTimeout, rtt.Connect+rtt.Request)
			defer cancel()
			asked := time.Now()
			r, err := g.pull(pullCtx, h.Name, after, len(hosts))
			results[i] = pullResult{h, r, err, time.Now(), time.Since(asked)}
		})
	}
	reading, stop := context.WithCancel(ctx)
	defer stop()
	wg.Go(func() {
		if view = g.Cluster.Observe(ctx); view.Error != "" {
			stop() // without a quorum the book cannot be read either
		}
	})
	wg.Go(func() { entries, entriesErr = read(reading) })
	// Only the leading controller changes the spells, so it reads them once.
	if b, ok := g.Book.(SpellBook); ok && (!g.hasDecided || !g.spells.loaded) {
		wg.Go(func() { g.spells.loadFrom(reading, b) })
	}
	wg.Go(func() { g.loadSilence(reading) })
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return membership.Inputs{}, err
	}
	g.bookErr = entriesErr
	if len(view.Clusters) > 1 {
		entries = Entries{} // they belong to one of the clusters, by chance
	}
	now := time.Now()
	view.At = now.UTC()
	if view.Error == "" {
		if entriesErr != nil {
			view.Error = "the owner's marks could not be read: " + entriesErr.Error()
		} else if err := g.Book.Membership(ctx, &view); err != nil {
			view.Error = "the recorded membership could not be read: " + err.Error()
		}
		g.dropSamplesIfVotersChanged(view, results)
	}
	if view.Error == "" {
		g.marks = entries.Marks
		if b, ok := g.Book.(SpellBook); ok && (g.hasDecided || view.MembershipSince.Equal(view.At)) { // else they were just read
			g.spells.loadRecovery(ctx, b, view.MembershipSince)
		}
	}
	if (!g.hasDecided || !g.agesLoaded) && view.Error == "" {
		// A Gatherer that only looks, for instance for a page that stays open for weeks, reads
		// this each time, because another controller goes on deciding. If the ages cannot be
		// read, it decides without them.
		if p, err := g.Book.Previous(ctx); err == nil {
			g.agesLoaded = true
			if p != nil {
				g.previous = p
			}
		}
	}
	for _, cache := range g.reports {
		cache.fresh = false
	}
	if g.Agents == nil {
		results = hostsWithoutAgents(view)
	}
	for _, r := range results {
		g.cacheReport(r)
		h := g.buildHost(r, entries.Marks[r.host.Name], now)
		if node, there := entries.Nodes[r.host.Name]; there {
			h.Node = &node
		}
		view.Hosts = append(view.Hosts, h)
	}
	slices.SortFunc(view.Hosts, func(a, b membership.Host) int { return strings.Compare(a.Name, b.Name) })
	view.MergeZones()
	view.Removals, view.Foreign, view.Leases = entries.Removals, entries.Foreign, entries.Leases
	in := membership.Inputs{
		Version:      membership.InputsVersion,
		Now:          now.UTC(),
		Policy:       g.Policy,
		View:         view,
		Operations:   entries.Operations,
		LeaderMoves:  entries.LeaderMoves,
		Downtime:     entries.Downtime,
		StandbysDown: entries.StandbysDown,
		Controllers:  entries.Controllers,
		Previous:     g.previous,
	}
	limits := g.limitHistory()
	in.Policy.Limits = g.withReportedTimeout(limits.Present, view)
	if g.AddHostList != nil {
		g.AddHostList(&in)
	}
	if entries.Say != nil {
		entries.Say(&in.Policy)
	}
	if !in.Policy.Distro().MovesVotes && in.Policy.Mode == membership.Active {
		in.Policy.Mode = membership.LeadOnly // the owner set this while Suffrage still ran the members
	}
	// In dry-run nobody would carry out a request without its own permission. And if the cluster
	// cannot be seen for a moment, that is no reason to refuse it.
	g.heldRequest = nil
	switch q := entries.Request; {
	case q == nil || view.Error != "":
	case in.Policy.Mode == membership.Active || q.Permitted:
		in.Request = q
	default:
		g.heldRequest = q
	}
	g.newestMarks = roundMarks{}
	if view.Error == "" {
		g.spells.observeRound(in, g.open)
		g.newestMarks = marksOf(in, entries)
	}
	excused := g.excusedSpans(in)
	in.Readings = g.computeReadings(in, hosts, g.limitsForReadings(limits, view), excused)
	for i, h := range in.View.Hosts {
		in.View.Hosts[i].Absences = g.unexcusedAbsences(in, h.Name, excused[h.Name])
		in.View.Hosts[i].Crashes = g.unexcusedCrashes(in, h.Name)
	}
	g.addSilence(&in)
	if g.leads {
		g.finalists.update(in)
	}
	return in, nil
}

var errNoAgents = errors.New("no host runs an agent")

// hostsWithoutAgents returns a failed pull for the host of each member. It takes the place of the roster
// in a fleet that runs no agents.
func hostsWithoutAgents(v membership.View) (out []pullResult) {
	for _, m := range v.Members {
		if m.Host != "" && len(m.PeerURLs) > 0 {
			u, _ := url.Parse(m.PeerURLs[0]) // etcd has checked it
			out = append(out, pullResult{host: Roster{m.Host, u.Hostname()}, err: errNoAgents})
		}
	}
	return out
}

// Remember gives the next Inputs the ages of this decision. If the decision changed, it returns
// the ages, because they belong in the book. Exception: the ages in the book could not be read
// yet. Those are older, and only they tell that a voter has been silent for long, so they must
// not be replaced.
func (g *Gatherer) Remember(d membership.Decision) *membership.Previous {
	g.agesUnsaved = g.agesUnsaved || g.previous == nil || g.previous.Key != d.Key()
	g.previous, g.hasDecided = d.Remember(), true
	if !g.agesUnsaved || !g.agesLoaded {
		return nil
	}
	g.agesUnsaved = false
	return g.previous
}

// buildHost returns a host's entry in the view. If its agent did not answer, the entry has the error and
// the last known facts.
func (g *Gatherer) buildHost(p pullResult, mark membership.Mark, now time.Time) membership.Host {
	h := membership.Host{Name: p.host.Name, Address: p.host.Address, Mark: mark, Reachable: p.err == nil}
	h.Since = g.trackReachability(h.Name, h.Reachable, now)
	var brief interface{ Cause() string }
	if errors.As(p.err, &brief) {
		h.Error = brief.Cause()
	} else if p.err != nil {
		h.Error = p.err.Error()
	}
	if cache := g.reports[h.Name]; cache != nil {
		h.Software, h.Facts = cache.report.Software, cache.report.Facts
	}
	return h
}

// trackReachability notes whether a host's agent answered, and returns since when that has been so.
func (g *Gatherer) trackReachability(host string, reachable bool, now time.Time) time.Time {
	s, known := g.reachability[host]
	if !known || s.reachable != reachable {
		s = reachability{reachable, now.UTC()}
		g.reachability[host] = s
	}
	return s.since
}
