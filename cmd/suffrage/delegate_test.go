package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/identity"
	"suffrage/internal/daemon"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/fleetlock"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// withK3sAgent adds h4 to a plain etcd: a K3s agent without etcd's certificates. The agent of h1 takes
// its calls. It returns the fleet as h4 sees it. api is the URL of h4's API server.
func withK3sAgent(c plainEtcd, api string) plainEtcd {
	must := func(err error) {
		c.Helper()
		if err != nil {
			c.Fatal(err)
		}
	}
	h4 := plainEtcd{c.T, c.Cluster, filepath.Join(c.TempDir(), "s.yaml")}
	dirs := map[string]string{"h1": filepath.Dir(c.settings), "h4": filepath.Dir(h4.settings)}
	roster, keys := "hosts:\n", map[string]*identity.Key{}
	for _, m := range append(c.Members[:3:3], c.Another()) {
		key, err := identity.GenerateKey()
		must(err)
		free, err := net.Listen("tcp", m.Address.String()+":0")
		must(err)
		must(free.Close())
		keys[m.Name] = key
		roster += identity.RosterHost{Name: m.Name, Address: m.Address, Port: free.Addr().(*net.TCPAddr).AddrPort().Port(), Fingerprint: key.Fingerprint()}.Entry()
	}
	dir := dirs["h4"]
	must(os.WriteFile(h4.settings, fmt.Appendf(nil, "host: h4\nflavour: k3s\ndir: %s\ndata: %[1]s/data\nk3s: {data_dir: %[1]s/k3s, config_dir: %[1]s/config.yaml.d}\n"+
		"kubernetes: {kubeconfig: %[1]s/kubeconfig}\netcd: {endpoints: [\"https://%s:2379\"]}\n", dir, c.Members[0].Address), 0o600))
	must(os.WriteFile(filepath.Join(dir, "kubeconfig"), fmt.Appendf(nil, "current-context: k3s\nclusters: [{name: k3s, cluster: {server: %q}}]\ncontexts: [{name: k3s, context: {cluster: k3s}}]\n", api), 0o600))
	for name, dir := range dirs {
		must(errors.Join(keys[name].Save(filepath.Join(dir, "host.key")), os.WriteFile(filepath.Join(dir, "roster.yaml"), []byte(roster), 0o644)))
		log, config := slog.New(slog.DiscardHandler), agent.DefaultConfig()
		config.Metrics, config.Dir, config.TailscaleSocket = "127.0.0.1:0", filepath.Join(dir, "probes"), filepath.Join(dir, "none")
		config.MemberMetrics = "http://" + c.Members[0].Address.String() + ":1/metrics"
		a, err := agent.New(agent.Options{Config: config, Host: name, Key: keys[name], Roster: identity.Source{Roster: filepath.Join(dir, "roster.yaml")},
			Software: "test", Log: log, Registry: prometheus.NewRegistry(),
			Calls: agent.CallOptions{Delegate: daemon.Delegate{Config: c.settings, Log: log}.Serve},
			Etcd:  agent.EtcdOptions{Standing: func() (host.Standing, error) { return host.Standing{Datastore: name == "h1"}, nil }}})
		must(err)
		ended := make(chan error, 1)
		go func() { ended <- a.Run(c.Context()) }()
		c.Cleanup(func() { <-ended })
	}
	return h4
}

// A K3s agent that never was a server takes part through a voter's agent, and changes only what concerns itself.
func TestHostWithoutEtcdCertificates(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	var labels atomic.Value // of every Node
	labels.Store(`{"node-role.kubernetes.io/control-plane":"true"}`)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"items":[{"metadata":{"name":"h1","labels":%s}}]}`, labels.Load())
	}))
	defer api.Close()
	h1 := newPlainEtcd(t)
	h4 := withK3sAgent(h1, api.URL)
	status := func(from plainEtcd) (s view.Status) {
		t.Helper()
		if err := json.Unmarshal([]byte(from.is(exitOK, "", "status", "-o", "json")), &s); err != nil {
			t.Fatal(err)
		}
		return s
	}

	if s := status(h4); s.Voters != 3 || s.Host != "h4" {
		t.Errorf("%s sees %d voters", s.Host, s.Voters)
	}
	h4.is(exitOK, "", "config", "check")
	h4.is(exitOK, "h1", "explain", "h1")
	h4.is(exitUsage, "run this on a server", "pause")

	h4.is(exitFailed, "only mark itself ineligible", "host", "eligible", "h4")
	h1.is(exitOK, "h4 is eligible", "host", "eligible", "h4")
	h4.is(exitFailed, "only for itself", "host", "eligible", "h2")
	h4.is(exitFailed, "only mark itself ineligible", "host", "pin", "h4")
	h4.is(exitOK, "h4 is ineligible", "host", "ineligible", "h4")
	h4.is(exitFailed, "only mark itself ineligible", "host", "eligible", "h4")

	h4.is(exitFailed, "only for itself", "host", "down", "h2")
	h4.is(exitOK, "you may switch h4 off", "host", "down", "h4", "--by", "anna")
	h1.is(exitOK, "h1 is healthy; h4 is down", "host", "up", "h1")
	var refused view.HostDown
	if out := h4.is(exitFailed, "", "host", "down", "h4", "--by", "ben", "-o", "json"); json.Unmarshal([]byte(out), &refused) != nil ||
		len(refused.Refusals) != 1 || refused.Refusals[0].Code != membership.DownOnPurpose {
		t.Errorf("a second person: %s", out)
	}

	// Its agent asks this before it reboots the host.
	s, err := settings.Load(h4.settings)
	if err != nil {
		t.Fatal(err)
	}
	downtime := status(h1).Downtime.ID()
	if _, err := fleet.DowntimeTask(t.Context(), s, downtime); err != nil {
		t.Errorf("its downtime: %v", err)
	}
	if _, err := fleet.DowntimeTask(t.Context(), s, "down-20200101t000000"); err == nil || !strings.Contains(err.Error(), "etcd does not say") {
		t.Errorf("an earlier downtime: %v", err)
	}
	labels.Store("{}")
	if _, err := fleet.DowntimeTask(t.Context(), s, downtime); err == nil || !strings.Contains(err.Error(), "no role control-plane") {
		t.Errorf("the answer of a host whose Node is no server's: %v", err)
	}

	lock := daemon.FleetLock{Config: h4.settings, Log: slog.New(slog.DiscardHandler)}
	if err := lock.Down(t.Context()); !errors.As(err, new(*fleetlock.Later)) {
		t.Errorf("FleetLock during anna's maintenance: %v", err)
	}
	h4.is(exitOK, "h4 is healthy", "host", "up", "h4")
	if err := lock.Down(t.Context()); err != nil || status(h1).Downtime == nil || status(h1).Downtime.Host != "h4" {
		t.Errorf("FleetLock before a reboot: %v", err)
	}
	if err := lock.Up(t.Context()); err != nil || status(h1).Downtime != nil {
		t.Errorf("FleetLock after it: %v", err)
	}

	// After a while it passes the maintenance lock on, and stays in maintenance.
	f, err := fleet.Open(h1.settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	now := time.Now().UTC()
	if err := etcd.TakeDown(t.Context(), f.KV, nil, membership.Downtime{Host: "h4", By: "anna", Since: now.Add(-time.Hour), Until: now.Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	if err := etcd.TakeDown(t.Context(), f.KV, nil, membership.Downtime{Host: "h2", Member: "a1", By: "ben", Since: now, Until: now.Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	h1.is(exitOK, "h4 is in maintenance", "status")
	h4.is(exitOK, "h4 is healthy; h2 is down", "host", "up", "h4")
	if s := status(h4); s.Downtime == nil || s.Downtime.Host != "h2" || len(s.StandbysDown) > 0 {
		t.Errorf("in maintenance: %v and %v", s.Downtime, s.StandbysDown)
	}

	// The voter's agent checks each call itself.
	serve := daemon.Delegate{Config: h1.settings, Log: lock.Log}.Serve
	for verb, args := range map[string]action.Delegated{
		"swap":         {By: "anna"},
		fleet.CallDown: {By: "anna", For: 2 * action.LongestDowntime},
		fleet.CallMark: {By: "an\x1bna", Mark: "ineligible"},
		fleet.CallUp:   {},
	} {
		text, _ := json.Marshal(args)
		if _, err := serve(t.Context(), agent.Call{From: "h4", Verb: verb, Args: text}); err == nil {
			t.Errorf("%s %s was carried out", verb, text)
		}
	}
}
