package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/show/view/dbview"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// History fills the database while the owner is away. status warns, and later names the repair. Two owners type it at
// once. Afterwards all keys are there and a controller leads again. The virtual IP stays on its host.
func TestFullDatabase(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := start(t, lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1", "h2"}, Period: 100 * time.Millisecond, Quota: 48 << 20,
		Address: map[string]any{"ip": []string{shared.String() + "/24"}, "serves": []int{6443}}})
	var hangs atomic.Value
	for _, n := range f.Nodes {
		f.serve(n.Name, &hangs)
		f.do(n.Enable("address"))
	}
	f.up()
	f.eventually("h1", "mode", "active", "--defrag=false", "--yes") // or an agent would repair it
	f.wait("a host has the address", func() bool { return f.serving() != "" })
	says := func(host, want string, args ...string) bool {
		out, err := f.Node(host).Suffrage(t.Context(), args...)
		t.Logf("%s: suffrage %s\n%s", host, strings.Join(args, " "), out)
		return err == nil && strings.Contains(strings.Join(strings.Fields(out), " "), want)
	}
	const secret = "a value that is never shown"
	write := func(n int) error {
		_, err := f.Client.Put(t.Context(), fmt.Sprint("/app/state/", n%4), strings.Repeat(secret, 10_000))
		return err
	}
	sizes := func() (d dbview.Database) {
		out, err := f.Node("h1").Suffrage(t.Context(), "db", "status", "-o", "json")
		f.do(errors.Join(err, json.Unmarshal([]byte(out), &d)))
		if strings.Contains(out, secret) {
			f.fail("db status shows a value")
		}
		return d
	}
	n := 0
	for ; n%5 != 0 || sizes().Members[0].Size < 41<<20; n++ {
		f.do(write(n))
	}
	f.wait("status warns", func() bool { return says("h2", "see what fills it: sudo suffrage db status", "status") })
	f.wait("db status names the remedy", func() bool { return says("h2", "suffrage db repair", "db", "status") })

	holder := f.serving()
	for ; !errors.Is(write(n), rpctypes.ErrNoSpace); n++ {
		if n > 10_000 {
			f.do(errors.New("the database never fills"))
		}
	}
	f.fault("the database is full", nil)
	keys := f.all("/app/")
	f.wait("status names the repair", func() bool { return says("h3", "→ make room and clear the alarm: sudo suffrage db repair", "status") })
	time.Sleep(10 * time.Second) // longer than the address may stay without a renewal
	f.wait("the address is still on "+holder, func() bool { return f.serving() == holder })
	if d := sizes(); d.Prefixes[0].Prefix != "/app/state/" || d.Prefixes[0].Keys != 4 || d.Overhead < 40<<20 {
		f.fail("db status: %+v", d)
	}

	var owners sync.WaitGroup
	for _, host := range []string{"h1", "h3"} {
		owners.Go(func() {
			if !says(host, "", "db", "repair", "--yes") {
				f.fail("the repair on %s failed", host)
			}
		})
	}
	owners.Wait()
	f.ended("the database is repaired", nil)
	if fmt.Sprint(f.all("/app/")) != fmt.Sprint(keys) {
		f.fail("the keys have changed")
	}
	f.do(write(0))
	for _, m := range sizes().Members {
		if m.Size > 8<<20 {
			f.fail("%s still has %d bytes", m.Name, m.Size)
		}
	}
	f.up()
	f.wait("a host has the address", func() bool { return f.serving() != "" })
	if !says("h2", "db repair", "history") || !says("h2", "nothing to repair", "db", "repair") {
		f.fail("the repair is not in the history, or is due again")
	}
	f.same()
}
