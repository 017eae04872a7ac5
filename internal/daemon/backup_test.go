package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/agent"
	"suffrage/snapshots"
)

type hasKey struct{ agent.Backups }

func (hasKey) Facts() *fitness.BackupFacts { return &fitness.BackupFacts{HasKey: true} }

func (hasKey) SnapshotRoom() *int64 { return nil }

// The only host with a key has lost its vote. Backups go on, until a voter has a key.
func TestStandbyBacksUpForVotersWithoutKey(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	m, dir := membertest.New(t, membertest.Options{Size: 1}).Members[0], t.TempDir()
	keys, entries := map[string]*identity.Key{}, "hosts:\n"
	for name, address := range map[string]string{"h1": fmt.Sprint(m.Address), "h2": "127.0.79.9"} {
		key, err1 := identity.GenerateKey()
		l, err2 := net.Listen("tcp", address+":0")
		must(err1, err2)
		at := l.Addr().(*net.TCPAddr).AddrPort()
		must(l.Close())
		keys[name], entries = key, entries+identity.RosterHost{Name: name, Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}.Entry()
	}
	path := filepath.Join(dir, "suffrage.yaml")
	must(os.WriteFile(dir+"/roster.yaml", []byte(entries), 0o644), keys["h2"].Save(dir+"/host.key"),
		os.WriteFile(path, fmt.Appendf(nil, "host: h2\ndir: %s\ndata: %[1]s/data\netcd: {endpoints: [%q], timeout: 20s}\n", dir, m.Config.AdvertiseClient), 0o644))
	s, key, roster, err := settings.LoadHost(path)
	must(err)
	s.Controller.HostTimeout = s.Etcd.Timeout
	b := backupHost{s: s, roster: func() *identity.Roster { return roster }}
	b.agents = agent.NewClient(key, b.roster)
	defer b.agents.Close()

	if _, _, err := b.source(t.Context()); !errors.Is(err, snapshots.ErrNoVote) {
		t.Errorf("without a key: %v", err)
	}
	_, public, err := bundle.NewKey()
	must(err)
	_, err = backupfile.ChangeRecipients(s, []string{public}, nil)
	must(err)
	if src, size, err := b.source(t.Context()); err != nil || src.Host != "h1" || size == 0 {
		t.Errorf("with the only key: %+v of %d bytes, %v", src, size, err)
	}
	full := errors.New("no room")
	if _, err := b.save(t.Context(), snapshots.Archive{}, retention.Extra, func(int64) error { return full }); !errors.Is(err, full) {
		t.Errorf("on a full disk: %v", err)
	}

	metrics := httptest.NewServer(http.NotFoundHandler())
	defer metrics.Close()
	c := agent.DefaultConfig()
	c.Metrics, c.Dir, c.MemberMetrics, c.TailscaleSocket = "127.0.0.1:0", dir+"/probes", metrics.URL+"/metrics", dir+"/none"
	voter, err := agent.New(agent.Options{Config: c, Host: "h1", Key: keys["h1"], Roster: s.HostList(), Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), Backups: hasKey{}})
	must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = voter.Run(t.Context()) })
	t.Cleanup(running.Wait)
	if _, _, err := b.source(t.Context()); !errors.Is(err, snapshots.ErrNoVote) {
		t.Errorf("beside a voter with a key: %v", err)
	}
	for self, want := range map[string]int{"h1": 0, "h2": 1} {
		if b.s.Host = self; len(b.askEarlierVoters(t.Context())) != want {
			t.Errorf("want %d voters before %s", want, self)
		}
	}
}

func TestRotationsChangeTheDigestOfSecrets(t *testing.T) {
	m, dir := membertest.New(t, membertest.Options{Size: 1}).Members[0], t.TempDir()
	s := settings.Default()
	s.Flavour, s.Dir, s.Data, s.Agent.Unit = "k3s", dir, dir, "none"
	s.K3s.DataDir, s.K3s.ConfigDir, s.Etcd.Endpoints = dir, dir+"/config.yaml.d", []string{m.Config.AdvertiseClient}
	client, err := s.Etcd.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	b := backupHost{s: s, roster: func() *identity.Roster { return &identity.Roster{} }}
	digest := func(token, record, hostsToken string) string {
		_, err1 := client.Delete(t.Context(), bootstrap.Key("first"))
		_, err2 := client.Put(t.Context(), bootstrap.Key(token), string(bootstraptest.Seal(t, token, record)))
		if err := errors.Join(err1, err2, os.WriteFile(dir+"/config.yaml", []byte("token: "+hostsToken), 0o600)); err != nil {
			t.Fatal(err)
		}
		return b.digestSecrets(t.Context())
	}
	first, again := digest("first", "old CA", "first"), b.digestSecrets(t.Context())
	newCA, lacking, newToken := digest("first", "new CA", "first"), digest("second", "new CA", "first"), digest("second", "new CA", "second")
	if again != first || lacking != "" || len(map[string]bool{"": true, first: true, newCA: true, newToken: true}) != 4 {
		t.Errorf("first %q, again %q, a new CA %q, without the new token %q, with it %q", first, again, newCA, lacking, newToken)
	}
}
