package observe

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/text"
	"suffrage/internal/host/journal"
	"suffrage/internal/host/pressure"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
	"suffrage/membership/etcd"
)

const (
	// maxAttempts limits the connections that queue up at an etcd that accepts none.
	maxAttempts = 60
	// glanceTime is how long a server is watched whose datastore is on other hosts. Little can be said about it.
	glanceTime = 5 * time.Second
	// warningsTimeout is for the journal of the run itself.
	warningsTimeout = 2 * time.Second
)

// ownServer watches K3s's server on this host, beside the measurement of etcd.
type ownServer struct {
	o        Options
	began    time.Time
	setup    K3sSetup
	files    serverFiles
	readUnit func(context.Context) *cause.Unit
	unit     k3sUnit
	// endAPIChecks returns why its API server is not ready.
	endAPIChecks func() string
	// disk and writers are the first readings.
	writers pressure.Writers
	disk    pressure.DiskCounters
	// hide removes its secrets from a text.
	hide func(string) string

	// The rest is set only if etcd did not answer at once.
	endLoad func() (_ *cause.Load, ownPauses cause.Times)
	silence silence
	waited  time.Duration
	voters  int
	peers   []cause.Peer
}

// watchOwnServer returns nil unless the run is about K3s on this host.
func (o Options) watchOwnServer(ctx context.Context) *ownServer {
	isRemote := func(endpoint string) bool { return !isOwnAddress(hostOf(endpoint)) }
	if o.K3sDataDir == "" || slices.ContainsFunc(o.Etcd.Endpoints, isRemote) {
		return nil
	}

	s := &ownServer{o: o, began: time.Now(), unit: o.findK3sUnit()}
	s.setup = readSetup(ctx, s.unit, o.K3sDataDir)
	s.files, s.readUnit = readServerFiles(ctx, s.setup), watchUnit(ctx, s.unit)
	s.disk, s.writers = pressure.ReadDisk("/", s.files.disk, time.Now()), pressure.ReadWriters("/", s.files.disk, time.Now())

	s.hide = hideSecrets(s.setup.settings, s.files.token)
	if !runsAPIServer(s.setup.settings) {
		s.files.apiServer = ""
	}
	s.endAPIChecks = watchAPIServer(ctx, o.K3sDataDir, s.files.apiServer)
	return s
}

func (s *ownServer) hasEtcd() bool { return s == nil || s.files.noEtcd == nil }

func (s *ownServer) device() string {
	if s.files.Data == nil {
		return ""
	}
	return cmp.Or(s.files.Log, s.files.Data).Device
}

// await watches this host until look finds the members, or the time is over. It returns the last observation. The measurement of
// the load goes on until addEvidence, or until ctx ends.
func (s *ownServer) await(ctx context.Context, end time.Time, last etcd.Observation, look func() etcd.Observation) etcd.Observation {
	if !s.hasEtcd() && s.files.SQLite == nil {
		end = time.Now().Add(min(glanceTime, time.Until(end)))
	}

	s.beginLoad(ctx)

	waiting, stop := context.WithDeadline(ctx, end)
	var progress sync.WaitGroup
	progress.Go(func() { s.o.progress(waiting, s.began.Add(s.o.For), 0, 0) })
	defer progress.Wait()
	defer stop()

	if !s.hasEtcd() {
		<-waiting.Done()
		return last
	}

	for since := s.began; ; {
		seen, observed := s.attempt(ctx, look)
		if len(observed.Members) > 0 {
			s.waited = time.Since(s.began)
			return observed
		}

		// An attempt that was interrupted has seen nothing.
		if ctx.Err() != nil {
			return last
		}
		s.silence.add(seen, time.Since(since))
		last, since = observed, time.Now()

		if !poll.Sleep(waiting, max(time.Second, s.o.For/maxAttempts)) {
			return last
		}
	}
}

// beginLoad measures the load and this process's own pauses until endLoad. On a host that thrashes, those pauses may be the only
// sign of trouble: the process is then too slow to time etcd.
func (s *ownServer) beginLoad(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var load cause.Load
	var ownPauses cause.Times
	var wg sync.WaitGroup
	wg.Go(func() { load = s.o.watchLoad(ctx, s.o.Etcd.Endpoints[0]) })
	wg.Go(func() { ownPauses = s.o.watchOwnPauses(ctx) })

	s.endLoad = func() (*cause.Load, cause.Times) {
		stop()
		wg.Wait()
		return &load, ownPauses
	}
}

// attempt asks etcd for its members, and meanwhile examines its ports.
func (s *ownServer) attempt(ctx context.Context, look func() etcd.Observation) (seen sighting, observed etcd.Observation) {
	var wg sync.WaitGroup
	wg.Go(func() { observed = look() })
	sightings := s.o.examineAll(ctx, func(endpoint string) string { return cmp.Or(s.files.metrics, s.o.usualPage(endpoint)) })
	wg.Wait()

	// K3s listens at one of its two loopback addresses, and a host need not have both.
	seen = sightings[0]
	for _, other := range sightings[1:] {
		if other.state > max(seen.state, failing) {
			seen = other
		}
	}

	if seen.state == leaderless {
		peerURL := cmp.Or(s.files.peerURL, withPort("https", seen.endpoint, "2380"))
		s.voters, s.peers = askPeers(ctx, s.o.K3sDataDir, peerURL, seen.page.member)
	}
	return seen, observed
}

// evidenceAlone returns the evidence of a run in which no etcd has listed the members.
func (s *ownServer) evidenceAlone(ctx context.Context, past *incident.Past) cause.Evidence {
	v := cause.Voter{Name: hostName()}
	if s.silence.last.endpoint != "" {
		v = s.silence.voter(v.Name)
	}
	if v.Unready != nil {
		v.Unready.Voters, v.Unready.Peers = s.voters, s.peers
	}

	e := cause.Evidence{Unit: s.o.unit(), Past: past}
	v.Load, e.OwnPauses = s.endLoad()
	e.Period, e.Voters = cause.MillisOf(time.Since(s.began)), []cause.Voter{v}
	e.Server = s.describe(ctx, v.Name, past)
	return e
}

// addEvidence adds what this host has shown to the evidence of a run in which etcd has answered.
func (s *ownServer) addEvidence(ctx context.Context, e cause.Evidence) cause.Evidence {
	e.Voters, e.Unit = slices.Clone(e.Voters), s.o.unit()
	var earlierLoad *cause.Load
	if s.endLoad != nil {
		earlierLoad, _ = s.endLoad()
	}

	// A server need not have a voter.
	v := &cause.Voter{Name: hostName()}
	if i := slices.IndexFunc(e.Voters, cause.Voter.IsHere); i >= 0 {
		v = &e.Voters[i]
	}
	e.Server = s.describe(ctx, v.Name, e.Past)

	// One look may fail by chance.
	if s.silence.last.endpoint != "" {
		e.Server.Silence = cause.MillisOf(s.waited)
		v.Load, v.Restarts = earlierLoad, v.Restarts+s.silence.restarts
		for pause, count := range s.silence.voter(v.Name).Pauses {
			v.Pauses.Add(pause.Duration(), count)
		}
	}

	if v.Requests.AreOftenSlow(e.Period) {
		v.Requests.Kinds = s.readWarnings(ctx, e.Past)
	}
	return e
}

// describe reads the files again, because they may have changed during the run.
func (s *ownServer) describe(ctx context.Context, name string, past *incident.Past) *cause.Server {
	ctx = context.WithoutCancel(ctx)
	server := readServerFiles(ctx, s.setup).Server
	if server.Data == nil {
		server = s.files.Server
	}
	server.Name, server.Now, server.Unit = name, time.Now(), s.readUnit(ctx)
	server.Disk = pressure.ReadDisk("/", s.files.disk, time.Now()).Since(s.disk)
	server.Writer = pressure.ReadWriters("/", s.files.disk, time.Now()).Since(s.writers, s.o.unit())
	s.addReadiness(ctx, &server)

	log := s.readNewestLog(ctx, server, past)
	server.LastError, server.LastErrorAt, server.LastCause = log.LastError, log.LastErrorAt, cause.Cause(log.LastCause)
	server.Quote = log.LastQuote
	if !s.hasEtcd() {
		server.SlowSQL = log.Slowness
	}
	return &server
}

func (s *ownServer) addReadiness(ctx context.Context, server *cause.Server) {
	server.APIError, server.IsChecked = s.endAPIChecks(), s.files.apiServer != ""

	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	if starting, err := s.unit.Starting(ctx); err == nil && server.Unit != nil {
		server.Starting = cause.MillisOf(starting)
		server.IsChecked = server.IsChecked || server.Unit.IsRunning
	}
}

// readNewestLog returns what the log says about the present. past is the journal at the start of the run.
func (s *ownServer) readNewestLog(ctx context.Context, server cause.Server, past *incident.Past) incident.Past {
	if past == nil || past.Unread != "" {
		return readContainerLog(ctx, s.hide)
	}

	// Without etcd, only the log tells of slow requests during the run.
	hasExited := server.Unit != nil && server.Unit.Restarts > 0
	isReady := server.Starting == 0 && server.APIError == ""
	if s.hasEtcd() && isReady && !hasExited && past.LastError == "" {
		return *past
	}

	log := s.readJournal(ctx, s.began.Add(-incident.Recent))
	if log.Unread != "" || log.Partial && log.LastError == "" {
		return *past
	}

	// The exit or the start may be older than those minutes.
	isDown := server.Unit != nil && !server.Unit.IsRunning
	hasTrouble := isDown || hasExited || server.Starting > 0
	if hasTrouble && log.LastError == "" {
		return *past
	}
	return log
}

// readWarnings prefers etcd's warnings of the run to those before it.
func (s *ownServer) readWarnings(ctx context.Context, past *incident.Past) []incident.SlowRequests {
	if recent := s.readJournal(ctx, s.began).SlowRequests; len(recent) > 0 || past == nil {
		return recent
	}
	return past.SlowRequests
}

// readJournal reads its newest part.
func (s *ownServer) readJournal(ctx context.Context, since time.Time) incident.Past {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), warningsTimeout)
	defer cancel()

	q := s.query()
	q.Since = since
	return journal.Read(ctx, q)
}

func (s *ownServer) query() journal.Query {
	return journal.Query{Unit: s.o.unit(), Device: s.device(), Hide: s.hide}
}

func hostName() string {
	name, err := os.Hostname()
	if err != nil {
		return "this host"
	}
	return text.Line(name)
}
