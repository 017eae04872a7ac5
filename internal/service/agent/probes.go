package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/url"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/internal/service/symptoms"
	"suffrage/probes"
)

// setUpProbes creates the probes and their workers, and connects their results to the store. A new probe
// needs only a few lines here.
func (a *Agent) setUpProbes() {
	c, r := a.o.Config, a.store
	a.wal, a.commit = a.o.Probes.Datastore.NewWAL(), a.o.Probes.Datastore.NewCommit()

	wal, commit := r.addRing(fitness.WALFsync, ""), r.addRing(fitness.BackendCommit, "")
	memory, stability := r.addRing(fitness.Memory, ""), r.addRing(fitness.Stability, "")

	a.disks[0] = a.newDiskWorker("wal_fsync", wal, a.wal.Run)
	a.disks[1] = a.newDiskWorker("backend_commit", commit, a.commit.Run)

	stall := r.addRing(fitness.Stall, "")
	a.symptoms = symptoms.New(symptoms.Options{
		Kubelet: a.o.Probes.Kubelet, RecordStall: func(waited time.Duration) { r.addSample(stall, waited.Seconds(), 0, fitness.Measured, "") },
		Metrics: c.MemberMetrics, Root: a.o.Probes.Root, Period: c.Period.Std(), Unit: c.Unit, Restarts: a.o.Etcd.Restarts,
		Now: func() time.Time { return time.UnixMicro(r.now()) },
	})
	a.member = &memberWatcher{
		url: c.MemberMetrics, client: newMetricsClient(), store: r, symptoms: a.symptoms,
		window: fitness.WindowSize * c.Period.Std(), wal: wal, commit: commit, skipHistograms: a.pace.IgnoreLoad,
	}
	a.scrapeWorker = newWorker(r.addProbe("member_metrics"), func(ctx context.Context, _ time.Duration) error { return a.member.scrape(ctx) })

	pressure, cpu := r.addRing(fitness.CPUPressure, ""), probes.NewCPUPressure(a.o.Probes.Root)
	a.stability = probes.NewStability(a.o.Probes.Root, c.Dir, a.member.countRestarts)
	a.roundWorkers = []*worker{
		newWorker(r.addProbe("memory"), func(ctx context.Context, late time.Duration) error {
			m, err := a.o.Probes.Machine.Memory(ctx)
			if err == nil {
				r.updateFacts(func(f *fitness.Facts) { f.MemoryTotal = m.Total })
			}
			a.recordResult(memory, float64(m.Available), late, err)
			return err
		}),
		newWorker(r.addProbe("stability"), func(_ context.Context, late time.Duration) error {
			events, err := a.stability.Sample()
			a.recordResult(stability, float64(events), late, err)
			return err
		}),
		newWorker(r.addProbe("cpu_pressure"), func(_ context.Context, late time.Duration) error {
			share, err := cpu.Sample()
			a.recordResult(pressure, share, late, err)
			if errors.Is(err, probes.ErrNoPressure) {
				return nil // the reading says so, and an alert about the probe would not help
			}
			return err
		}),
	}
	a.rosterWorker = newWorker(r.addProbe("roster"), a.watchRoster)
	if a.o.Etcd.Server != nil {
		a.serverWorker = newWorker(r.addProbe("server"), a.readServer)
		// A report with neither a state nor an error says that this agent controls no server.
		unknown := func(why string) { r.updateFacts(func(f *fitness.Facts) { f.Server, f.ServerError = nil, why }) }
		unknown("the agent has just started")
		a.serverWorker.onHang = func(sofar, _ time.Duration) { unknown(describeHang(sofar)) }
	}
	a.factWorkers = []*worker{
		newWorker(r.addProbe("link"), a.readLink),
		newWorker(r.addProbe("overlay"), a.readOverlay),
		newWorker(r.addProbe("filesystem"), a.readFilesystem),
		newWorker(r.addProbe("system"), a.newSystemProbe()),
	}
	if a.o.Etcd.Lacks != nil {
		a.factWorkers = append(a.factWorkers, a.newPreparationWorker())
	}
	if len(a.o.Certificates.Paths) > 0 {
		w := newWorker(r.addProbe("certificate"), a.watchCertificates)
		w.timeout, w.hangAfter = renewTimeout+runTimeout, renewTimeout+runTimeout
		a.factWorkers = append(a.factWorkers, w)
	}
	if a.o.K3s.Version != nil {
		a.factWorkers = append(a.factWorkers, newWorker(r.addProbe("k3s"), a.readK3s))
	}
	if len(a.o.K3s.Problems) > 0 {
		a.factWorkers = append(a.factWorkers, a.newK3sProblemsWorker())
	}
}

// newPreparationWorker makes the worker that checks whether this host could become a voter. Until the first
// check is done, and while a check hangs, the host could not.
func (a *Agent) newPreparationWorker() *worker {
	report := func(all ...string) {
		var lacks []string
		for _, l := range all[:min(len(all), reportcheck.MaxLacks)] {
			lacks = append(lacks, clip(l))
		}
		a.store.updateFacts(func(f *fitness.Facts) { f.Prepared = &fitness.Preparation{Ready: len(lacks) == 0, Lacks: lacks} })
	}
	report("its agent has not looked yet")
	w := newWorker(a.store.addProbe("prepared"), func(ctx context.Context, _ time.Duration) error {
		lacks := a.o.Etcd.Lacks(ctx)
		if ctx.Err() != nil {
			lacks = append(lacks, "not looked at to the end: "+context.Cause(ctx).Error())
		}
		report(lacks...)
		return nil
	})
	w.onHang = func(sofar, _ time.Duration) { report(describeHang(sofar)) }
	return w
}

// newDiskWorker makes the worker of a disk probe, which nothing can interrupt.
func (a *Agent) newDiskWorker(name string, g *ring, run func() (time.Duration, error)) *worker {
	w := newWorker(a.store.addProbe(name), func(_ context.Context, late time.Duration) error {
		took, err := run()
		a.recordResult(g, took.Seconds(), late, err)
		return err
	})
	w.hangAfter = a.pace.DiskHang
	w.onHang = func(sofar, late time.Duration) {
		// The run takes at least as long as it has taken so far, so this sample is true.
		a.store.addSample(g, sofar.Seconds(), late, fitness.Measured, describeHang(sofar))
	}
	return w
}

// recordResult stores a probe's value as a sample, or its error as a failed sample.
func (a *Agent) recordResult(g *ring, value float64, late time.Duration, err error) {
	late = max(late, a.schedule.overdue())
	if err != nil {
		a.store.addSample(g, 0, late, fitness.Failed, err.Error())
		return
	}
	a.store.addSample(g, value, late, fitness.Measured, "")
}

// readLink finds the network device that leads to the other hosts. Since is when this agent
// first saw that device with that class.
func (a *Agent) readLink(ctx context.Context, _ time.Duration) error {
	link := fitness.Link{Class: fitness.UnknownLink}
	device, err := probes.DeviceOf(a.self().Address)
	if err == nil {
		link, err = a.o.Probes.Machine.Link(ctx, device)
	}
	if err != nil {
		link.Class, link.Note = cmp.Or(link.Class, fitness.UnknownLink), clip(err.Error())
	}
	link.Since = a.store.now()
	a.store.updateFacts(func(f *fitness.Facts) {
		if f.Link.Since != 0 && f.Link.Class == link.Class && f.Link.Device == link.Device {
			link.Since = f.Link.Since
		}
		f.Link = link
	})
	return err
}

// renewTimeout limits one renewal. It is long, because on slow links the CA takes many round trips
// to make a Kubernetes token. A CA that is silent ends the renewal much sooner.
const renewTimeout = 2 * time.Minute

// renewCertificate renews the host's certificate if it is time. If that fails, the report says why.
func (a *Agent) renewCertificate(ctx context.Context) {
	if a.o.Certificates.Renew == nil {
		return
	}
	a.renewing.Lock()
	defer a.renewing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	var renewal *fitness.Renewal
	if renews, err := a.o.Certificates.Renew(ctx); renews {
		renewal = &fitness.Renewal{UnknownCA: a.missesNewCA()}
		if err != nil {
			renewal.Failed = clip(err.Error())
		}
	}
	var before *fitness.Renewal
	a.store.updateFacts(func(f *fitness.Facts) { before, f.Renewal = f.Renewal, renewal })
	if renewal != nil && renewal.Failed != "" && (before == nil || before.Failed != renewal.Failed) {
		a.log.Warn("the certificate of this host is not renewed; it tries again", "err", renewal.Failed)
	}
}

// watchCertificates renews the host's certificate if it is time, and reports the expiry.
func (a *Agent) watchCertificates(ctx context.Context, _ time.Duration) error {
	_ = a.readCertificates() // the report must not wait for a slow CA; the second read gives the error
	a.renewCertificate(ctx)
	return a.readCertificates()
}

// readCertificates reports when the first certificate expires. A host that never voted may have
// none.
func (a *Agent) readCertificates() error {
	var first int64
	for _, path := range a.o.Certificates.Paths {
		cert, err := identity.LoadCertificate(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if at := a.toReportClock(cert.NotAfter); first == 0 || at < first {
			first = at
		}
	}
	a.store.updateFacts(func(f *fitness.Facts) { f.CertificateExpires = first })
	return nil
}

// toReportClock converts an expiry time from the wall clock to the reports' clock, which nobody can set.
func (a *Agent) toReportClock(at time.Time) int64 {
	return max(a.store.now()+min(time.Until(at).Microseconds(), reportcheck.MaxExpiry), 1)
}

// readK3s asks for the version of K3s, its settings, and since when it runs. If that fails, the report has no
// version: K3s may have been replaced.
func (a *Agent) readK3s(ctx context.Context, _ time.Duration) error {
	version, err := a.o.K3s.Version(ctx)
	began, startErr := a.o.K3s.Started(ctx)
	started := int64(0)
	if !began.IsZero() {
		started = max(a.store.now()-max(0, time.Since(began).Microseconds()), 1)
	}
	a.store.updateFacts(func(f *fitness.Facts) { f.K3s, f.K3sStarted = clip(version), started })
	if a.o.K3s.Settings != nil {
		settings, readErr := a.o.K3s.Settings(ctx)
		if readErr == nil { // otherwise the last known ones count, and a standby is not prepared
			database := a.readK3sDatabase(settings.QuotaArgument())
			a.store.updateFacts(func(f *fitness.Facts) {
				f.K3sSettings, f.K3sDatabase, f.K3sJoinsAt = settings.ClusterWide(), database, clip(findServerFlag(settings))
			})
			a.member.configuredElection.Store(int64(settings.ElectionTimeout()))
		}
		err = errors.Join(err, readErr)
	}
	if a.o.K3s.Bundle != nil {
		bundle, readErr := a.o.K3s.Bundle(ctx)
		if readErr == nil {
			carry := bundle.Facts()
			a.store.updateFacts(func(f *fitness.Facts) { f.K3sCarry = carry })
		}
		err = cmp.Or(err, readErr) // both read the same files
	}
	return errors.Join(err, startErr)
}

// findServerFlag returns the host and the port of a --server on K3s's command line. The rest of that URL may be secret.
func findServerFlag(s k3sconfig.Settings) string {
	server := s.Last("server")
	u, err := url.Parse(server.Value)
	if err != nil || server.From != k3sconfig.CommandLine {
		return ""
	}
	return u.Host
}

// readK3sDatabase returns nil if this host has no database.
func (a *Agent) readK3sDatabase(quota int64) *fitness.K3sDatabase {
	if a.o.K3s.DatabaseSize != nil {
		if size := a.o.K3s.DatabaseSize(); size > 0 {
			return &fitness.K3sDatabase{Size: size, Quota: quota}
		}
	}
	return nil
}

// newSystemProbe returns the probe of the machine. It reads the OS, kernel and boot once. In each run it
// reads the processor time that the hypervisor took, and whether a reboot is needed.
func (a *Agent) newSystemProbe() func(context.Context, time.Duration) error {
	var steal probes.Steal
	var system fitness.System
	return func(ctx context.Context, _ time.Duration) error {
		share, err := steal.Sample(ctx, a.o.Probes.Root)
		if system.Kernel == "" {
			s, serr := probes.ReadSystem(ctx, a.o.Probes.Root)
			if err = errors.Join(err, serr); serr == nil {
				system = fitness.System{
					OS: clip(s.OS), Kernel: clip(s.Kernel), Guest: clip(s.Guest), BootID: clip(s.BootID),
					Booted: a.store.now() - time.Since(s.Booted).Microseconds(),
				}
			}
		}
		system.Steal = share
		reboots := probes.ReadReboots(a.o.Probes.Root)
		system.NeedsReboot, system.RebootsBy, system.NoReboot = clip(reboots.Needed), clip(reboots.By), a.o.Maintenance.Reboot == nil
		a.store.updateFacts(func(f *fitness.Facts) { f.System = system })
		return err
	}
}

// readFilesystem puts the description and free space of the datastore's filesystem into the report.
func (a *Agent) readFilesystem(context.Context, time.Duration) error {
	fs, err := a.o.Probes.Datastore.Inspect()
	if err != nil {
		return err
	}
	a.store.updateFacts(func(f *fitness.Facts) {
		f.DiskFree, f.Disk, f.DiskInMemory, f.DiskProblem = fs.Free, clip(fs.String()), fs.InMemory, clip(fs.Problem)
	})
	return nil
}
