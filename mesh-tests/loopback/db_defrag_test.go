package loopback

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/demo"
	"suffrage/internal/show/view"
	"suffrage/membership/rollout"
	"suffrage/mesh-tests/defrag"
)

// TestFleetDefragmentsItself has a new fleet with a fragmented database. Dry-run reports it, and mode active
// defragments it.
func TestFleetDefragmentsItself(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f, _ := startDefragFleet(t, 256<<20)
	defrag.Fragment(t, f.client, 5, 105)
	f.owner.until("dry-run reports it", "h1", func(s view.Status) bool {
		return strings.Contains(fmt.Sprint(s.Decision.Warnings), "mode active would defragment")
	})
	if r := run1[*rollout.Rollout](f.owner, "h1", "rollout", "status"); r != nil {
		t.Fatalf("in dry-run: %+v", r)
	}
	run1[view.Mode](f.owner, "h1", "mode", "active", "--yes")
	f.owner.wait("the rollout begins", func() bool {
		said, _ := f.owner.run("h1", "rollout", "status")
		return strings.Contains(said, "db defrag")
	})
	f.owner.wait("one member is back", func() bool {
		said, code := f.owner.run("h1", "rollout", "status")
		if strings.Contains(said, "db defrag stopped") {
			t.Fatal(said)
		}
		return code == exitOK && strings.Contains(said, "soaking")
	})
	r := run1[rollout.Rollout](f.owner, "h1", "rollout", "status")
	shrunk := func(h rollout.Host) bool { return h.SizeAfter > 0 && h.SizeAfter < h.SizeBefore/4 }
	if !r.Automatic || r.Snapshot == "" || len(r.Hosts) != 3 || !slices.ContainsFunc(r.Hosts, shrunk) {
		t.Errorf("%+v", r)
	}
	if m := run1[view.Mode](f.owner, "h1", "mode", "active", "--defrag=false", "--yes"); *m.Defrag {
		t.Error("--defrag=false left it on")
	}
}

// TestDefragCost measures what the endpoints' clients see of a defragmentation, beside etcdctl's.
func TestDefragCost(t *testing.T) {
	megabytes := defrag.Megabytes(t)
	f, clients := startDefragFleet(t, 8<<30)
	defrag.Fragment(t, f.client, megabytes, megabytes/10)
	quiet := defrag.Watch(t, clients, func() { time.Sleep(20 * time.Second) })
	for { // a voter that was silent under the load must be compared, which takes two compactions
		said, code := f.owner.run("h1", "db", "defrag")
		if t.Log(said); code != exitFailed {
			break
		}
		defrag.Compact(t, f.client)
		time.Sleep(10 * time.Second)
	}
	ours := defrag.Watch(t, clients, func() {
		said, code := f.owner.run("h1", "db", "defrag", "--soak", "5s", "--yes")
		if t.Log(said); code != exitOK {
			t.FailNow()
		}
	})
	etcd := f.owner.settings("h1").Etcd
	theirs := defrag.Watch(t, clients, func() { defrag.Etcdctl(t, etcd.Endpoints[0], etcd.CA, etcd.Cert, etcd.Key) })
	load, _ := os.ReadFile("/proc/loadavg")
	t.Logf("%d MB in use, load %s| | took | longest gap | failed |\n| nothing | %s |\n| suffrage db defrag | %s |\n| etcdctl defrag --cluster | %s |", megabytes, load, quiet, ours, theirs)
	if len(ours.Errors) > 0 {
		t.Errorf("writes failed: %v", ours.Errors)
	}
}

// startDefragFleet starts three voters in dry-run, and returns a client of each host's endpoint.
func startDefragFleet(t *testing.T, quota int64) (f *costFleet, clients []func(context.Context) error) {
	const port = 2378
	f = startCostFleet(t, Program(t), time.Second, func(o *demo.Options) {
		o.Hosts, o.Active, o.Period, o.Slow = 3, false, 200*time.Millisecond, map[string]time.Duration{"h3": 0}
		o.Configure = func(fleet *demo.Fleet, h demo.Host) (any, error) {
			s, err := demo.HostSettings(fleet, h, *o)
			s.Member.Quota, s.Endpoint.Listen = quota, fmt.Sprintf("%s:%d", h.Mesh, port)
			s.Snapshots.At = []string{time.Now().Add(12 * time.Hour).Format("15:04")}
			return s, err
		}
	})
	f.owner.until("the fleet is ready", "h1", func(s view.Status) bool { return s.Controller != nil && s.Decision.FitVoters == 3 })
	for _, host := range []string{"h1", "h2", "h3"} {
		etcd := f.owner.settings(host).Etcd
		etcd.Endpoints = []string{f.url(host, port)}
		client, err := etcd.Client()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		clients = append(clients, func(ctx context.Context) error {
			_, err := client.Put(ctx, "/client/"+host, "x")
			return err
		})
	}
	return f, clients
}
