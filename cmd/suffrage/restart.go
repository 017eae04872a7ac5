package main

import (
	"context"
	"net/netip"
	"net/url"
	"strings"

	"suffrage/internal/fleet"
)

// etcdOf is where the etcd of each member serves clients, by host.
func etcdOf(ctx context.Context, f *fleet.Client) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	for _, m := range fleet.Observe(ctx, f.Settings.Etcd, f.Roster()).Members {
		for _, client := range m.ClientURLs {
			u, err := url.Parse(client)
			if err != nil {
				continue
			}
			if at, err := netip.ParseAddrPort(u.Host); err == nil && !strings.HasPrefix(u.Host, "127.") {
				out[m.Host] = at
			}
		}
	}
	delete(out, "")
	return out
}
