package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"suffrage/fitness"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/disk"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/probes"
)

// Options are the settings and dependencies of an Agent.
type Options struct {
	Config Config
	// Host is this host's name in the roster; Key is its key.
	Host string
	Key  *identity.Key
	// Roster is where the agent reads the hosts of the fleet. It uses a changed file within
	// seconds. If the file is bad, it logs that and keeps the previous roster.
	Roster identity.Source
	// RootKey is the path of the public half of this host's root key.
	RootKey string
	// Software is the version that its reports name.
	Software string
	Log      *slog.Logger
	// Registry gets the agent's metrics. /metrics serves it.
	Registry *prometheus.Registry
	// Root is the directory above procfs and sysfs. Empty means "/".
	Root string
	// Datastore is where etcd's files are or would be. Nil means in Config.Dir.
	Datastore *disk.Datastore
	// Machine is where etcd runs. Nil means the agent's own.
	Machine Machine
	// Server is the host's etcd server, if the agent controls it. If it is nil, the agent
	// refuses all orders for it.
	Server Server
	// Reboot reboots this host for the downtime with that ID. Nil: the settings do not allow it.
	Reboot func(ctx context.Context, downtime string) error
	// Run starts the program that the downtime with that ID names. Ran tells how a program's newest run
	// went. Nil: the owner has no programs here.
	Run func(ctx context.Context, downtime string) error
	Ran func(ctx context.Context, program string) (membership.Ran, error)
	// Standing reports whether this host has data of any cluster, even if the agent does not control the server.
	// If it is nil, requests for it get an error.
	Standing func() (host.Standing, error)
	// EtcdStart describes the last start of this host's etcd. It is nil if the agent cannot stop that etcd.
	EtcdStart func() any
	// Lacks lists what this host lacks to become a voter, as far as only the host itself can see that. It
	// returns nothing if the host is prepared. It has to end with the context. If it is nil, the agent does not
	// check.
	Lacks func(context.Context) []string
	// K3s gives the version of K3s that this host's server would run. Nil: the server is not
	// K3s's.
	K3s func(context.Context) (string, error)
	// K3sStarted returns when the running K3s started, or zero if none runs. It must be set if K3s is.
	K3sStarted func(context.Context) (time.Time, error)
	// K3sSettings reads the settings of K3s's server. It may be nil. The agent reports only
	// what is not secret.
	K3sSettings func(context.Context) (host.Settings, error)
	// DatabaseSize returns the size of etcd's database file, or 0 if there is none. It may be nil.
	DatabaseSize func() int64
	// K3sBundle reads what a new K3s server gets from this one. OpenOperation reads the journal, and etcd's
	// mark of its incoming host. If they are nil, this agent carries no settings.
	K3sBundle     func(context.Context) (host.Bundle, error)
	OpenOperation func(context.Context) (*membership.Operation, membership.Mark, error)
	// Certificates are the paths of the certificates with which this host and its clients
	// connect to etcd. It is empty if etcd asks for none.
	Certificates []string
	// Renew renews the host's certificate if it is time. renews tells whether the host renews
	// its certificate itself at all. Nil: it does not.
	Renew func(context.Context) (renews bool, err error)
	// Snapshots tells when this host saves its next scheduled snapshot, and whether it is
	// saving one now. The time is zero if the host has no schedule. Nil means the same.
	Snapshots func() (next time.Time, saving bool)
	// Backups sends this host's bundles, and keeps those of others. It may be nil.
	Backups Backups
	// Endpoint gives the state of this host's datastore endpoint. Nil: it has none.
	Endpoint func() *fitness.EndpointFacts
	// ShuttingDown tells whether this host is about to shut down. Nil: nobody knows.
	ShuttingDown func() bool
	// Notify returns what this host knows about notifications, for the other hosts. It may be nil.
	Notify func() any
	// LacksNotifyURL tells whether this host has no URL for notifications. It never waits, and may be nil.
	LacksNotifyURL func() bool
	// Heartbeat sends one for a controller that cannot. It reports whether this host has a URL for that. It may be nil.
	Heartbeat func(context.Context) (hasURL bool, err error)
	// Inheritance returns what this host gives to a new voter, or why that host gets nothing. It may be nil.
	Inheritance func(ctx context.Context, to string) (any, error)
	// Records is the directory of this host's controller. The agent serves the timeline in it. It may be empty.
	Records string
	// Settings follows this host's settings. It may be nil.
	Settings Settings
	// Delegate carries out a call of a host without etcd's certificates. Nil: the agent takes none.
	Delegate func(context.Context, Call) (result any, err error)
}

// Agent is the daemon of one host.
type Agent struct {
	o        Options
	log      *slog.Logger
	instance string
	store    *store
	file     *recordFile
	schedule *schedule
	roster   *identity.Followed
	stop     context.CancelCauseFunc // ends Run with the reason
	paths    seenPaths               // only its worker uses this

	wal       *disk.Probe
	commit    *disk.Probe
	stability *probes.Stability
	member    *memberWatcher
	orders    *orderRunner
	calls     callCounts
	newList   chan struct{} // signals that a newer host list was stored
	// stuckAt is the number of the list that this host had when it could not verify a newer one, or 0.
	stuckAt       atomic.Uint64
	renewing      sync.Mutex
	readingServer sync.Mutex // held while the server's state is read and reported

	// These belong to the schedule's goroutine.
	disks        [2]*worker // wal_fsync, commit
	roundWorkers []*worker  // every round
	factWorkers  []*worker  // facts, every ten periods
	scrapeWorker *worker
	rosterWorker *worker // reads the roster
	serverWorker *worker // reads the state of the etcd server; nil without one
	pingedRoster *identity.Roster
	peers        map[string]*peer
	// When the work is due next that is not done in every round.
	dueFacts, dueScrape, dueRoster, dueServer dueTime

	api, metrics net.Listener
}

const (
	factsEvery       = 30 * time.Second // at most
	minFactsInterval = time.Second
	rosterEvery      = 3 * time.Second
	serverEvery      = 200 * time.Millisecond // or once a round, if rounds are longer
)

// New reads the roster, makes the directory of the disk probes, and opens both ports. Call Run
// after it.
func New(o Options) (*Agent, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, fmt.Errorf("agent: configuration: %w", err)
	}
	if o.Config.Dir == "" {
		return nil, errors.New("agent: configuration: dir: no directory for the disk probes")
	}
	o.Root = cmp.Or(o.Root, "/")
	if o.Datastore == nil {
		o.Datastore = &disk.Datastore{Root: o.Root, AgentDir: o.Config.Dir}
	}
	if o.Machine == nil {
		o.Machine = localMachine(o.Root)
	}
	roster, err := identity.Follow(o.Roster, o.Host, o.Key)
	if err != nil {
		return nil, fmt.Errorf("agent: %w", err)
	}
	a := &Agent{
		o: o, log: o.Log, instance: rand.Text(), newList: make(chan struct{}, 1),
		store:    newStore(bootClock()),
		schedule: &schedule{slot: o.Config.Period.Std() / slots},
		roster:   roster,
		peers:    map[string]*peer{},
		paths:    seenPaths{},
	}
	if err := os.MkdirAll(o.Config.Dir, 0o700); err != nil {
		// The disk may come back; until then its probes say what is wrong.
		a.log.Error("cannot make the directory of the disk probes", "err", err)
	}
	a.file = newRecordFile(o, a.store)
	a.file.load()
	a.setUpProbes()
	a.orders = &orderRunner{
		hostName: o.Host, server: o.Server, reboot: o.Reboot, program: o.Run,
		instance: a.instance, now: bootClock(), log: o.Log,
		excuse: a.excuseOrder, afterOrder: a.refreshServerFacts,
	}
	o.Registry.MustRegister(collector{a.store})
	if err := a.listen(); err != nil {
		return nil, err
	}
	return a, nil
}

// listen opens the port of the API and that of the metrics.
func (a *Agent) listen() (err error) {
	at := cmp.Or(a.o.Config.Listen, a.self().AddrPort().String())
	if a.api, err = net.Listen("tcp", at); err != nil {
		return fmt.Errorf("agent: listen on %s: %w: is another agent running, and is the mesh up (agent.listen, and this host's entry in %s)?", at, err, a.o.Roster.Path())
	}
	if a.metrics, err = net.Listen("tcp", a.o.Config.Metrics); err != nil {
		a.api.Close()
		return fmt.Errorf("agent: listen on %s: %w: is another agent running (agent.metrics)?", a.o.Config.Metrics, err)
	}
	return nil
}

// Run measures and serves until the context ends or serving fails. Then it waits two seconds
// for the probes, and five for the record. It leaves a disk run that still hangs behind.
func (a *Agent) Run(ctx context.Context) error {
	a.log.Info("agent started", "listen", a.api.Addr().String(), "metrics", a.metrics.Addr().String(),
		"period", a.o.Config.Period.String(), "hosts", a.roster.Load().Len())
	a.schedule.begin = time.Now()
	ctx, a.stop = context.WithCancelCause(ctx)
	defer a.stop(nil)
	runCtx := ctx
	group, ctx := errgroup.WithContext(ctx)
	workersDone := a.startWorkers(ctx)
	saved := make(chan struct{})
	go func() { a.file.keepSaving(ctx); close(saved) }()
	waitForOrders := a.orders.acceptOrders(ctx)
	group.Go(func() error { return a.serveAPI(ctx) })
	group.Go(func() error { return a.serveMetrics(ctx) })
	group.Go(func() error { a.pollLists(ctx); return nil })
	group.Go(func() error {
		a.schedule.run(ctx, func(n int64, late time.Duration) { a.tick(ctx, n, late) })
		for _, p := range a.peers {
			p.stopPinging()
		}
		return nil
	})
	err := group.Wait()
	if why := context.Cause(runCtx); errors.Is(why, identity.ErrRemoved) {
		err = errors.Join(why, err)
	}
	waitForOrders()
	a.member.client.CloseIdleConnections()
	saveTimeout := time.After(lastSaveTimeout)
	select {
	case <-workersDone:
		err = errors.Join(err, a.wal.Close(), a.commit.Close(), a.o.Datastore.Close())
	case <-time.After(2 * time.Second):
		err = errors.Join(err, errors.New("agent: a probe still hangs at the end: see the kernel's log for the disk or daemon that does not answer"))
	}
	select {
	case <-saved:
	case <-saveTimeout:
		a.log.Warn("stopping before this host's record is saved; see the kernel's log for the disk", "file", a.file.path)
	}
	a.log.Info("agent stopped")
	return err
}

// startWorkers starts every worker, and closes the channel when all have ended.
func (a *Agent) startWorkers(ctx context.Context) <-chan struct{} {
	var wg sync.WaitGroup
	for _, w := range a.allWorkers() {
		wg.Go(func() {
			w.runOnRequest(ctx, func(took time.Duration, err error) {
				if a.store.recordRun(w.probe, took, err) {
					a.logProbe(w.probe.Name, err)
				}
			})
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	return done
}

// allWorkers returns the workers of all probes.
func (a *Agent) allWorkers() []*worker {
	out := slices.Concat([]*worker{a.scrapeWorker, a.rosterWorker}, a.disks[:], a.roundWorkers, a.factWorkers)
	if a.serverWorker != nil {
		out = append(out, a.serverWorker)
	}
	return out
}

// logProbe logs that a probe has started to fail, or works again.
func (a *Agent) logProbe(name string, err error) {
	if err != nil {
		a.log.Warn("probe fails", "probe", name, "err", err)
		return
	}
	a.log.Info("probe works again", "probe", name)
}

// tick starts the probes of one slot of a round: the pings, one of the two disk probes, or all others that
// are due.
func (a *Agent) tick(ctx context.Context, n int64, late time.Duration) {
	a.store.recordTick(late, a.o.Config.Period.Std())
	switch n % slots {
	case 0:
		a.syncPeers(ctx)
		for _, p := range a.peers {
			p.pinger.Send(late)
		}
	case 1, 2:
		a.triggerWorkers(late, a.disks[n%slots-1])
	case 3:
		a.triggerWorkers(late, a.roundWorkers...)
		now, period := time.Now(), a.o.Config.Period.Std()
		if a.serverWorker != nil && a.dueServer.advanceIfDue(now, serverEvery) {
			a.triggerWorkers(late, a.serverWorker)
		}
		if a.dueFacts.advanceIfDue(now, max(min(factsEvery, 10*period), minFactsInterval)) {
			a.triggerWorkers(late, a.factWorkers...)
		}
		if a.dueScrape.advanceIfDue(now, max(fitness.BoundEvery*period, minScrapeInterval)) {
			a.triggerWorkers(late, a.scrapeWorker)
		}
		if a.dueRoster.advanceIfDue(now, min(rosterEvery, 10*period)) {
			a.triggerWorkers(late, a.rosterWorker)
		}
	}
}

// dueTime is when something has to be done next.
type dueTime time.Time

// advanceIfDue reports whether the time has come. If so, it sets the next one.
func (d *dueTime) advanceIfDue(now time.Time, every time.Duration) bool {
	if now.Before(time.Time(*d)) {
		return false
	}
	*d = dueTime(now.Add(every))
	return true
}

// triggerWorkers starts a run of each idle worker. It records and logs those whose last run hangs.
func (a *Agent) triggerWorkers(late time.Duration, workers ...*worker) {
	for _, w := range workers {
		if hung, sofar := w.trigger(late); hung {
			if text := describeHang(sofar); a.store.recordHang(w.probe, sofar, text) {
				a.logProbe(w.probe.Name, errors.New(text))
			}
		}
	}
}

// self is this host's entry in the roster.
func (a *Agent) self() identity.RosterHost {
	h, _ := a.roster.Load().ByName(a.o.Host)
	return h
}

// peerAddresses are the mesh addresses of the other hosts.
func (a *Agent) peerAddresses() map[string]netip.Addr {
	out := map[string]netip.Addr{}
	for _, h := range a.peerHosts() {
		out[h.Name] = h.Address
	}
	return out
}

// peerHosts returns the other hosts that this one pings, at most MaxPeers.
func (a *Agent) peerHosts() []identity.RosterHost {
	others := slices.DeleteFunc(slices.Clone(a.roster.Load().Hosts()), func(h identity.RosterHost) bool { return h.Name == a.o.Host })
	return others[:min(len(others), MaxPeers)]
}

// Report is the agent's report, with the samples whose sequence number is above after.
func (a *Agent) Report(after uint64) fitness.Report {
	r := a.store.report(after)
	r.Host, r.Instance, r.Software, r.Period = a.o.Host, a.instance, a.o.Software, a.o.Config.Period
	r.Facts.Zone, r.Facts.Defrag = a.o.Config.Zone, true
	if a.o.Snapshots != nil {
		if next, saving := a.o.Snapshots(); !next.IsZero() {
			// The schedule follows the wall clock. The clock of a report is never set.
			r.Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: r.Now + time.Until(next).Microseconds(), Running: saving}
		}
	}
	if a.o.Backups != nil {
		r.Facts.Backup = a.o.Backups.Facts()
	}
	if a.o.Endpoint != nil {
		r.Facts.Endpoint = a.o.Endpoint()
	}
	if a.o.Settings != nil {
		r.Facts.Settings = a.o.Settings.Facts()
	}
	r.Facts.LacksNotifyURL = a.o.LacksNotifyURL != nil && a.o.LacksNotifyURL()
	r.Facts.ShuttingDown = a.o.ShuttingDown != nil && a.o.ShuttingDown()
	return r
}

// newMetricsClient returns the client for the local member's metrics page. It uses no proxy and follows no
// redirect.
func newMetricsClient() *http.Client {
	return httpclient.New(httpclient.NoTimeout, httpclient.Options{IdleTimeout: 2 * time.Minute, MaxHeader: httpclient.SmallHeader})
}
