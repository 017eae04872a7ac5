package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/address"
	"suffrage/internal/address/hold"
	"suffrage/internal/address/link"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/power"
	"suffrage/internal/ready"
	"suffrage/internal/settings"
	"suffrage/lease"
	"suffrage/membership/etcd"
)

func newAddressCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "address",
		Short: "Hold the fleet's address while this host may",
		Long: `Run this as suffrage-address.service on every host that may have the address in
the settings. The hosts agree through etcd on the one that has it. That host must
answer at the ports in address.serves, and must not be down on purpose (suffrage
host down). The address moves only if its host cannot hold it any more.

The kernel removes the address if this process does not renew it in time. Only then
another host takes it. So it is never on two hosts.

With --target, systemd starts that unit when this host has taken the address, and
stops it before the address moves to another host (docs/address.md).

The process needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW. It reads the
address only from a file that belongs to root.

Exit codes: 0 stopped normally, and the address was given away; 1 the address could
not be removed from this host; 2 wrong settings, key or roster.`,
		Example: "  suffrage address --config /etc/suffrage/suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if stopped := standDown(c); stopped {
				return nil
			}
			s, err := settings.Load(configPath(c))
			var key *identity.Key
			if err == nil && !s.Agentless() {
				s, key, _, err = settings.LoadHost(configPath(c))
			}
			if err != nil {
				return err
			}
			file := configPath(c)
			if len(s.Address.IP) == 0 {
				return config.Invalid(fmt.Errorf("%s has no address for the fleet: write one, such as 'address: 192.168.50.10/24', or stop this service: sudo systemctl disable --now suffrage-address", file))
			}
			if err := errors.Join(writtenByRoot(file), s.CheckVirtualIP(), config.Under("etcd", s.Etcd.Validate())); err != nil {
				return config.Invalid(err)
			}
			client, err := s.Etcd.Client()
			if err != nil {
				return config.Invalid(err)
			}
			defer client.Close()
			return holdVirtualIP(c, s, client, key)
		},
	}
	c.Flags().String("target", "", "a unit of systemd that is active while this host has the address, such as suffrage-address.target")
	return c
}

// holdVirtualIP runs until the command is stopped, or this host leaves the fleet.
func holdVirtualIP(c *cobra.Command, s settings.Settings, client *clientv3.Client, key *identity.Key) error {
	log := newLog(c).With("host", s.Host)
	reg := prometheus.NewRegistry()
	metrics, err := hold.NewMetrics(reg)
	if err != nil {
		return fmt.Errorf("address: metrics: %w", err)
	}
	listener, err := net.Listen("tcp", s.Address.Metrics)
	if err != nil {
		return fmt.Errorf("address.metrics %s: %w; does 'suffrage address' run here already?", s.Address.Metrics, err)
	}
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	pages := http.NewServeMux()
	pages.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	go func() {
		if err := serve(ctx, listener, pages); err != nil {
			log.Warn("no metrics", "err", err)
		}
	}()
	go followFleet(ctx, s, client, key, cancel)
	on := link.Link{Addresses: s.Address.Addresses(), Interface: s.Address.Interface}
	checks := hold.NewChecks(on.Check, s.Address.Serves, ready.Client{K3s: s.K3s.DataDir}, s.Member.ElectionTimeout.Std())
	go checks.Run(ctx)
	var target *hold.Target
	if name, _ := c.Flags().GetString("target"); name != "" {
		target = hold.NewTarget(name, log)
		go target.Run(ctx)
	}
	var ips []netip.Addr
	for _, p := range on.Addresses {
		ips = append(ips, p.Addr())
	}
	sleep := &power.Watcher{Event: power.Sleep, Why: "the virtual IP moves to another host", Log: log}
	healthy := func() error {
		if sleep.Pending() {
			return errors.New("this host is about to sleep")
		}
		return checks.Err()
	}
	holder := hold.New(address.New(s.Host, rand.Text(), ips, address.TimingFor(s.Member.ElectionTimeout.Std())), hold.Options{
		Store:   etcd.Address{KV: client, Host: s.Host},
		Link:    on,
		Healthy: healthy,
		Clock:   func() time.Duration { return lease.SystemClock().Boot },
		Metrics: metrics,
		Target:  target,
		Log:     log,
	})
	go sleep.Run(ctx, func() { holder.HandOver(ctx) })
	return holder.Run(ctx)
}

// followFleet uses the voters of the list of hosts as it is now, and ends the service on a host that is
// not on the list any more.
func followFleet(ctx context.Context, s settings.Settings, client *clientv3.Client, key *identity.Key, end func()) {
	tick := time.NewTicker(lookTime)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if key != nil && s.HostList().Listed(s.Host, key) != nil {
			end()
			return
		}
		if now := s.Refreshed().Etcd.Endpoints; !slices.Equal(now, client.Endpoints()) {
			client.SetEndpoints(now...)
		}
	}
}

// writtenByRoot refuses a file that another user could have written.
func writtenByRoot(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); !ok || st.Uid != 0 || info.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("%s: address: only root may choose the address, and other users can write this file: sudo chown root %[1]s && sudo chmod go-w %[1]s", file)
	}
	return nil
}
