package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/event"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/page"
	"suffrage/internal/report"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

func newControllerCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "controller",
		Short: "Decide which hosts vote; the elected controller acts",
		Long: `Run this on voter hosts, usually as suffrage-controller.service. The controllers
elect a leader through etcd, and the others wait. The leader reads all agents and
etcd every few seconds and decides. It changes only what the mode allows (suffrage
mode). It logs each change of decision and saves the inputs for suffrage replay.

/metrics, /livez, /readyz and /decision are on the address in controller.metrics.
The web page is on the address in controller.page.listen.

If a controller cannot take part in the election, it logs the reason and tries
again. Usual reasons are a full database, a lost quorum or a refused certificate.

A controller that loses leadership ends with exit code 1, and systemd restarts it.
With a Kubernetes API server, a leader also ends if that server has not answered
for a minute and another controller waits.`,
		Example: "  suffrage controller --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if stopped := standDown(c); stopped {
				return nil
			}
			f, err := fleet.Open(configPath(c), nil)
			if err != nil {
				return err
			}
			defer f.Close()
			return RunController(c, f)
		},
	}
}

func RunController(c *cobra.Command, f *fleet.Client) error {
	log := newLog(c).With("host", f.Settings.Host)
	loop := &control.Loop{
		Round:    f.Settings.Controller.Round.Std(),
		Recorder: &control.Recorder{Dir: f.Settings.RecordsDir(), MaxFiles: 200, MaxBytes: 256 << 20},
		Timeline: &control.Timeline{Dir: f.Settings.RecordsDir(), MaxBytes: 256 << 20},
		Log:      log,
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	control.NewMetrics(reg, loop)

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
		log.Warn("a setting is not used as it is", "setting", w)
	}
	log.Info("controller started", "mode", f.Settings.Controller.Mode, "metrics", listener.Addr().String())
	group, ctx := errgroup.WithContext(c.Context())
	history := &page.History{}
	source := &pageSource{fleet: f, loop: loop, history: history}
	if f.Settings.Controller.Page.Listen != "" {
		there, err := page.Listen(f.Settings.Controller.Page, f.Key, f.Roster)
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		o := page.Options{Source: source, History: history, Host: f.Settings.Host, Report: func(length time.Duration) (report.Report, error) { return reportFor(f.Settings, length) }, Log: log}
		if f.Settings.Controller.Page.Writes {
			o.Owner = page.Actions{Fleet: f, Source: source}
		}
		group.Go(func() error { return page.Serve(ctx, there, page.New(o), log) })
	}
	if roster != nil {
		group.Go(func() error {
			return followRoster(ctx, roster, f.Settings.Controller.Round.Std(), func() error { return checkEndpointsUnchanged(f.Settings) }, log)
		})
	}
	group.Go(func() error {
		return serve(ctx, listener, controllerPages(loop, reg, f.Settings.Controller.Round.Std()))
	})
	who := etcd.Candidate{Host: f.Settings.Host, Instance: rand.Text()}
	if f.Settings.Distro().OwnMember { // K3s acts on removals itself
		group.Go(func() error { return f.Remover(who, log).Run(ctx) })
	}
	loop.Acting = f.Acting(log)
	standing := newCandidacy(f, log)
	group.Go(func() error {
		if err := standing.wait(ctx); err != nil {
			return err
		}
		who := etcd.Candidate{Host: who.Host, Instance: who.Instance, Stands: reportCandidacy(ctx, f, loop, log)}
		return etcd.Lead(ctx, f.KV, who, f.Settings.SessionTTL().Std(), func(ctx context.Context, l etcd.Leadership) error {
			log.Info("leading", "instance", l.Instance)
			loop.Gatherer = f.NewGatherer(&l)
			source.leads.Store(&l)
			defer source.leads.Store(nil)
			group, ctx := errgroup.WithContext(ctx)
			group.Go(func() error { return runAsLeader(ctx, f, l, loop, history, log) })
			if !f.Settings.Agentless() {
				group.Go(func() error { return newRollouts(f, l, loop, log).Run(ctx) })
			}
			return group.Wait()
		})
	})
	if err := group.Wait(); c.Context().Err() == nil {
		return err // lost leadership among them
	}
	log.Info("controller stopped")
	return nil
}

// followRoster takes up a changed roster, as the agents do: a controller that knew
// other hosts than they would have to be started again, also in the middle of an
// operation. Not within the rounds: who stands by has a page too.
func followRoster(ctx context.Context, roster *identity.Followed, every time.Duration, usable func() error, log *slog.Logger) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	bad := ""
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		taken, err := roster.Look()
		switch {
		case errors.Is(err, identity.ErrRemoved): // it must not lead a fleet that it is not in
			return err
		case taken:
			log.Info("using the changed roster", "hosts", roster.Load().Len())
			bad = ""
			if err := usable(); err != nil {
				return err
			}
		case err != nil && err.Error() != bad:
			log.Warn("the changed roster is ignored", "err", err)
			bad = err.Error()
		}
	}
}

// runAsLeader runs the loop, and beside it what tells others of its rounds.
func runAsLeader(ctx context.Context, f *fleet.Client, l etcd.Leadership, loop *control.Loop, history *page.History, log *slog.Logger) error {
	group, ctx := errgroup.WithContext(ctx)
	var nodes *kube.Writer
	if f.Nodes != nil {
		nodes = kube.NewWriter(f.Nodes, f.Settings.Host, log)
		nodes.Rollout = loop.Rollout.Load
		group.Go(func() error { return nodes.Run(ctx) })
	}
	dryRun := noteDryRun(ctx, f, l, group, log)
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

// controllerPages serves what the controller says of itself.
func controllerPages(loop *control.Loop, reg *prometheus.Registry, round time.Duration) http.Handler {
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

// serve answers plain HTTP until the context ends.
func serve(ctx context.Context, l net.Listener, h http.Handler) error {
	srv := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, MaxHeaderBytes: 16 << 10}
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", l.Addr(), err)
	}
	return nil
}
