package daemon

import (
	"context"
	"errors"
	"net/netip"

	"golang.org/x/sync/errgroup"

	"suffrage/internal/daemon/page"
	"suffrage/internal/fleet"
	"suffrage/internal/host/tailnet"
)

// startWebUI serves the web UI on each address that the settings name.
func startWebUI(ctx context.Context, group *errgroup.Group, f *fleet.Client, o page.Options) error {
	c, actions := f.Settings.Controller.Page, &page.Actions{Fleet: f, Source: o.Source}
	if o.Owner = actions; c.API {
		o.API = actions
	}
	onTailnet, err := page.ListenOnTailnet(ctx, c.Tailscale, f.Key != nil)
	if err != nil {
		return err
	}
	if c.Listen != "" {
		listener, err := page.Listen(c, f.Key, f.Roster)
		if err != nil {
			if onTailnet != nil {
				err = errors.Join(err, onTailnet.Close())
			}
			return err
		}
		local := o
		if !c.Writes {
			local.Owner = nil
		}
		group.Go(func() error { return page.Serve(ctx, listener, page.New(local), o.Log) })
	}
	if onTailnet != nil {
		handler := page.NewForTailnet(o, c.Tailscale, func(ctx context.Context, address netip.Addr) (tailnet.Caller, error) {
			ctx, cancel := f.Limit(ctx)
			defer cancel()
			return f.Agents.Whois(ctx, f.Settings.Host, address)
		})
		group.Go(func() error { return page.Serve(ctx, onTailnet, handler, o.Log) })
	}
	return nil
}
