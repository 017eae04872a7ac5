package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/ready"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/service/endpoint"
	"suffrage/internal/service/forward"
)

// newEndpoint returns the datastore endpoint, or nil if none is configured.
func newEndpoint(s settings.Settings, key *identity.Key, roster *identity.Roster, reg prometheus.Registerer, log *slog.Logger) (*endpoint.Endpoint, error) {
	metrics, err := endpoint.NewMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("agent: metrics: %w", err)
	}
	if s.Endpoint.Listen == "" && s.Endpoint.ClientPort == 0 {
		return nil, nil
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return nil, config.Invalid(err)
	}
	if unnamed := s.EndpointWarning(); unnamed != "" {
		log.Warn(unnamed)
	}
	self, _ := roster.ByName(s.Host)
	o := endpoint.Options{Config: s.Endpoint, Host: s.Host, Address: self.Address, Etcd: s.Etcd, Metrics: metrics, Log: log}
	if s.Etcd.Cert != "" || s.Etcd.User != "" { // where etcd asks who calls, the endpoint does
		at := func(name string) string { return filepath.Join(s.Dir, name) }
		o.TLS = endpoint.TLS{CA: at("ca.crt"), Cert: at("host.crt"), Key: s.KeyFile(), Client: at(settings.DatastoreCert),
			Own: at(identity.EndpointTrustFile), Former: filepath.Join(standby.Kept(s.Data), identity.FormerCertificatesFile), Hosts: s.HostList()}
	}
	if s.Endpoint.ClientPort != 0 && o.TLS.Cert == "" {
		return nil, config.Invalid(advice.Errorf("endpoint.client_port needs an etcd with certificates or a password login: %s",
			advice.Sudo("suffrage config unset --local endpoint.client_port")))
	}
	if s.Endpoint.ClientPort != 0 {
		if o.TLS.ECDSA, err = key.ClientPortCertificate(self); err != nil {
			return nil, err
		}
	}
	if o.Socket, err = activatedSocket(s.Endpoint.Listen); err != nil {
		return nil, err
	}
	return endpoint.New(o)
}

// forwardKubernetes connects this host's clients of Kubernetes to an API server that answers. While another
// program has the address, it waits.
func forwardKubernetes(ctx context.Context, s settings.Settings, log *slog.Logger) error {
	servers := apiServers(s, func(roster *identity.Roster) (uint16, error) {
		ctx, cancel := rtt.WithTimeout(ctx, portTimeout, rtt.Connect+rtt.Request)
		defer cancel()
		return hostcheck.APIServerPort(ctx, s, roster)
	})
	for said := false; ctx.Err() == nil; {
		l, err := net.Listen("tcp", s.Endpoint.Kubernetes)
		if err == nil {
			return (&forward.Forward{Servers: servers, Ready: ready.Client{K3s: s.K3s.DataDir}, Log: log}).Run(ctx, l)
		}
		if !said {
			log.Warn("endpoint.kubernetes: cannot listen, trying again; choose an address that no other program uses", "err", err)
			said = true
		}
		poll.Sleep(ctx, pollInterval)
	}
	return nil
}

// K3s may be installed after the agent has started, so its port is read again and again. No API server is checked
// meanwhile, so the timeout is short.
const portInterval, portTimeout = time.Minute, 2 * time.Second

// apiServers are where an API server may run: first this host, then those after it, so that not all hosts choose the
// same one. If readPort fails, the last port stays.
func apiServers(s settings.Settings, readPort func(*identity.Roster) (uint16, error)) func() []string {
	var last []string
	var port uint16
	var read time.Time
	return func() []string {
		roster, err := s.HostList().Load()
		if err != nil {
			return last
		}
		if time.Since(read) >= portInterval {
			if now, err := readPort(roster); err == nil || port == 0 {
				port = now
			}
			read = time.Now()
		}
		hosts := roster.Hosts()
		self := max(0, slices.IndexFunc(hosts, func(h identity.RosterHost) bool { return h.Name == s.Host }))
		last = nil
		for i := range hosts {
			last = append(last, netip.AddrPortFrom(hosts[(self+i)%len(hosts)].Address, port).String())
		}
		return last
	}
}

// watchedCertificates are those whose end cuts this host, or an API server on it, off from etcd.
func watchedCertificates(s settings.Settings) []string {
	switch {
	case s.Etcd.Cert == "":
		return nil
	case s.Endpoint.Listen == "":
		return []string{s.Etcd.Cert}
	}
	return []string{s.Etcd.Cert, filepath.Join(s.Dir, settings.DatastoreCert)}
}

// activatedSocket is the listener that systemd holds for the endpoint, nil for none.
func activatedSocket(listen string) (net.Listener, error) {
	held, err := activation.Listeners()
	if err != nil {
		return nil, fmt.Errorf("agent: sockets of systemd: %w", err)
	}
	for _, l := range held {
		if l == nil || l.Addr().String() != listen {
			return nil, config.Invalid(fmt.Errorf("agent: ListenStream= of suffrage-endpoint.socket differs from endpoint.listen (%s): make them equal", listen))
		}
	}
	if len(held) == 0 {
		return nil, nil
	}
	return held[0], nil
}
