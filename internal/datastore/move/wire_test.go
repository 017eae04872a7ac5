package move

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"suffrage/internal/base/identity"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serveBoard starts a coordinator with the files in dir. It returns a client for each of names, and one
// for a stranger.
func serveBoard(t *testing.T, board *Board, dir string) map[string]*Client {
	keys := map[string]*identity.Key{}
	var hosts []identity.RosterHost
	for i, name := range []string{"h1", "h2", "h3", "stranger"} {
		key, err := identity.GenerateKey()
		must(t, err)
		keys[name] = key
		hosts = append(hosts, identity.RosterHost{Name: name, Address: netip.MustParseAddr(fmt.Sprint("127.0.0.", i+1)), Port: 7400, Fingerprint: key.Fingerprint()})
	}
	roster, err := identity.NewRoster(hosts[:len(names)])
	must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var server sync.WaitGroup
	server.Go(func() { _ = Server{board, keys["h1"], roster, func(*Plan) string { return dir }}.Serve(ctx, l) })
	t.Cleanup(func() { stop(); server.Wait() })
	clients := map[string]*Client{}
	for name, key := range keys {
		clients[name] = NewClient(key, hosts[0], l.Addr().String())
		t.Cleanup(clients[name].Close)
	}
	return clients
}

// The files have all of Kubernetes's secrets. h1 is an old and a new voter, h2 only a server, and h3 neither.
func TestAccessToFiles(t *testing.T) {
	p := &Plan{ID: "0123abcd", Hosts: names, Voters: []string{"h1"}, Servers: []string{"h2"}, Peers: map[string]string{"h1": "https://h1"}}
	dir, local := t.TempDir(), filepath.Join(t.TempDir(), "local")
	must(t, os.WriteFile(filepath.Join(dir, NewFile), []byte("secrets"), 0o600))
	must(t, os.WriteFile(local, nil, 0o600))
	board := NewBoard(Record{Plan: p}, func(Record) error { return nil })
	clients := serveBoard(t, board, dir)
	allowed := func(host string, p *Plan) (verbs []string) {
		c := clients[host]
		if _, err := c.Post(t.Context(), Report{}); err == nil {
			verbs = append(verbs, "report")
		}
		if c.Download(t.Context(), p, local) == nil {
			verbs = append(verbs, "download")
		}
		for _, name := range []string{EtcdFile, SQLiteFile, NewFile, "before.json", "..%2fstate.json"} {
			if c.Upload(t.Context(), p, name, local) == nil {
				verbs = append(verbs, name)
			}
		}
		return verbs
	}
	for host, want := range map[string]string{"h1": "[report download etcd.db]", "h2": "[report sqlite.pb]", "h3": "[report]", "stranger": "[]"} {
		if got := fmt.Sprint(allowed(host, p)); got != want {
			t.Errorf("%s may %s, want %s", host, got, want)
		}
	}
	if got := fmt.Sprint(allowed("h1", &Plan{ID: "ffffffff"})); got != "[report]" {
		t.Errorf("in another move h1 may %s", got)
	}
	_, err := board.Post("h3", Report{ID: p.ID, WantsUndo: true})
	must(t, err)
	if got := fmt.Sprint(allowed("h1", p)); got != "[report]" {
		t.Errorf("after the decision h1 may %s", got)
	}
}
