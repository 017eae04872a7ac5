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
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/fitness"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/host/disk"
	"suffrage/internal/service/incidentlog"
	"suffrage/internal/service/symptoms"
	"suffrage/probes"
)

// Agent is the daemon of one host.
type Agent struct {
	o        Options
	log      *slog.Logger
	instance string
	store    *store
	file     *recordFile
	pace     Pace
	schedule *schedule
	roster   *identity.Followed
	stop     context.CancelCauseFunc // ends Run with the reason
	paths    seenPaths               // only its worker uses this

	wal       *disk.Probe
	commit    *disk.Probe
	stability *probes.Stability
	member    *memberWatcher
	symptoms  *symptoms.Watcher
	incidents *incidentlog.Recorder
	orders    *orderRunner
	calls     callCounts
	reports   reportCompressor
	newList   chan struct{} // signals that a newer host list was stored
	// chosenPeers is nil while no controller has limited the pings.
	chosenPeers atomic.Pointer[peerChoice]
	// stuckAt is the number of the list that this host had when it could not verify a newer one, or 0.
	stuckAt       atomic.Uint64
	renewing      sync.Mutex
	readingServer sync.Mutex // held while the server's state is read and reported
	// keepingReplacement keeps an unconfirmed proof of a restore from overwriting a confirmed one.
	keepingReplacement sync.Mutex

	// These belong to the schedule's goroutine.
	disks        [2]*worker // wal_fsync, commit
	roundWorkers []*worker  // every round
	factWorkers  []*worker  // facts, every ten periods
	scrapeWorker *worker
	rosterWorker *worker // reads the roster
	serverWorker *worker // reads the state of the etcd server; nil without one
	pinged       []identity.RosterHost
	peers        map[string]*peer
	// When the work is due next that is not done in every round.
	dueFacts, dueScrape, dueRoster, dueServer dueTime

	api, metrics net.Listener
}

// New reads the roster, makes the directory of the disk probes, and opens both ports. Call Run
// after it.
func New(o Options) (*Agent, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, fmt.Errorf("agent: configuration: %w", err)
	}
	if o.Config.Dir == "" {
		return nil, errors.New("agent: configuration: dir: no directory for the disk probes")
	}
	o.Probes.Root = cmp.Or(o.Probes.Root, "/")
	if o.Probes.Datastore == nil {
		o.Probes.Datastore = &disk.Datastore{Root: o.Probes.Root, AgentDir: o.Config.Dir}
	}
	if o.Probes.Machine == nil {
		o.Probes.Machine = LocalMachine(o.Probes.Root)
	}
	roster, err := identity.Follow(o.Roster, o.Host, o.Key)
	if err != nil {
		return nil, fmt.Errorf("agent: %w", err)
	}
	a := &Agent{
		o: o, log: o.Log, instance: rand.Text(), newList: make(chan struct{}, 1),
		store:  newStore(bootClock()),
		roster: roster,
		peers:  map[string]*peer{},
		paths:  seenPaths{},
	}
	if err := os.MkdirAll(o.Config.Dir, 0o700); err != nil {
		// The disk may come back; until then its probes say what is wrong.
		a.log.Error("cannot make the directory of the disk probes", "err", err)
	}
	a.file = newRecordFile(o, a.store)
	a.file.load()
	if o.Probes.Sampler != nil {
		a.store.sampler = o.Probes.Sampler
	}
	a.pace = a.store.sampler.Start(a.store.now, newPace(o.Config))
	a.schedule = &schedule{slot: a.pace.Round / slots}
	a.setUpProbes()
	a.incidents = a.newIncidentRecorder()
	a.orders = &orderRunner{
		hostName: o.Host, server: o.Etcd.Server, reboot: o.Maintenance.Reboot, program: o.Maintenance.Run,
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
	if a.serverWorker != nil { // the first round would read it only after some seconds
		a.triggerWorkers(0, a.serverWorker)
	}
	var saving sync.WaitGroup
	saving.Go(func() { a.file.keepSaving(ctx) })
	saving.Go(func() { a.incidents.Run(ctx) })
	saved := make(chan struct{})
	go func() { saving.Wait(); close(saved) }()
	waitForOrders := a.orders.acceptOrders(ctx)
	group.Go(func() error { return a.serveAPI(ctx) })
	group.Go(func() error { return a.serveMetrics(ctx) })
	group.Go(func() error { a.symptoms.Run(ctx, a.store.setSymptoms); return nil })
	group.Go(func() error { a.pollLists(ctx); return nil })
	if !a.pace.SkipReads {
		group.Go(func() error { a.member.timeQuorumReads(ctx, a.o.Config.Period.Std()); return nil })
	}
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
		err = errors.Join(err, a.wal.Close(), a.commit.Close(), a.o.Probes.Datastore.Close())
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

// Report is the agent's report, with the samples whose sequence number is above after.
func (a *Agent) Report(after uint64) fitness.Report {
	a.store.flush()
	r := a.store.report(after)
	r.Host, r.Instance, r.Software, r.Period = a.o.Host, a.instance, a.o.Software, a.o.Config.Period
	r.Facts.Zone, r.Facts.Etcd, r.Facts.Defrag = a.o.Config.zone(), a.o.Etcd.Version, true // 0.3.0 reads Defrag
	r.Crashes = a.listCrashes(r.Now)
	if a.o.Snapshots != nil {
		if next, saving := a.o.Snapshots(); !next.IsZero() {
			// The schedule follows the wall clock. The clock of a report is never set.
			r.Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: r.Now + time.Until(next).Microseconds(), Running: saving}
		}
	}
	if a.o.Backups != nil {
		r.Facts.Backup, r.Facts.SnapshotRoom = a.o.Backups.Facts(), a.o.Backups.SnapshotRoom()
	}
	if a.o.Endpoint != nil {
		r.Facts.Endpoint = a.o.Endpoint()
	}
	if a.o.Settings != nil {
		r.Facts.Settings = a.o.Settings.Facts()
	}
	r.Facts.LacksNotifyURL = a.o.Notify.LacksURL != nil && a.o.Notify.LacksURL()
	r.Facts.ShuttingDown = a.o.Maintenance.ShuttingDown != nil && a.o.Maintenance.ShuttingDown()
	return r
}

// newMetricsClient returns the client for the local member's metrics page. It uses no proxy and follows no
// redirect. Compressing the page would only cost etcd CPU time.
func newMetricsClient() *http.Client {
	return httpclient.New(httpclient.NoTimeout,
		httpclient.Options{Dial: localetcd.Dial, NoCompression: true, IdleTimeout: 2 * time.Minute, MaxHeader: httpclient.SmallHeader})
}
