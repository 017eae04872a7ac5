package fleet

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
)

var readsStarted = regexp.MustCompile(`(?m)^grpc_server_started_total\{grpc_method="(?:Range|Txn)".* (\d+)$`)

// countReads returns how many reads and transactions a member has got.
func countReads(t *testing.T, m *membertest.Member) (sum int) {
	t.Helper()
	resp, err := http.Get(m.Config.Metrics + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range readsStarted.FindAllSubmatch(page, -1) {
		n, _ := strconv.Atoi(string(match[1]))
		sum += n
	}
	return sum
}

// On a slow link each read takes up to five round trips. If this fails, add the new key to those
// that etcd.Preload reads.
func TestStatusReadsEtcdFourTimes(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	s := settings.Default()
	s.Flavour, s.Dir, s.Data = "external", t.TempDir(), t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = c.Endpoints(), fitness.Duration(time.Minute) // no read is repeated
	f, err := New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := etcd.NoteBundleSaved(t.Context(), f.KV, etcd.Bundle{At: time.Now(), Host: "h1", Keys: "abc"}); err != nil {
		t.Fatal(err)
	}

	before := countReads(t, c.Members[0])
	ctx, cancel := f.Preload(t.Context())
	defer cancel()
	l, err := f.State(ctx)
	if err != nil || l.Inputs.View.Error != "" || !l.LacksController() {
		t.Fatalf("%v; view: %s; controller: %s", err, l.Inputs.View.Error, l.ControllerNote)
	}
	if b, err := etcd.LoadBundle(ctx, f.KV); err != nil || b.Host != "h1" {
		t.Errorf("the bundle is %+v: %v", b, err)
	}
	const want = 4 // side by side: the proof of the quorum, the Lease, the history, and all other keys
	if got := countReads(t, c.Members[0]) - before; got != want {
		t.Errorf("%d reads, want %d", got, want)
	}
}
