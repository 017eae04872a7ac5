package daemon

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// presentState reads the fleet for each action, as a command does. The last round may not have the owner's last change.
type presentState struct{ fleet *fleet.Client }

// Look is page.Source.
func (p presentState) Look(ctx context.Context) (fleet.State, error) {
	return p.fleet.StateFrom(ctx, p.fleet.NewGatherer(nil))
}

// startWebUI serves the web UI on each address that the settings name.
func startWebUI(ctx context.Context, group *errgroup.Group, f *fleet.Client, o page.Options) error {
	c := f.Settings.Controller.Page
	o.Owner, o.API = page.Actions{Fleet: f, Source: presentState{f}}, c.API
	o.Requests = func(ctx context.Context, limit int) ([]etcd.HistoryEntry, error) {
		ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
		defer cancel()
		entries, err := etcd.HistoryEntries(ctx, f.KV, limit)
		return entries, fleet.Reword(err)
	}
	if c.Listen != "" {
		listener, err := page.Listen(c, f.Key, f.Roster)
		if err != nil {
			return err
		}
		local := o
		if !c.Writes {
			local.Owner = nil
		}
		handler := page.New(local)
		if c.Loopback() { // any other address requires a host's key
			handler = page.CloseToUserspace(o, askForUserspace(f), handler)
		}
		group.Go(func() error { return page.Serve(ctx, listener, handler, o.Log) })
	}
	onTailnet, err := page.ListenOnTailnet(ctx, c.Tailscale, f.Key != nil)
	if err != nil { // the fleet needs its controller more than this address
		o.Log.Error("the web UI is not served through Tailscale; fix this, and restart the controller", "err", err)
	}
	if onTailnet != nil {
		handler := page.NewForTailnet(o, c.Tailscale, f.Roster, func(ctx context.Context, address netip.Addr) (tailnet.Caller, error) {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			return f.Agents.Whois(ctx, f.Settings.Host, address)
		})
		group.Go(func() error { return page.Serve(ctx, onTailnet, handler, o.Log) })
	}
	return nil
}

// askForUserspace returns the function that finds the mode of this host's tailscaled. It needs the agent only if tailscaled has a
// socket but no network device, so on other hosts the web UI works without the agent.
func askForUserspace(f *fleet.Client) page.UserspaceFunc {
	return func(ctx context.Context) (bool, error) {
		socket := f.Settings.Agent.TailscaleSocket
		if !tailnet.MayBeUserspace(socket) {
			return false, nil
		}
		if f.Agents == nil {
			return tailnet.IsUserspace(ctx, socket)
		}
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		return f.Agents.IsTailscaleUserspace(ctx, f.Settings.Host)
	}
}

// readLeaseWait says why the leading controller waits for the Lease, or returns "". Only that controller knows that it
// waits. Another one can tell if no process on the leader's host has the Lease.
func readLeaseWait(ctx context.Context, f *fleet.Client, l fleet.State, isKnownToWait bool) string {
	d := l.Decision
	hasWork := d.MayAct() && (d.Kind == membership.Planned || d.Operation != nil || l.Inputs.Request != nil && l.Inputs.Request.Over(d))
	if l.Inputs.View.Error != "" || l.Controller == nil || !isKnownToWait && (l.Leads || !hasWork) {
		return ""
	}
	seen, err := f.Lease.Get(ctx)
	if err != nil || !isKnownToWait && seen.Record.Holder.Host == l.Controller.Host {
		return "" // the answer tells of an outage
	}
	return f.DescribeLeaseWait(seen)
}

// readIncidents asks only the hosts that have answered in this round, so that the others delay nothing.
func readIncidents(ctx context.Context, f *fleet.Client, v membership.View) map[string]incidentlog.Record {
	var hosts []string
	for _, h := range v.Hosts {
		if h.Reachable {
			hosts = append(hosts, h.Name)
		}
	}
	return f.Incidents(ctx, hosts...)
}

const (
	// answerAge is how long the web UI shows one cached answer.
	answerAge = 30 * time.Second
	// answerWait is how long a page waits for a new answer. A later one appears with the next poll.
	answerWait = 200 * time.Millisecond
)

// pageCache asks a slow source, such as the CA, in the background, so that it does not stall the web UI.
type pageCache[T any] struct {
	mu     sync.Mutex
	answer T
	at     time.Time
	asking bool
}

// get returns the newest answer, or the zero value before the first. It calls ask if that answer is old. ask must have a timeout.
func (c *pageCache[T]) get(ctx context.Context, ask func() T) T {
	if done := c.refreshIfOld(ask); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(answerWait):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answer
}

// refreshIfOld returns a channel that closes with the answer, or nil if it has started no call.
func (c *pageCache[T]) refreshIfOld(ask func() T) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asking || time.Since(c.at) <= answerAge {
		return nil
	}
	c.asking = true
	done := make(chan struct{})
	go func() {
		defer close(done)
		answer := ask()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answer, c.at, c.asking = answer, time.Now(), false
	}()
	return done
}
