package authority

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"strconv"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/version"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/agent"
	"suffrage/membership/etcd"
)

// Options connects the CA in dir to the agents and the datastore. Of the settings only the flavour
// and etcd's endpoints count, because the CA's service can read no other file of the host.
func Options(s settings.Settings, dir string, log *slog.Logger) admission.Options {
	o := admission.Options{
		Dir: dir, Software: version.This().String(), Etcd: etcdversion.Version, Log: log, EtcdAt: map[netip.Addr]netip.AddrPort{},
		Agents: func(key *identity.Key, roster func() *identity.Roster) admission.Agents {
			return agent.NewClient(key, roster)
		},
	}
	for _, endpoint := range s.Etcd.Endpoints {
		if u, err := url.Parse(endpoint); err == nil {
			if at, err := netip.ParseAddrPort(u.Host); err == nil {
				o.EtcdAt[at.Addr()] = at
			}
		}
	}
	o.Register = func(own *identity.Authority, l *identity.List) admission.Register {
		return etcdRegister{own, l, admission.ListIn(dir).Authority, o.EtcdAt}
	}
	if i := KubeconfigIssuer(dir); i.Readable() || s.Distro().Embedded {
		o.Kubernetes, o.Register = i, func(*identity.Authority, *identity.List) admission.Register { return i }
	}
	return o
}

// RegisterKey has the newest signed host list.
const RegisterKey = "/suffrage/authority"

// etcdRegister is admission.Register on Suffrage's etcd. The CA connects with a certificate that it signs itself.
type etcdRegister struct {
	own    *identity.Authority
	list   *identity.List
	caFile string
	at     map[netip.Addr]netip.AddrPort
}

// withClient connects to the etcd of all listed hosts for one call.
func (r etcdRegister) withClient(ctx context.Context, call func(*clientv3.Client) error) error {
	cert, err := r.own.Client()
	if err != nil {
		return err
	}
	trusted, err := identity.LoadAuthorities(r.caFile)
	if err != nil {
		return err
	}
	cfg := clientv3.Config{Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithNoProxy(), grpc.WithContextDialer(rtt.Dial)},
		TLS: &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert}, RootCAs: x509.NewCertPool()}}
	for _, c := range trusted {
		cfg.TLS.RootCAs.AddCert(c)
	}
	for _, h := range r.list.Hosts {
		at, known := r.at[h.Address]
		if !known {
			at = netip.AddrPortFrom(h.Address, admission.EtcdPort)
		}
		cfg.Endpoints = append(cfg.Endpoints, "https://"+at.String())
	}
	client, err := clientv3.New(cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := fleet.CallExplained(ctx, cfg.Endpoints, cfg.TLS, func() error { return call(client) }); err != nil {
		return fmt.Errorf("etcd does not answer (%w)", err)
	}
	return nil
}

func (r etcdRegister) Load(ctx context.Context) (text []byte, version string, err error) {
	var revision int64
	err = r.withClient(ctx, func(c *clientv3.Client) error {
		got, err := c.Get(ctx, RegisterKey)
		if err == nil && len(got.Kvs) > 0 {
			text, revision = got.Kvs[0].Value, got.Kvs[0].ModRevision
		}
		return err
	})
	return text, strconv.FormatInt(revision, 10), err
}

func (r etcdRegister) Swap(ctx context.Context, version string, text []byte) (swapped bool, err error) {
	revision, err := strconv.ParseInt(version, 10, 64)
	if err != nil {
		return false, err
	}
	err = r.withClient(ctx, func(c *clientv3.Client) error {
		done, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(RegisterKey), "=", revision)).Then(clientv3.OpPut(RegisterKey, string(text))).Commit()
		swapped = err == nil && done.Succeeded
		return err
	})
	return swapped, err
}

func (r etcdRegister) Voters(ctx context.Context) (names []string, err error) {
	err = r.withClient(ctx, func(c *clientv3.Client) error {
		names, err = fleet.VoterHosts(ctx, c, r.list.Roster())
		return err
	})
	return names, err
}

// HasRegrow reports whether a restored fleet still grows to its former size. It implements admission.RegrowRegister.
func (r etcdRegister) HasRegrow(ctx context.Context) (has bool, err error) {
	err = r.withClient(ctx, func(c *clientv3.Client) error {
		p, err := etcd.LoadPolicy(ctx, c)
		has = p.Regrow != nil
		return err
	})
	return has, err
}
