package observe

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"suffrage/internal/rules/cause"
)

// examineTime is enough to tell a hang from a pause.
const examineTime = 3 * time.Second

// portState is what an etcd does that lists no members. A later state tells more.
type portState int

const (
	// refused: nothing listens.
	refused portState = iota
	// failing: it answers with an error, or cannot be reached. The report's troubles explain that.
	failing
	// loading: its kernel takes connections, and nothing listens for the metrics. etcd opens that port when it has read its data.
	loading
	// hung: its kernel takes connections, and it serves no metrics.
	hung
	// unready and leaderless: it serves its metrics, but no client.
	unready
	leaderless
)

// sighting is one look at an etcd that lists no members.
type sighting struct {
	endpoint string
	state    portState
	// pause is for how long the client port kept a request.
	pause time.Duration
	page  pages
}

// examine asks the client port and the metrics at once. The client port alone is as silent while etcd waits for its quorum, as
// while it hangs.
func (o Options) examine(ctx context.Context, endpoint, metrics string) sighting {
	ctx, stop := context.WithTimeout(ctx, examineTime)
	defer stop()
	s := sighting{endpoint: endpoint, state: failing}

	p, isValid := o.newPinger(endpoint)
	if !isValid {
		return s
	}
	c, err := dialPing(ctx, p.endpoint.Host, smallSegment)
	if errors.Is(err, syscall.ECONNREFUSED) {
		s.state = refused
	}
	if err != nil {
		return s
	}
	defer c.close()

	var metricsErr error
	var wg sync.WaitGroup
	wg.Go(func() { s.page.last, s.page.member, metricsErr = o.read(ctx, metrics) })
	x, err := c.greet(ctx, p.endpoint, p.tls)
	wg.Wait()

	if metricsErr == nil {
		s.page.url, s.page.first = metrics, s.page.last
	}
	if isSilent := err != nil && x.pause > examineTime*2/3; !isSilent {
		return s
	}

	s.pause = x.pause
	switch {
	case errors.Is(metricsErr, syscall.ECONNREFUSED):
		s.state = loading
	case metricsErr != nil:
		s.state = hung
	case s.page.last.Leaderless:
		s.state = leaderless
	default:
		s.state = unready
	}
	return s
}

// examineAll looks at all endpoints at once. metrics returns the page that belongs to one.
func (o Options) examineAll(ctx context.Context, metrics func(endpoint string) string) []sighting {
	sightings := make([]sighting, len(o.Etcd.Endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range o.Etcd.Endpoints {
		wg.Go(func() { sightings[i] = o.examine(ctx, endpoint, metrics(endpoint)) })
	}
	wg.Wait()
	return sightings
}

// usualPage is where K3s and kubeadm serve the metrics, unless the owner names one page for one endpoint.
func (o Options) usualPage(endpoint string) string {
	if len(o.Metrics) == 1 && len(o.Etcd.Endpoints) == 1 {
		return o.Metrics[0]
	}
	return withPort("http", endpoint, "2381") + "/metrics"
}

// examineEndpoints gathers evidence if no endpoint has listed the members, and none is K3s on this host. It covers only the endpoints
// that accept a connection and then stay silent.
func (o Options) examineEndpoints(ctx context.Context) cause.Evidence {
	e := cause.Evidence{Period: cause.MillisOf(examineTime), Unit: o.unit()}
	for _, s := range o.examineAll(ctx, o.usualPage) {
		if s.pause == 0 {
			continue
		}

		// The page may be closed by design, or belong to another etcd. So it counts only if it explains the silence.
		v := cause.Voter{Name: addressOf(s.endpoint), Silent: true}
		if s.state == leaderless {
			v.Unready = &cause.Unready{For: cause.MillisOf(s.pause), IsLeaderless: true}
		} else {
			v.Pauses.Add(s.pause, 1)
		}
		e.Voters = append(e.Voters, v)
	}
	return e
}

// silence sums up the sightings of one etcd.
type silence struct {
	last sighting
	// alive is the last sighting of a process. It has lasted for aliveFor.
	alive    sighting
	aliveFor time.Duration
	// refusedFor is how long the port has refused connections after that sighting.
	refusedFor time.Duration
	restarts   int
	pauses     cause.Times
	page       pages
}

// add takes a sighting that stands for some time.
func (s *silence) add(seen sighting, lasted time.Duration) {
	isFirst := s.last.endpoint == ""
	if isSame := !isFirst && s.last.state == seen.state; !isSame {
		s.endHang()
		if seen.state != refused {
			s.aliveFor = 0
		}
	}
	s.last = seen

	if seen.state == refused {
		s.refusedFor += lasted
		return
	}

	// The first start may be the owner's.
	if s.refusedFor > 0 && s.alive.endpoint != "" {
		s.restarts++
	}
	s.alive, s.aliveFor, s.refusedFor = seen, s.aliveFor+lasted, 0

	if s.page.url == "" {
		s.page = seen.page
	} else if seen.page.url != "" {
		s.page.last = seen.page.last
	}
}

func (s *silence) endHang() {
	if s.last.state == hung {
		s.pauses.Add(s.aliveFor, 1)
	}
}

// voter returns the evidence of an etcd that has never listed the members.
func (s silence) voter(name string) cause.Voter {
	s.pauses = maps.Clone(s.pauses)
	s.endHang()
	v := cause.Voter{
		Name: name, Silent: s.last.state != failing, Refused: cause.MillisOf(s.refusedFor), Restarts: s.restarts, Pauses: s.pauses,
		Fsyncs: s.page.times(walFsync), Commits: s.page.times(backendCommit),
	}

	// A K3s that waits in vain exits after some minutes, and then waits again.
	waitedLast := s.last.state == refused && s.alive.state == leaderless
	if waitedLast || slices.Contains([]portState{loading, unready, leaderless}, s.last.state) {
		state := s.alive.state
		v.Unready = &cause.Unready{For: cause.MillisOf(s.aliveFor), IsLoading: state == loading, IsLeaderless: state == leaderless}
		v.Unready.HasKeys = s.page.last.Clients.Keys > 0
	}
	return v
}
