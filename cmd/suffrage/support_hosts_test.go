package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/bugreport"
	"suffrage/internal/service/agent"
)

// supportFleet has a signed host list with root keys. h1 votes, the agent of h2 runs, and h3 is off.
type supportFleet struct {
	settings    map[string]settings.Settings
	keys, roots map[string]*identity.Key
	h2          *bugreport.Server
}

func newSupportFleet(t *testing.T, c *membertest.Cluster) supportFleet {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := supportFleet{settings: map[string]settings.Settings{}, keys: map[string]*identity.Key{}, roots: map[string]*identity.Key{}}
	list := identity.List{Number: 1, Roots: map[string]identity.Root{}}
	address := c.Members[0].Address
	for _, name := range []string{"h1", "h2", "h3"} {
		dir := t.TempDir()
		path := filepath.Join(dir, "s.yaml")
		const text = "host: %s\ndir: %s\ndata: %[2]s/data\netcd:\n  endpoints: [%s]\n  timeout: 20s\n"
		must(os.WriteFile(path, fmt.Appendf(nil, text, name, dir, c.Members[0].Config.AdvertiseClient), 0o600))
		s, err := settings.Load(path)
		must(err)
		key, err := identity.GenerateKey()
		must(err)
		list.Roots[name], err = authority.EnsureRootKey(s)
		must(err)
		f.roots[name], err = authority.LoadRootKey(s)
		must(err)
		free, err := net.Listen("tcp", address.String()+":0")
		must(err)
		must(errors.Join(free.Close(), key.Save(s.KeyFile())))
		port := free.Addr().(*net.TCPAddr).AddrPort().Port()
		list.Hosts = append(list.Hosts, identity.RosterHost{Name: name, Address: address, Port: port, Fingerprint: key.Fingerprint()})
		f.settings[name], f.keys[name], address = s, key, address.Next()
	}
	caDir := f.settings["h1"].AuthorityDir()
	must(os.MkdirAll(caDir, 0o700))
	ca, err := identity.NewAuthority(caDir)
	must(err)
	signed, err := ca.SignList(list)
	must(err)
	for _, s := range f.settings {
		must(errors.Join(
			os.WriteFile(s.HostList().Authority, []byte(contentOf(t, filepath.Join(caDir, "ca.crt"))), 0o600),
			os.MkdirAll(filepath.Dir(s.HostList().List), 0o700),
			s.HostList().Write(signed)))
	}

	s := f.settings["h2"]
	f.h2 = &bugreport.Server{Config: s.Path, Run: func(ctx context.Context, args []string, stdout io.Writer) error {
		return runCommand(ctx, "suffrage", append(args, "--config", s.Path), &safeWriter{Writer: stdout}, &safeWriter{Writer: io.Discard})
	}}
	config := agent.DefaultConfig()
	config.Metrics, config.Dir, config.TailscaleSocket = "127.0.0.1:0", filepath.Join(s.Dir, "probes"), filepath.Join(s.Dir, "none")
	config.MemberMetrics = "http://" + address.String() + ":1/metrics"
	a, err := agent.New(agent.Options{Config: config, Host: "h2", Key: f.keys["h2"], Roster: s.HostList(),
		Software: "test", Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
		Calls: agent.CallOptions{Delegate: f.h2.Serve}})
	must(err)
	ended := make(chan error, 1)
	go func() { ended <- a.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	return f
}

func TestSupportIsOnlyForRootOnAVoter(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	f := newSupportFleet(t, membertest.New(t, membertest.Options{Size: 1}))
	h2, h3 := f.keys["h2"].Fingerprint(), f.keys["h3"].Fingerprint()
	for _, tt := range []struct {
		name, from string
		request    identity.SupportRequest
		want       string
	}{
		{"no signature", "h1", identity.SupportRequest{}, "only root"},
		{"the host's key", "h1", f.keys["h1"].SignSupportRequest(h2), "only root"},
		{"root of another host", "h1", f.roots["h3"].SignSupportRequest(h2), "only root"},
		{"a request to another host", "h1", f.roots["h1"].SignSupportRequest(h3), "only root"},
		{"root on a standby", "h3", f.roots["h3"].SignSupportRequest(h2), "does not know h3 as a voter"},
	} {
		args, _ := json.Marshal(tt.request)
		files, err := f.h2.Serve(t.Context(), agent.Call{From: tt.from, Verb: bugreport.Verb, Args: args})
		if files != nil || err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.name, err, tt.want)
		}
	}
}
