package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/notify"
)

// agentFleet has hosts on loopback, each with its own settings. A test starts their agents.
type agentFleet struct {
	t     *testing.T
	hosts map[string]settings.Settings
}

func (f agentFleet) must(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

func newAgentFleet(t *testing.T, moreSettings string, names ...string) agentFleet {
	f, dirs, entries := agentFleet{t, map[string]settings.Settings{}}, map[string]string{}, "hosts:\n"
	for i, name := range names {
		key, err1 := identity.GenerateKey()
		l, err2 := net.Listen("tcp", fmt.Sprintf("127.0.79.%d:0", 20+i))
		f.must(err1, err2)
		at := l.Addr().(*net.TCPAddr).AddrPort()
		dirs[name] = t.TempDir()
		f.must(l.Close(), key.Save(filepath.Join(dirs[name], "host.key")))
		entries += identity.RosterHost{Name: name, Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}.Entry()
	}
	for name, dir := range dirs {
		path := filepath.Join(dir, "suffrage.yaml")
		f.must(os.WriteFile(dir+"/roster.yaml", []byte(entries), 0o644),
			os.WriteFile(path, fmt.Appendf(nil, "host: %s\ndir: %s\ndata: %[2]s/data\n%s", name, dir, moreSettings), 0o644))
		s, err := settings.Load(path)
		f.must(err)
		s.Controller.HostTimeout = 10 * s.Controller.HostTimeout // the machine may be busy
		f.hosts[name] = s
	}
	return f
}

// startAgent runs an agent without a server.
func (f agentFleet) startAgent(name string, sendsHeartbeats bool) {
	s, key, _, err := settings.LoadHost(f.hosts[name].Path)
	f.must(err)
	metrics := httptest.NewServer(http.NotFoundHandler())
	f.t.Cleanup(metrics.Close)
	c := agent.DefaultConfig()
	c.Metrics, c.Dir, c.MemberMetrics, c.TailscaleSocket = "127.0.0.1:0", s.Dir+"/probes", metrics.URL+"/metrics", s.Dir+"/none"
	o := agent.Options{Config: c, Host: name, Key: key, Roster: s.HostList(), Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()}
	if sendsHeartbeats {
		o.Notify.Heartbeat = func(ctx context.Context) (bool, error) { return sendHeartbeat(ctx, s) }
	}
	a, err := agent.New(o)
	f.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = a.Run(f.t.Context()) })
	f.t.Cleanup(running.Wait)
}

// The controller of h1 leads. h2 is off, and the agent of h3 sends no heartbeats.
func TestHeartbeatNeedsWrites(t *testing.T) {
	m := membertest.New(t, membertest.Options{Size: 1}).Members[0]
	f := newAgentFleet(t, fmt.Sprintf("etcd: {endpoints: [%q], timeout: 20s}\n", m.Config.AdvertiseClient), "h1", "h2", "h3", "h4")
	f.startAgent("h3", false)
	f.startAgent("h4", true)
	var calls atomic.Int64
	monitor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		fmt.Fprint(w, "OK")
	}))
	defer monitor.Close()
	leader, err := fleet.Open(f.hosts["h1"].Path, nil)
	f.must(err)
	defer leader.Close()
	beat := func() error { return leadHeartbeat(t.Context(), leader, []string{"h2", "h3", "h4"}) }
	setURL := func(host string) {
		_, err := secret.Change(f.hosts[host].Dir, map[string]string{secret.KeyHeartbeatURL: monitor.URL + "/token"}, -1)
		f.must(err)
	}

	if err := beat(); !errors.Is(err, notify.ErrNoHeartbeatURL) {
		t.Errorf("without a URL: %v", err)
	}
	setURL("h4")
	if err := beat(); err != nil || calls.Load() != 1 {
		t.Errorf("only a voter has the URL: %d calls, %v", calls.Load(), err)
	}
	setURL("h1")
	if err := beat(); err != nil || calls.Load() != 2 {
		t.Errorf("the leader has it too: %d calls, %v; want one more", calls.Load(), err)
	}
	stored, err := leader.KV.Get(t.Context(), "/suffrage/heartbeat")
	if f.must(err); stored.Count != 0 {
		t.Error("the test of a write has stored a key")
	}

	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: stored.Header.MemberId}
	_, err = pb.NewMaintenanceClient(leader.KV.ActiveConnection()).Alarm(t.Context(), alarm)
	f.must(err)
	if err := beat(); !strings.Contains(fmt.Sprint(err), "h4: ") || !strings.Contains(fmt.Sprint(err), "etcd takes no writes") || calls.Load() != 2 {
		t.Errorf("with a full database: %d calls, %v; want no more", calls.Load(), err)
	}
}
