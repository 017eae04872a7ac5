package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/service/agent"
	"suffrage/snapshots"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func nameOf(host string, revision int64) string {
	return snapshots.Name{Time: time.Unix(1e9, 0), Host: host, Revision: revision}.Bundle()
}

func put(t *testing.T, d snapshots.Destination, name, data string) error {
	_, err := d.Put(t.Context(), snapshots.Parcel{Name: name, Size: int64(len(data))}, strings.NewReader(data))
	return err
}

// breaking fails in the middle of a file.
type breaking struct{ at int64 }

func (b breaking) ReadAt(p []byte, at int64) (int, error) {
	if at >= b.at {
		return 0, errBroken
	}
	return len(p), nil
}

// conforms is what every Destination does for h1.
func conforms(t *testing.T, d snapshots.Destination) {
	keepsDoubts(t, d)
	old, next := nameOf("h1", 1), nameOf("h1", 2)
	must(t, put(t, d, old, "old"))
	for _, name := range []string{next, old} {
		if _, err := d.Put(t.Context(), snapshots.Parcel{Name: name, Size: 18 << 20}, breaking{17 << 20}); err == nil { // in S3's second part
			t.Error("a broken upload succeeded")
		}
	}
	if _, _, err := d.Get(t.Context(), next); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a broken upload is there: %v", err)
	}
	body, size, err := d.Get(t.Context(), old)
	must(t, err)
	data, err := io.ReadAll(body)
	must(t, err, body.Close())
	files, err := d.List(t.Context())
	if string(data) != "old" || size != 3 || err != nil || len(files) != 1 || files[0].Path != old || files[0].Size != 3 || files[0].Host != "h1" {
		t.Errorf("read %q, listed %+v, %v", data, files, err)
	}
	must(t, d.Remove(t.Context(), snapshots.Parcel{Name: old}), d.Remove(t.Context(), snapshots.Parcel{Name: old}))
	if files, err := d.List(t.Context()); len(files) > 0 || err != nil {
		t.Errorf("still there: %+v, %v", files, err)
	}
}

// keepsDoubts checks that an empty Destination lists a copy with its doubt, and forgets the doubt with the copy.
func keepsDoubts(t *testing.T, d snapshots.Destination) {
	for _, doubt := range []snapshots.Doubt{snapshots.NoToken, "of-a-later-version", ""} {
		p := snapshots.Parcel{Name: nameOf("h1", 3), Size: 1, Doubt: doubt}
		_, putErr := d.Put(t.Context(), p, strings.NewReader("x"))
		files, err := d.List(t.Context())
		must(t, putErr, err, d.Remove(t.Context(), p))
		if len(files) != 1 || files[0].Path != p.Name || files[0].Doubt != doubt {
			t.Errorf("a copy with the doubt %q is listed as %+v", doubt, files)
		}
	}
}

// streams encrypts, sends and reads back a snapshot that is much larger than the memory that this may use.
func streams(t *testing.T, p Place) {
	const size, most = 96 << 20, 12 << 20
	_, public, err := bundle.NewKey()
	must(t, err)
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{p}, nil }
	l.Seal = func(_ context.Context, _ snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
		return "", bundle.Write(w, bundle.Recipients{public}, bundle.Content{}, rand.Reader, size)
	}
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		runtime.GC()
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	before, peak := min(live(), live()), int64(0) // pools empty in two collections
	var done atomic.Bool
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
			peak = max(peak, live()-before)
		}
	})
	f, err := l.Now(t.Context())
	done.Store(true)
	watching.Wait()
	t.Logf("%d MiB needed %.1f MiB of heap", size>>20, float64(peak)/(1<<20))
	if err != nil || f.Failed != "" || f.Proven == 0 || peak > most {
		t.Errorf("%+v, %v, with %d bytes of heap", f, err, peak)
	}
}

// startHost runs h2's agent, and returns its Store as h1, h2, h3 and h4 see it.
func startHost(t *testing.T) (*Store, map[string]Peer) {
	return startHostWith(t, func(s Server) agent.Backups { return s })
}

// startHostWith puts something between the agent and its Server.
func startHostWith(t *testing.T, wrap func(Server) agent.Backups) (*Store, map[string]Peer) {
	dir, keys, entries := t.TempDir(), map[string]*identity.Key{}, "hosts:\n"
	for i := range 4 {
		key, err := identity.GenerateKey()
		must(t, err)
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.79.%d:0", i+1))
		must(t, err)
		name, at := fmt.Sprint("h", i+1), l.Addr().(*net.TCPAddr).AddrPort()
		must(t, l.Close())
		keys[name] = key
		entries += identity.RosterHost{Name: name, Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}.Entry()
	}
	from := identity.Source{Roster: filepath.Join(dir, "roster.yaml")}
	must(t, os.WriteFile(from.Roster, []byte(entries), 0o644))
	roster, err := from.Load()
	must(t, err)
	member := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(member.Close)
	c, store := agent.DefaultConfig(), NewStore(newTestDisk(dir+"/snapshots", 1<<30))
	c.Metrics, c.Dir, c.MemberMetrics, c.TailscaleSocket = "127.0.0.1:0", dir+"/probes", member.URL+"/metrics", dir+"/none"
	a, err := agent.New(agent.Options{Config: c, Host: "h2", Key: keys["h2"], Roster: from, Log: slog.New(slog.DiscardHandler),
		Registry: prometheus.NewRegistry(), Backups: wrap(Server{Host: "h2", Store: store})})
	must(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = a.Run(t.Context()) })
	t.Cleanup(running.Wait)
	peers := map[string]Peer{}
	for name, key := range keys {
		peers[name] = Peer{agent.NewClient(key, func() *identity.Roster { return roster }), "h2"}
		t.Cleanup(peers[name].Agents.Close)
	}
	return store, peers
}

func TestPeer(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	_, as := startHost(t)
	conforms(t, as["h1"])
	_, as = startHost(t) // the end of a broken upload may still be on its way
	streams(t, Place{"h2", as["h1"]})
}

func TestPeerLimits(t *testing.T) {
	store, as := startHost(t)
	store.mu.Lock()
	store.disk = newTestDisk(store.disk.dir, 400)
	store.mu.Unlock()
	first, hundred := nameOf("h1", 1), strings.Repeat("x", 100)
	must(t, put(t, as["h1"], first, hundred))
	tooMuchOfOne := put(t, as["h1"], nameOf("h1", 2), "x")
	must(t, put(t, as["h3"], nameOf("h3", 1), hundred))
	_, notItself := as["h1"].BackUpNow(t.Context())
	_, _, noBundle := as["h1"].Get(t.Context(), "roster.yaml")
	for i, c := range []struct {
		err  error
		want string
	}{
		{tooMuchOfOne, "no room for more copies"},
		{put(t, as["h4"], nameOf("h4", 1), "x"), "no room for more copies"},
		{put(t, as["h4"], nameOf("h4", 1), ""), "needs a size"},
		{put(t, as["h3"], first, "x"), "h3 may change only its own copies"},
		{as["h3"].Remove(t.Context(), snapshots.Parcel{Name: first}), "h3 may change only its own copies"},
		{put(t, as["h1"], "sub/"+first, "x"), "no name of a bundle"},
		{noBundle, "no name of a bundle"},
		{notItself, "only a host itself"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("case %d: got %v, want %q", i, c.err, c.want)
		}
	}
	if files, err := as["h4"].List(t.Context()); err != nil || len(files) != 2 || files[0].Size != 100 {
		t.Errorf("the copies are %+v, %v", files, err)
	}
}
