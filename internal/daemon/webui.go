package daemon

import (
	"context"
	"net/netip"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/host/tailnet"
	"suffrage/membership/etcd"
)

// startWebUI serves the web UI on each address that the settings name.
func startWebUI(ctx context.Context, group *errgroup.Group, f *fleet.Client, o page.Options) error {
	c, actions := f.Settings.Controller.Page, &page.Actions{Fleet: f, Source: o.Source}
	if o.Owner = actions; c.API {
		o.API = actions
	}
	o.Requests = func(ctx context.Context, limit int) ([]etcd.HistoryEntry, error) {
		ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
		defer cancel()
		return etcd.HistoryEntries(ctx, f.KV, limit)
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
		group.Go(func() error { return page.Serve(ctx, listener, page.New(local), o.Log) })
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
