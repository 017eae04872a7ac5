package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/serve"
	"suffrage/internal/base/version"
	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/incidentlog"
	"suffrage/internal/show/report"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// ControllerPart changes how a controller acts.
type ControllerPart func(*control.Acting)

// RunController takes part in the election, and decides and acts while it leads. Only the lab program passes extra parts.
func RunController(ctx context.Context, path string, log *slog.Logger, extra ...ControllerPart) error {
	if waitWhileRemoved(ctx, path, log) {
		return nil
	}
	f, err := fleet.Open(path, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	return serveController(ctx, f, log.With("host", f.Settings.Host), extra)
}

func serveController(parent context.Context, f *fleet.Client, log *slog.Logger, extra []ControllerPart) error {
	loop := &control.Loop{
		Round:    f.Settings.Controller.Round.Std(),
		Recorder: &control.Recorder{Dir: f.Settings.RecordsDir(), MaxFiles: 200, MaxBytes: 256 << 20},
		Timeline: &control.Timeline{Dir: f.Settings.RecordsDir(), MaxBytes: 256 << 20},
		Log:      log,
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), version.This().Metric())
	control.NewMetrics(reg, loop)

	follower := newControllerSettings(f.Settings, func() bool { return isUnderWay(loop) }, log)
	f.Limits = follower.Limits

	var roster *identity.Followed
	if !f.Settings.Agentless() {
		var err error
		if roster, err = identity.Follow(f.Settings.HostList(), f.Settings.Host, f.Key); err != nil {
			return err
		}
		f.Roster = roster.Load
	}
	listener, err := net.Listen("tcp", f.Settings.Controller.Metrics)
	if err != nil {
		return fmt.Errorf("controller.metrics %s: %w; is another controller running here?", f.Settings.Controller.Metrics, err)
	}
	for _, w := range f.Settings.Warnings() {
		log.Warn("a setting does not apply as written", "setting", w)
	}
	log.Info("controller started", "mode", f.Settings.Controller.Mode, "metrics", listener.Addr().String())
	group, ctx := errgroup.WithContext(parent)
	history := &page.History{}
	source := &pageSource{fleet: f, loop: loop, history: history}
	webUI := page.Options{Source: source, History: history, Host: f.Settings.Host, Report: newReporter(f), Log: log}
	if err := startWebUI(ctx, group, f, webUI); err != nil {
		return errors.Join(err, listener.Close())
	}
	if roster != nil {
		group.Go(func() error {
			return followRoster(ctx, roster, f.Settings.Controller.Round.Std(), func() error { return checkEndpointsUnchanged(f.Settings) }, log)
		})
	}
	group.Go(func() error {
		return serveHTTP(ctx, listener, controllerHandler(loop, reg, f.Settings.Controller.Round.Std(), f.ReadOnly))
	})
	group.Go(func() error { return follower.Run(ctx) })
	if f.Settings.Agentless() {
		group.Go(func() error { keepOwnCopy(ctx, f, log); return nil })
		group.Go(func() error { return newNotifier(f.Settings, nil, f.Settings.RecordsDir(), log).Run(ctx) })
	}
	who := etcd.Candidate{Host: f.Settings.Host, Instance: rand.Text()}
	if f.Settings.Distro().OwnMember { // K3s acts on removals itself
		group.Go(func() error { return f.Remover(who, log).Run(ctx) })
	}
	loop.Acting = f.Acting(log)
	for _, change := range extra {
		change(loop.Acting)
	}
	standing := newCandidacy(f, log)
	group.Go(func() error {
		if err := standing.wait(ctx); err != nil {
			return err
		}
		group.Go(func() error { return standing.watch(ctx) })
		who := etcd.Candidate{Host: who.Host, Instance: who.Instance, Stands: reportCandidacy(ctx, f, loop, log)}
		return etcd.Lead(ctx, f.KV, who, f.Settings.SessionTTL().Std(), func(ctx context.Context, l etcd.Leadership) error {
			log.Info("leading", "instance", l.Instance)
			loop.Gatherer = f.NewGatherer(&l)
			source.leads.Store(&l)
			defer source.leads.Store(nil)
			group, ctx := errgroup.WithContext(ctx)
			group.Go(func() error { return runAsLeader(ctx, f, l, loop, history, log) })
			if !f.Settings.Agentless() {
				group.Go(func() error { refreshOwnAgent(ctx, f); return nil })
				group.Go(func() error { return newRollouts(ctx, f, l, loop, log).Run(ctx) })
			}
			return group.Wait()
		})
	})
	if err := group.Wait(); parent.Err() == nil {
		return err // lost leadership among them
	}
	log.Info("controller stopped")
	return nil
}

// newReporter collects the timelines for the web UI, which has half a minute for an answer.
func newReporter(f *fleet.Client) page.Reporter {
	return func(ctx context.Context, length time.Duration) (report.Report, error) {
		from := report.Fleet{Host: f.Settings.Host, Dir: f.Settings.RecordsDir(), Timeout: 15 * time.Second}
		if !f.Settings.Agentless() {
			from.Agents, from.Hosts = f.Agents, f.Roster().Names()
		}
		now := time.Now()
		r, err := report.Query{From: now.Add(-length), To: now, Log: io.Discard}.Collect(ctx, from)
		if err == nil {
			r.AddResults(f.EndedOperations(ctx))
		}
		return r, err
	}
}

// followRoster takes up a changed roster, as the agents do: a controller that knew
// other hosts than they would have to be started again, also in the middle of an
// operation. Not within the rounds: who stands by has a page too.
func followRoster(ctx context.Context, roster *identity.Followed, every time.Duration, usable func() error, log *slog.Logger) error {
	bad := ""
	for poll.Sleep(ctx, every) {
		taken, err := roster.Look()
		switch {
		case errors.Is(err, identity.ErrRemoved): // it must not lead a fleet that it is not in
			return err
		case taken:
			log.Info("using the changed host list", "hosts", roster.Load().Len())
			bad = ""
			if err := usable(); err != nil {
				return err
			}
		case err != nil && err.Error() != bad:
			log.Warn("the changed host list is ignored", "err", err)
			bad = err.Error()
		}
	}
	return nil
}

// runAsLeader runs the loop, and beside it what tells others of its rounds.
func runAsLeader(ctx context.Context, f *fleet.Client, l etcd.Leadership, loop *control.Loop, history *page.History, log *slog.Logger) error {
	defer loop.Rollout.Store(nil) // another controller may finish it before the next term
	group, ctx := errgroup.WithContext(ctx)
	var nodes *kube.Writer
	if f.Nodes != nil {
		nodes = kube.NewWriter(f.Nodes, f.Settings.Host, log)
		nodes.Rollout, loop.PublishMark = loop.Rollout.Load, nodes.OfferEvent
		group.Go(func() error { return nodes.Run(ctx) })
	}
	group.Go(func() error { limitMode(ctx, f, l, log); return nil })
	group.Go(func() error { watchOldFleet(ctx, f, l, loop, log); return nil })
	group.Go(func() error { runHeartbeat(ctx, f, loop, log); return nil })
	if f.Settings.Distro().OwnMember {
		group.Go(func() error { regrower{f, l.Right(), log}.run(ctx, loop); return nil })
	}
	dryRun := recordDryRun(ctx, f, l, group, log)
	loop.Publish = func(in membership.Inputs, d membership.Decision) {
		history.Take(event.Round{Inputs: in, Decision: d, Rollout: loop.Rollout.Load()})
		dryRun(in)
		if nodes != nil {
			nodes.Offer(in, d)
		}
	}
	group.Go(func() error { return loop.Run(ctx) })
	return group.Wait()
}

// controllerHandler serves what the controller says of itself.
func controllerHandler(loop *control.Loop, reg *prometheus.Registry, round time.Duration, isStandby func() bool) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	// Live: the process answers. A standby is live; a leader whose rounds have
	// stopped is not, and restarting it helps.
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		s := loop.Last()
		if s != nil && loop.Leading() && time.Since(s.Inputs.Now) > 10*round+time.Minute {
			http.Error(w, fmt.Sprintf("leading, but the last round is %s old", time.Since(s.Inputs.Now).Round(time.Second)), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	// Ready: it leads and has decided.
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		s := loop.Last()
		if s == nil {
			text := "standing by: another controller leads, or none can be elected"
			if b := loop.Blocked.Load(); b != nil {
				text = "cannot take part in the election, and tries again: " + b.What
			} else if isStandby() {
				text = "does not take part in the election: " + errStandby.Error()
			}
			http.Error(w, text, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "leading; last round %s ago, took %s\n", time.Since(s.Inputs.Now).Round(time.Millisecond), s.Took.Round(time.Millisecond))
	})
	mux.HandleFunc("GET /decision", func(w http.ResponseWriter, _ *http.Request) {
		s := loop.Last()
		if s == nil {
			http.Error(w, "standing by: ask the leading controller", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = view.WriteJSON(w, s.Decision) // a reader that went away is its own loss
	})
	return mux
}

// serveHTTP answers plain HTTP until the context ends.
func serveHTTP(ctx context.Context, l net.Listener, h http.Handler) error {
	return serve.HTTP(ctx, "metrics", serve.NewServer(h, serve.Options{}), serve.Limit(l))
}

// checkEndpointsUnchanged ends a controller whose hosts have changed. It begins anew with their addresses.
func checkEndpointsUnchanged(s settings.Settings) error {
	if !slices.Equal(s.Etcd.Endpoints, s.Refreshed().Etcd.Endpoints) {
		return errors.New("the list of hosts changed: this controller ends, and starts again with the new addresses")
	}
	return nil
}

// pageSource is what the web UI shows: the newest round if this controller leads. Otherwise, and while a wait for the
// Lease stops the rounds, it queries the fleet: at most once a round, and only while somebody watches.
type pageSource struct {
	fleet   *fleet.Client
	loop    *control.Loop
	history *page.History
	leads   atomic.Pointer[etcd.Leadership] // nil while it stands by

	mu   sync.Mutex // one look at a time
	own  *control.Gatherer
	last fleet.State
	at   time.Time

	round   *control.State // the newest one that was shown while it leads
	ofRound fleet.State

	ca        pageCache[*fleet.Authority]
	former    pageCache[fleet.FormerServers]
	incidents pageCache[map[string]incidentlog.Record]
}

// Look is page.Source.
func (p *pageSource) Look(ctx context.Context) (fleet.State, error) {
	l, err := p.look(ctx)
	if err == nil {
		ctx, cancel := p.fleet.Settings.WithEtcdTimeout(ctx)
		defer cancel()
		l.LeaseWait = readLeaseWait(ctx, p.fleet, l, p.loop.WaitsForLease())
		l.Address = p.fleet.VirtualIP(ctx)
		v, lasting := l.Inputs.View, context.WithoutCancel(ctx) // a reader who leaves must not make the CA look silent
		l.Authority = p.ca.get(ctx, func() *fleet.Authority { return p.fleet.Authority(lasting, v) })
		state := l // the cache reads it in the background
		l.FormerServers = p.former.get(ctx, func() fleet.FormerServers {
			former, _ := p.fleet.FormerServers(lasting, state) // a standby may not read pods
			return former
		})
		l.Incidents = p.incidents.get(ctx, func() map[string]incidentlog.Record { return readIncidents(lasting, p.fleet, v) })
	}
	return l, err
}

func (p *pageSource) look(ctx context.Context) (fleet.State, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if round, leader := p.loop.Last(), p.leads.Load(); round != nil && leader != nil && !p.loop.WaitsForLease() {
		if round != p.round { // other readers get this state too, so it must not end with this request
			p.round, p.ofRound = round, p.fleet.StateOfRound(context.WithoutCancel(ctx), round, leader)
		}
		l := p.ofRound
		l.Rollout = cmp.Or(p.loop.Rollout.Load(), l.Rollout) // the leader also knows it while etcd cannot be read
		return l, nil
	}
	if time.Since(p.at) < p.fleet.Settings.Controller.Round.Std() {
		return p.last, nil
	}
	if p.own == nil {
		p.own = p.fleet.NewGatherer(nil)
	}
	l, err := p.fleet.StateFrom(ctx, p.own)
	if err != nil {
		return fleet.State{}, err
	}
	l.Leads = p.loop.WaitsForLease()
	p.history.Take(page.RoundOf(l))
	p.last, p.at = l, time.Now()
	return p.last, nil
}
