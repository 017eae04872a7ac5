package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"suffrage/internal/base/logging"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/bugreport"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/fleetlock"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/membership/quorum"
)

// routeCalls returns what answers the calls of other hosts.
func routeCalls(s settings.Settings, log *slog.Logger, warm *warmState) func(context.Context, agent.Call) (any, error) {
	reports := &bugreport.Server{Config: s.Path, Run: bugreport.RunInChild(s.Path)}
	return func(ctx context.Context, c agent.Call) (any, error) {
		switch {
		case c.Verb == bugreport.Verb:
			files, err := reports.Serve(ctx, c)
			log.Log(ctx, logging.WarnIf(err != nil), "another host asked for a part of a bug report", "from", c.From, "err", err)
			return files, err
		case s.Distro().Embedded: // in other fleets every host has a certificate
			return Delegate{s.Path, log, warm}.Serve(ctx, c)
		}
		return nil, fmt.Errorf("%s acts for no other host", s.Host)
	}
}

// Delegate carries out the calls of hosts without etcd's certificates. The list of calls is closed.
// None has a key, a path or another host's name in it.
type Delegate struct {
	Config string // path of the settings file
	Log    *slog.Logger
	warm   *warmState // may be nil
}

// Serve carries out one call for the host that sent it.
func (d Delegate) Serve(ctx context.Context, c agent.Call) (any, error) {
	f, err := d.open(c)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	switch c.Verb {
	case fleet.CallState:
		return shareState(ctx, f)
	case fleet.CallSettings:
		return f.SharedSettings(ctx)
	}
	result, err := d.serve(ctx, f, c)
	d.Log.Log(ctx, logging.WarnIf(err != nil), "a call of another host", "verb", fmt.Sprintf("%.40s", c.Verb), "from", c.From, "err", err)
	return result, err
}

func (d Delegate) open(c agent.Call) (*fleet.Client, error) {
	if c.Verb == fleet.CallState && d.warm != nil {
		return d.warm.open(d.Config, c.Tell)
	}
	return fleet.Open(d.Config, c.Tell)
}

func (d Delegate) serve(ctx context.Context, f *fleet.Client, c agent.Call) (any, error) {
	switch c.Verb {
	case fleet.CallTask:
		var downtime string
		if err := json.Unmarshal(c.Args, &downtime); err != nil {
			return nil, err
		}
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		return fleet.ReadTask(ctx, f.KV, c.From, downtime)
	case fleet.CallMark, fleet.CallDown, fleet.CallUp:
		var a action.Delegated
		if err := json.Unmarshal(c.Args, &a); err != nil {
			return nil, err
		}
		return a.Apply(ctx, f, c.Verb, c.From)
	case fleet.CallPreReboot:
		var drain fleet.DrainOptions
		if err := json.Unmarshal(c.Args, &drain); err != nil {
			return nil, err
		}
		drain.Timeout = f.Settings.Kubernetes.DrainTimeout.Std()
		return isLater(beginUpdate(ctx, f, c.From, drain, c.Tell))
	case fleet.CallSteadyState:
		return isLater(endUpdate(ctx, f, c.From))
	}
	return nil, fmt.Errorf("%s does not know the call %.40q: run the same version of Suffrage on all hosts", f.Settings.Host, c.Verb)
}

// isLater is the result of a FleetLock call: whether its client should ask again.
func isLater(err error) (bool, error) { return errors.As(err, new(*fleetlock.Later)), err }

func shareState(ctx context.Context, f *fleet.Client) (*fleet.SharedState, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	virtualIP := fleet.Begin(func() (*address.Shown, error) { return f.VirtualIP(ctx), nil })
	l, err := f.State(ctx)
	if err != nil {
		return nil, err
	}
	if q := quorum.ServiceOf(l.Inputs).State; q != membership.ServiceLost && q != membership.ServiceUnknown {
		l.Address, _ = virtualIP()
	}
	return &fleet.SharedState{Inputs: l.Inputs, Controller: l.Controller, ControllerNote: l.ControllerNote, Rollout: l.Rollout, Address: l.Address,
		OtherCluster: l.OtherCluster, RestoreClaim: l.RestoreClaim, Repaired: l.Repaired}, nil
}

const (
	// warmRoundTrip is the shortest round trip at which a warmState is worth keeping.
	warmRoundTrip = 50 * time.Millisecond
	// warmInterval is the time between two checks of it.
	warmInterval = 10 * time.Second
)

// warmState is what a server keeps ready on slow links, so that it can read the fleet's state for a K3s
// agent at once. That caller has already spent three round trips to get here.
type warmState struct {
	pool      etcd.Pool
	apiServer atomic.Value // a string: the result of FindReady
}

// run keeps the state fresh until ctx ends. On a LAN and on a standby it stays empty.
func (w *warmState) run(ctx context.Context, s settings.Settings) {
	defer w.pool.Close()
	for poll.Sleep(ctx, warmInterval) {
		if rtt.Slowest() < warmRoundTrip || s.LacksEtcdCertificates() || host.Fenced(s.Data) != nil {
			w.pool.Close()
			s.Kubernetes.Ready = ""
		} else {
			w.pool.Refresh(ctx, s.Refreshed().Etcd)
			s.Kubernetes.Ready = s.Kubernetes.FindReady(ctx)
		}
		w.apiServer.Store(s.Kubernetes.Ready)
	}
}

// open is fleet.Open with what was kept.
func (w *warmState) open(path string, progress fleet.Progress) (*fleet.Client, error) {
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil, err
	}
	s.Kubernetes.Ready, _ = w.apiServer.Load().(string)
	f, err := fleet.New(s, key, roster, progress)
	if err == nil {
		f.Pool = &w.pool
	}
	return f, err
}
