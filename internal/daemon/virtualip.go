package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/ready"
	"suffrage/internal/base/version"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/power"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/virtualip/hold"
	"suffrage/internal/service/virtualip/link"
	"suffrage/lease"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// RunVirtualIP holds the virtual IP while this host may. The systemd unit target is active meanwhile.
func RunVirtualIP(ctx context.Context, path, target string, log *slog.Logger) error {
	if waitWhileRemoved(ctx, path, log) {
		return nil
	}
	s, err := settings.Load(path)
	var key *identity.Key
	if err == nil && !s.Agentless() {
		s, key, _, err = settings.LoadHost(path)
	}
	if err != nil {
		return err
	}
	if len(s.Address.IP) == 0 {
		return config.Invalid(advice.Errorf("%s has no address for the fleet: write one, such as 'address: 192.168.50.10/24', or stop this service: %s",
			path, advice.Sudo("systemctl disable --now suffrage-address")))
	}
	if err := errors.Join(checkRootOnly(path), s.CheckVirtualIP(), config.Under("etcd", s.Etcd.Validate())); err != nil {
		return config.Invalid(err)
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return config.Invalid(err)
	}
	defer client.Close()
	return holdVirtualIP(ctx, s, client, key, target, log.With("host", s.Host))
}

// holdVirtualIP runs until the command is stopped, or this host leaves the fleet.
func holdVirtualIP(ctx context.Context, s settings.Settings, client *clientv3.Client, key *identity.Key, unit string, log *slog.Logger) error {
	reg := prometheus.NewRegistry()
	reg.MustRegister(version.This().Metric())
	metrics, err := hold.NewMetrics(reg)
	if err != nil {
		return fmt.Errorf("address: metrics: %w", err)
	}
	listener, err := net.Listen("tcp", s.Address.Metrics)
	if err != nil {
		return advice.Errorf("address.metrics %s: %w; does '%s' run here already?", s.Address.Metrics, err, advice.Run("suffrage address"))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pages := http.NewServeMux()
	pages.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	go func() {
		if err := serveHTTP(ctx, listener, pages); err != nil {
			log.Warn("no metrics", "err", err)
		}
	}()
	go followFleet(ctx, s, client, key, cancel)
	go func() { // a restart moves the address, so only its timing causes one
		defer cancel()
		_ = followAgent(ctx, s, func(now settings.Settings) bool { return now.Member.ElectionTimeout != s.Member.ElectionTimeout })
	}()
	on := link.Link{Addresses: s.Address.Addresses(), Interface: s.Address.Interface}
	checks := hold.NewChecks(on.Check, s.Address.Serves, ready.Client{K3s: s.K3s.DataDir}, s.Member.ElectionTimeout.Std())
	go checks.Run(ctx)
	var target *hold.Target
	if unit != "" {
		target = hold.NewTarget(unit, log)
		go target.Run(ctx)
	}
	var ips []netip.Addr
	for _, p := range on.Addresses {
		ips = append(ips, p.Addr())
	}
	sleep := &power.Watcher{Event: power.Sleep, Why: "the virtual IP moves to another host", Log: log}
	k3sSettings := followK3sSettings(ctx, s)
	healthy := func() error {
		if sleep.Pending() {
			return errors.New("this host is about to sleep")
		}
		if losesAPIServer(s, k3sSettings()) {
			return hold.Planned("this host's K3s is etcd-only, or about to become so")
		}
		if isFormerServer(s) {
			return hold.Planned("this host is no K3s server, and address.serves names no port")
		}
		return checks.Err()
	}
	holder := hold.New(address.New(s.Host, rand.Text(), ips, address.TimingFor(s.Member.ElectionTimeout.Std())), hold.Options{
		Store:   etcd.Address{KV: client, Lease: client, Host: s.Host, Heartbeat: new(atomic.Int64)},
		Link:    on,
		Freed:   etcd.AddressFreed(ctx, client),
		Healthy: healthy,
		Quiet:   key != nil,
		Clock:   func() time.Duration { return lease.SystemClock().Boot },
		Metrics: metrics,
		Target:  target,
		Log:     log,
	})
	go sleep.Run(ctx, func(time.Duration) { holder.HandOver(ctx) })
	return holder.Run(ctx)
}

// isFormerServer reports whether this host has lost its K3s server, and no port check would notice. It still
// reaches etcd, so it could hold the virtual IP.
func isFormerServer(s settings.Settings) bool {
	return s.Distro().Embedded && len(s.Address.Serves) == 0 && host.Fenced(s.Data) != nil
}

// followFleet uses the voters of the list of hosts as it is now, and ends the service on a host that is
// not on the list any more.
func followFleet(ctx context.Context, s settings.Settings, client *clientv3.Client, key *identity.Key, end func()) {
	for poll.Sleep(ctx, pollInterval) {
		if key != nil && s.HostList().Listed(s.Host, key) != nil {
			end()
			return
		}
		if now := s.Refreshed().Etcd.Endpoints; !slices.Equal(now, client.Endpoints()) {
			client.SetEndpoints(now...)
		}
	}
}

// checkRootOnly refuses a file that another user could have written.
func checkRootOnly(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); !ok || st.Uid != 0 || info.Mode().Perm()&0o022 != 0 {
		return advice.Errorf("%s: address: only root may choose the address, and other users can write this file: %s && %s",
			file, advice.Sudo("chown root %s", file), advice.Sudo("chmod go-w %s", file))
	}
	return nil
}

// k3sUnitTimeout limits the address service's look at K3s's unit.
const k3sUnitTimeout = 5 * time.Second

// losesAPIServer reports whether this host must give the virtual IP away, because that serves K3s's API and the host
// steps down.
func losesAPIServer(s settings.Settings, k3s k3sconfig.Settings) bool {
	apiPort := cmp.Or(k3s.Last("https-listen-port").Value, k3sconfig.DefaultPort)
	servesAPI := slices.ContainsFunc(s.Address.Serves, func(port int) bool {
		return strconv.Itoa(port) == apiPort || strconv.Itoa(port) == k3s.Port()
	})
	return s.Distro().Regrades && servesAPI && host.SteppedDown(s.K3s.ConfigDir)
}

// followK3sSettings returns a function that gives the settings of K3s's server as they were last read. It reads them
// again in the background, because the holder of the virtual IP must not wait for systemd.
func followK3sSettings(ctx context.Context, s settings.Settings) (last func() k3sconfig.Settings) {
	var newest atomic.Pointer[k3sconfig.Settings]
	newest.Store(&k3sconfig.Settings{})
	read := func() {
		ctx, cancel := context.WithTimeout(ctx, k3sUnitTimeout)
		defer cancel()
		unit, err := services.ReadK3sUnit(ctx, services.LocalManager(), s.Agent.Unit)
		if err != nil && len(*newest.Load()) > 0 {
			return // the earlier settings are better than the files alone
		}
		if k3s, err := unit.Settings(s.K3s.ConfigDir); err == nil { // if they cannot be read, nobody steps down
			newest.Store(&k3s)
		}
	}
	if s.Distro().Regrades {
		read()
		go func() {
			for poll.Sleep(ctx, time.Minute) {
				read()
			}
		}()
	}
	return func() k3sconfig.Settings { return *newest.Load() }
}
