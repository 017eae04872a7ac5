package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"suffrage/fitness"
	"suffrage/internal/agent/reportcheck"
	"suffrage/internal/identity"
	"suffrage/probes"
)

// equip makes the probes, and says what becomes of their results. A new probe needs only a few
// lines here.
func (a *Agent) equip() {
	c, r := a.o.Config, a.store
	a.wal, a.commit = probes.NewWAL(c.Dir), probes.NewCommit(c.Dir)

	wal, commit := r.ring(fitness.WALFsync, ""), r.ring(fitness.BackendCommit, "")
	memory, stability := r.ring(fitness.Memory, ""), r.ring(fitness.Stability, "")

	a.disks[0] = a.disk("wal_fsync", wal, a.wal.Run)
	a.disks[1] = a.disk("backend_commit", commit, a.commit.Run)

	a.member = &member{url: c.MemberMetrics, client: metricsClient(), store: r, window: fitness.WindowSize * c.Period.Std(), wal: wal, commit: commit}
	a.scrape = newWorker(r.probe("member_metrics"), func(ctx context.Context, _ time.Duration) error { return a.member.read(ctx) })

	pressure, cpu := r.ring(fitness.CPUPressure, ""), probes.NewCPUPressure(a.o.Root)
	a.stability = probes.NewStability(a.o.Root, c.Dir, a.member.restarts)
	a.steady = []*worker{
		newWorker(r.probe("memory"), func(ctx context.Context, late time.Duration) error {
			m, err := a.o.Machine.Memory(ctx)
			if err == nil {
				r.tell(func(f *fitness.Facts) { f.MemoryTotal = m.Total })
			}
			a.note(memory, float64(m.Available), late, err)
			return err
		}),
		newWorker(r.probe("stability"), func(_ context.Context, late time.Duration) error {
			events, err := a.stability.Sample()
			a.note(stability, float64(events), late, err)
			return err
		}),
		newWorker(r.probe("cpu_pressure"), func(_ context.Context, late time.Duration) error {
			share, err := cpu.Sample()
			a.note(pressure, share, late, err)
			if errors.Is(err, probes.ErrNoPressure) {
				return nil // the reading says so, and an alert about the probe would not help
			}
			return err
		}),
	}
	a.look = newWorker(r.probe("roster"), a.watchRoster)
	if a.o.Server != nil {
		a.serving = newWorker(r.probe("server"), a.readServer)
		a.serving.hung = func(time.Duration, time.Duration) { r.tell(func(f *fitness.Facts) { f.Server = nil }) }
	}
	a.now = []*worker{
		newWorker(r.probe("link"), a.readLink),
		newWorker(r.probe("overlay"), a.readOverlay),
		newWorker(r.probe("filesystem"), a.readFilesystem),
		newWorker(r.probe("system"), a.systemReader()),
	}
	if a.o.Lacks != nil {
		a.now = append(a.now, a.prepared())
	}
	if len(a.o.Certificates) > 0 {
		w := newWorker(r.probe("certificate"), a.watchCertificates)
		w.timeout, w.patience = renewTime+runTimeout, renewTime+runTimeout
		a.now = append(a.now, w)
	}
	if a.o.K3s != nil {
		a.now = append(a.now, newWorker(r.probe("k3s"), a.readK3s))
	}
}

// prepared makes the worker that checks whether this host could become a voter. Until the first
// check is done, and while a check hangs, the host could not.
func (a *Agent) prepared() *worker {
	say := func(all ...string) {
		var lacks []string
		for _, l := range all[:min(len(all), reportcheck.MaxLacks)] {
			lacks = append(lacks, clip(l))
		}
		a.store.tell(func(f *fitness.Facts) { f.Prepared = &fitness.Preparation{Ready: len(lacks) == 0, Lacks: lacks} })
	}
	say("its agent has not looked yet")
	w := newWorker(a.store.probe("prepared"), func(ctx context.Context, _ time.Duration) error {
		lacks := a.o.Lacks(ctx)
		if ctx.Err() != nil {
			lacks = append(lacks, "not looked at to the end: "+context.Cause(ctx).Error())
		}
		say(lacks...)
		return nil
	})
	w.hung = func(sofar, _ time.Duration) { say(hangs(sofar)) }
	return w
}

// disk makes the worker of a disk probe, which nothing can interrupt.
func (a *Agent) disk(name string, g *ring, run func() (time.Duration, error)) *worker {
	w := newWorker(a.store.probe(name), func(_ context.Context, late time.Duration) error {
		took, err := run()
		a.note(g, took.Seconds(), late, err)
		return err
	})
	w.patience = max(2*a.o.Config.Period.Std(), 500*time.Millisecond)
	w.hung = func(sofar, late time.Duration) {
		// The run takes at least as long as it has taken so far, so this sample is true.
		a.store.sample(g, sofar.Seconds(), late, fitness.Measured, hangs(sofar))
	}
	return w
}

// note records the result of a run.
func (a *Agent) note(g *ring, value float64, late time.Duration, err error) {
	late = max(late, a.schedule.overdue())
	if err != nil {
		a.store.sample(g, 0, late, fitness.Failed, err.Error())
		return
	}
	a.store.sample(g, value, late, fitness.Measured, "")
}

// readLink finds the network device that leads to the other hosts. Since is when this agent
// first saw that device with that class.
func (a *Agent) readLink(ctx context.Context, _ time.Duration) error {
	link := fitness.Link{Class: fitness.UnknownLink}
	device, err := probes.DeviceOf(a.self().Address)
	if err == nil {
		link, err = a.o.Machine.Link(ctx, device)
	}
	if err != nil {
		link.Class, link.Note = cmp.Or(link.Class, fitness.UnknownLink), clip(err.Error())
	}
	link.Since = a.store.now()
	a.store.tell(func(f *fitness.Facts) {
		if f.Link.Since != 0 && f.Link.Class == link.Class && f.Link.Device == link.Device {
			link.Since = f.Link.Since
		}
		f.Link = link
	})
	return err
}

// renewTime limits one renewal. It is long, because on slow links the CA takes many round trips
// to make a Kubernetes token. A CA that is silent ends the renewal much sooner.
const renewTime = 2 * time.Minute

// renew renews the host's certificate if it is time. If that fails, the report says why.
func (a *Agent) renew(ctx context.Context) {
	if a.o.Renew == nil {
		return
	}
	a.renewing.Lock()
	defer a.renewing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, renewTime)
	defer cancel()
	var now *fitness.Renewal
	if renews, err := a.o.Renew(ctx); renews {
		now = &fitness.Renewal{UnknownCA: a.missesNewCA()}
		if err != nil {
			now.Failed = clip(err.Error())
		}
	}
	var before *fitness.Renewal
	a.store.tell(func(f *fitness.Facts) { before, f.Renewal = f.Renewal, now })
	if now != nil && now.Failed != "" && (before == nil || before.Failed != now.Failed) {
		a.log.Warn("the certificate of this host is not renewed; it tries again", "err", now.Failed)
	}
}

// watchCertificates renews the host's certificate if it is time, and reports the expiry.
func (a *Agent) watchCertificates(ctx context.Context, _ time.Duration) error {
	_ = a.readCertificates() // the report must not wait for a slow CA; the second read gives the error
	a.renew(ctx)
	return a.readCertificates()
}

// readCertificates reports when the first certificate expires. A host that never voted may have
// none.
func (a *Agent) readCertificates() error {
	var first int64
	for _, path := range a.o.Certificates {
		cert, err := identity.LoadCertificate(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if at := a.ends(cert.NotAfter); first == 0 || at < first {
			first = at
		}
	}
	a.store.tell(func(f *fitness.Facts) { f.CertificateExpires = first })
	return nil
}

// ends turns a future time of the wall clock into a time of the reports' clock, which is never
// set.
func (a *Agent) ends(at time.Time) int64 {
	return max(a.store.now()+min(time.Until(at).Microseconds(), reportcheck.MaxExpiry), 1)
}

// readK3s asks for the version of K3s, its settings, and since when it runs. If that fails, the report has no
// version: K3s may have been replaced.
func (a *Agent) readK3s(ctx context.Context, _ time.Duration) error {
	version, err := a.o.K3s(ctx)
	began, unknown := a.o.K3sStarted(ctx)
	started := int64(0)
	if !began.IsZero() {
		started = max(a.store.now()-max(0, time.Since(began).Microseconds()), 1)
	}
	a.store.tell(func(f *fitness.Facts) { f.K3s, f.K3sStarted = clip(version), started })
	if a.o.K3sSettings != nil {
		settings, unread := a.o.K3sSettings(ctx)
		if unread == nil { // otherwise the last known ones count, and a standby is not prepared
			a.store.tell(func(f *fitness.Facts) { f.K3sSettings = settings.ClusterWide() })
			a.member.configuredElection.Store(int64(settings.ElectionTimeout()))
		}
		err = errors.Join(err, unread)
	}
	if a.o.K3sBundle != nil {
		bundle, unread := a.o.K3sBundle(ctx)
		if unread == nil {
			carry := bundle.Facts()
			a.store.tell(func(f *fitness.Facts) { f.K3sCarry = carry })
		}
		err = cmp.Or(err, unread) // both read the same files
	}
	return errors.Join(err, unknown)
}

// systemReader reads once what the machine is. Each time it also reads how much processor time
// the hypervisor kept from it.
func (a *Agent) systemReader() func(context.Context, time.Duration) error {
	var steal probes.Steal
	var system fitness.System
	return func(ctx context.Context, _ time.Duration) error {
		share, err := steal.Sample(ctx, a.o.Root)
		if system.Kernel == "" {
			s, serr := probes.ReadSystem(ctx, a.o.Root)
			if err = errors.Join(err, serr); serr == nil {
				system = fitness.System{OS: clip(s.OS), Kernel: clip(s.Kernel), Guest: clip(s.Guest), BootID: clip(s.BootID), Booted: a.store.now() - time.Since(s.Booted).Microseconds()}
			}
		}
		system.Steal = share
		reboots := probes.ReadReboots(a.o.Root)
		system.NeedsReboot, system.RebootsBy, system.NoReboot = clip(reboots.Needed), clip(reboots.By), a.o.Reboot == nil
		a.store.tell(func(f *fitness.Facts) { f.System = system })
		return err
	}
}

func (a *Agent) readFilesystem(context.Context, time.Duration) error {
	fs, err := probes.ReadFilesystem(a.o.Root, a.o.Config.Dir)
	if err != nil {
		return err
	}
	a.store.tell(func(f *fitness.Facts) { f.DiskFree, f.Disk = fs.Free, clip(fs.String()) })
	return nil
}
