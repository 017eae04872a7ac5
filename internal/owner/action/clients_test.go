package action

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
)

func TestLifeOfAClient(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, s := t.Context(), settings.Default()
	s.Host, s.Dir, s.Etcd.Endpoints = "h1", t.TempDir(), membertest.New(t, membertest.Options{Size: 1, Quota: 4 << 20}).Endpoints()
	s.Etcd.Timeout = fitness.Duration(20 * time.Second)
	replaceCA := func() {
		dir := t.TempDir()
		must(identity.NewAuthority(dir))
		must(nil, os.Rename(filepath.Join(dir, "ca.crt"), filepath.Join(s.Dir, "ca.crt")))
	}
	replaceCA()
	f, err := fleet.New(s, nil, nil, nil)
	must(nil, err)
	defer f.Close()
	hostKey, err := identity.GenerateKey()
	must(nil, err)
	announce := func(host string) (certificate string) {
		pair, err := hostKey.ClientPortCertificate(identity.RosterHost{Name: host, Address: netip.MustParseAddr("10.0.0.1")})
		must(nil, err)
		certificate = string(identity.EncodeCertificates(pair.Leaf))
		must(nil, etcd.AnnounceEndpoint(ctx, clientv3.RetryKVClient(f.KV), etcd.ClientEndpoint{Host: host, URL: "https://10.0.0.1:2479", Certificate: certificate}, 0))
		return certificate
	}
	h1 := announce("h1")
	listed := func() string {
		list, err := ListClients(ctx, f)
		must(nil, err)
		var out strings.Builder
		list.Print(&out)
		return out.String()
	}
	app := NewClient{Name: "app", Prefix: "/app/", Dir: filepath.Join(t.TempDir(), "new"), Validity: time.Hour}
	first, err := AddClient(ctx, f, Actor{}, app)
	must(nil, err)

	foreign := t.TempDir()
	must(identity.NewAuthority(foreign))
	for want, n := range map[string]NewClient{
		"small letters":              {"../a", "/a/", t.TempDir(), time.Hour},
		"keys of Suffrage":           {"b", "/", t.TempDir(), time.Hour},
		"is not the fleet's":         {"b", "/b/", foreign, time.Hour},
		"validity":                   {"b", "/b/", t.TempDir(), 0},
		"this host's own files":      {"b", "/b/", s.Dir, time.Hour},
		"is not the key of a client": {"b", "/b/", app.Dir, time.Hour},
		"suffrage client remove app": {"app", "/app/", t.TempDir(), time.Hour},
	} {
		if _, err := AddClient(ctx, f, Actor{}, n); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", n, err, want)
		}
	}

	h2 := announce("h2")
	if got := listed(); first.Ed25519 || !strings.Contains(got, "its ca.crt lacks an endpoint") {
		t.Errorf("with a new endpoint: %+v\n%s", first, got)
	}
	replaceCA()
	if got := listed(); !strings.Contains(got, "its ca.crt is old") {
		t.Errorf("after the CA was replaced:\n%s", got)
	}
	renewed, err := AddClient(ctx, f, Actor{}, app)
	if got := listed(); err != nil || renewed.Client.Fingerprint != first.Client.Fingerprint || strings.Contains(got, "its ca.crt") {
		t.Errorf("renewed: %+v, %v\n%s", renewed, err, got)
	}
	if trusted, err := os.ReadFile(renewed.CAFile); !strings.HasSuffix(string(trusted), h1+h2) {
		t.Errorf("ca.crt lacks the endpoints: %s, %v", trusted, err)
	}

	must(RemoveClient(ctx, f, Actor{}, "app"))
	if _, err := AddClient(ctx, f, Actor{}, app); err == nil {
		t.Error("a removed key got its access back")
	}
	if _, err := RemoveClient(ctx, f, Actor{}, "app"); err == nil || !strings.Contains(err.Error(), "there is no client") {
		t.Errorf("removed twice: %v", err)
	}
	if history, err := etcd.LogEntries(ctx, f.KV, 10); err != nil || len(history) != 3 || history[0].What != "client remove app" {
		t.Errorf("history: %+v, %v", history, err)
	}

	// A client of an older version keeps its key.
	older := NewClient{"older", "/older/", t.TempDir(), time.Hour}
	must(nil, hostKey.Save(filepath.Join(older.Dir, "client.key")))
	must(nil, etcd.SaveClient(ctx, f.KV, etcd.Client{Name: older.Name, Fingerprint: hostKey.Fingerprint().String()}, etcd.LogEntry{}))
	if r, err := AddClient(ctx, f, Actor{}, older); err != nil || !r.Ed25519 || r.Client.Fingerprint != hostKey.Fingerprint().String() {
		t.Errorf("an Ed25519 key: %+v, %v", r, err)
	}

	// A client that has filled the database can be removed.
	must(AddClient(ctx, f, Actor{}, NewClient{"greedy", "/greedy/", t.TempDir(), time.Hour}))
	membertest.Fill(t, f.KV)
	if must(RemoveClient(ctx, f, Actor{}, "greedy")); strings.Contains(listed(), "greedy") {
		t.Error("it is still listed")
	}
}
