package member

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// etcdConfig are etcd's settings. internal/notes/etcd.md#settings-of-a-member says why each has its
// value, and a test compares the two.
func etcdConfig(c Config, core *logCore) (*embed.Config, error) {
	e := embed.NewConfig()
	e.Name, e.Dir = c.Name, c.DataDir
	for _, u := range []struct {
		to  *[]url.URL
		url string
	}{
		{&e.ListenPeerUrls, c.ListenPeer}, {&e.ListenClientUrls, c.ListenClient},
		{&e.AdvertisePeerUrls, c.AdvertisePeer}, {&e.AdvertiseClientUrls, c.AdvertiseClient}, {&e.ListenMetricsUrls, c.Metrics},
	} {
		*u.to = nil
		if u.url == "" {
			continue
		}
		p, err := url.Parse(u.url)
		if err != nil {
			return nil, fmt.Errorf("member: %w", err)
		}
		*u.to = []url.URL{*p}
	}
	e.InitialCluster = initialCluster(c.InitialCluster)
	e.InitialClusterToken = "suffrage"
	e.ClusterState = embed.ClusterStateFlagExisting // never new: Create is for that
	e.TickMs, e.ElectionMs = uint(c.Heartbeat.Std()/time.Millisecond), uint(c.ElectionTimeout.Std()/time.Millisecond)
	e.QuotaBackendBytes = c.Quota
	e.StrictReconfigCheck = true
	e.MaxLearners = 1
	// Writers compact for themselves (the API server does, every 5 minutes);
	// this is for a cluster whose writers do not.
	e.AutoCompactionMode, e.AutoCompactionRetention = embed.CompactorModePeriodic, "1h"
	e.EnableGRPCGateway = false // JSON over HTTP: nobody here speaks it
	// An API server may resume a watch at the last revision that etcd told it. At etcd's
	// ten minutes that is compacted already (kubernetes/kubernetes#111383).
	e.WatchProgressNotifyInterval = 5 * time.Second
	if c.Cert != "" {
		t := transport.TLSInfo{CertFile: c.Cert, KeyFile: c.Key, TrustedCAFile: c.CA, ClientCertAuth: true}
		e.PeerTLSInfo, e.ClientTLSInfo = t, t
	}
	if leavesFrom(e.AdvertisePeerUrls[0].Hostname(), e.ListenPeerUrls[0].Hostname()) {
		// It is a setting of type featuregate.MutableFeatureGate, behind a narrower interface.
		if err := e.ServerFeatureGate.(interface{ Set(string) error }).Set("SetMemberLocalAddr=true"); err != nil {
			return nil, fmt.Errorf("member: %w", err)
		}
	}
	e.LogLevel = "warn"
	// Where etcd would panic it cannot go on either; its stack helps nobody who
	// has a full disk, and the exit code would be 2, that of wrong settings.
	e.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(core, zap.WithPanicHook(zapcore.WriteThenFatal)))
	return e, nil
}

// leavesFrom reports whether connections to peers can come from the advertised address.
// Otherwise the system chooses the first address of the interface, and peers refuse an
// address that the certificate does not name. etcd v3.7.3 fails on an IPv6 address here, and
// ignores loopback. An address that only a router in front of this host has cannot be used.
func leavesFrom(advertised, listened string) bool {
	a, err := netip.ParseAddr(advertised)
	if err != nil || !a.Is4() || a.IsLoopback() {
		return false
	}
	if advertised == listened {
		return true
	}
	l, err := net.Listen("tcp", net.JoinHostPort(advertised, "0"))
	if err != nil {
		return false
	}
	l.Close()
	return true
}

// avoidProxies keeps etcd's connections to its peers off the proxy that HTTPS_PROXY or
// HTTP_PROXY names. Their transport takes it from the environment and has no setting for it.
// Go reads the environment once in a process, at its first request.
func avoidProxies() error { return os.Setenv("NO_PROXY", "*") }
