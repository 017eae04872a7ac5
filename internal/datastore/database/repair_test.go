package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

type testCluster struct {
	*membertest.Cluster
	t      *testing.T
	config etcd.Config
	client *clientv3.Client
}

func newTestCluster(t *testing.T) *testCluster {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := &testCluster{Cluster: membertest.New(t, membertest.Options{Quota: 8 << 20, Set: membertest.SlowElections}), t: t, config: etcd.DefaultConfig()}
	c.config.Endpoints, c.config.Timeout = c.Endpoints(), fitness.Duration(10*time.Second)
	var err error
	c.client, err = c.config.Client()
	c.must(err)
	t.Cleanup(func() { c.client.Close() })
	return c
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// open waits until so many members answer.
func (c *testCluster) open(answering int) (db *Cluster) {
	c.t.Helper()
	polltest.Every(c.t, 100*time.Millisecond, membertest.Patience, "the members answer", func() (err error) {
		var v membership.View
		ob := etcd.NewObserver(c.config, etcd.Options{HostOf: c.HostOf, ReadOnly: true}).Observe(c.t.Context())
		ob.Fill(&v)
		if db, err = Open(c.config, ob, v, membertest.Patience, nil); err != nil {
			return err
		}
		c.t.Cleanup(db.Close)
		if len(db.respondingVoters()) != answering || v.Error != "" || v.Leader() == "" {
			return fmt.Errorf("%+v", v)
		}
		return nil
	})
	return db
}

// fill writes keys until the alarm is raised.
func (c *testCluster) fill(key func(n int) string) {
	c.t.Helper()
	for n := 0; ; n++ {
		if _, err := c.client.Put(c.t.Context(), key(n), strings.Repeat("x", 200<<10)); errors.Is(err, rpctypes.ErrNoSpace) {
			break
		}
	}
	polltest.Every(c.t, 50*time.Millisecond, membertest.Patience, "the alarm is raised", func() error {
		if !c.alarmed() {
			return errors.New("it is not")
		}
		return nil
	})
}

// fillEveryMember writes history until no member has room. Their files differ in size, and the first full one raises the
// alarm. A resumed repair defragments nothing once all have room.
func (c *testCluster) fillEveryMember() {
	c.t.Helper()
	db := c.open(3)
	polltest.Every(c.t, 100*time.Millisecond, membertest.Patience, "every member is full", func() error {
		c.fill(history)
		full, err := db.findFullMembers(c.t.Context())
		if err != nil || len(full) == len(db.members) {
			return err
		}
		_, err = c.client.AlarmDisarm(c.t.Context(), &clientv3.AlarmMember{})
		c.must(err)
		for _, m := range db.members {
			if slices.Contains(full, m.ID) {
				continue
			}
			_, err := m.Put(c.t.Context(), history(0), strings.Repeat("x", 200<<10))
			c.must(ignoreError(err, rpctypes.ErrNoSpace))
		}
		return fmt.Errorf("only %v are", full)
	})
}

func (c *testCluster) alarmed() bool {
	list, err := c.client.AlarmList(c.t.Context())
	c.must(err)
	return len(list.Alarms) > 0
}

// keys lists every key with its last revision.
func (c *testCluster) keys() (out []string) {
	all, err := c.client.Get(c.t.Context(), "", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	c.must(err)
	for _, kv := range all.Kvs {
		out = append(out, fmt.Sprintf("%s@%d", kv.Key, kv.ModRevision))
	}
	return out
}

func repairNow(ctx context.Context, db *Cluster, dir string) (Repaired, error) {
	p, err := db.Plan(ctx)
	if err != nil {
		return Repaired{}, err
	}
	return db.Repair(ctx, Repair{Plan: p, By: "test", SnapshotDir: dir})
}

func history(n int) string { return fmt.Sprint("/history/k/", n%3) }

func TestRepair(t *testing.T) {
	c := newTestCluster(t)
	if _, err := c.open(3).Plan(t.Context()); !errors.Is(err, ErrNotFull) {
		t.Fatalf("an empty database: %v", err)
	}

	// Each run is interrupted at the first step that no run has reached yet.
	c.fillEveryMember()
	keys, leader := c.keys(), c.open(3).View.Leader()
	var defragmented []string
	for reached := map[string]bool{}; c.alarmed(); {
		db := c.open(3)
		ctx, interrupt := context.WithCancel(t.Context())
		db.Progress = func(line string) {
			if step := strings.Join(strings.Fields(line)[:2], " "); !reached[step] {
				reached[step] = true
				interrupt()
			} else if name, is := strings.CutPrefix(step, "Defragmenting "); is {
				defragmented = append(defragmented, name)
			}
		}
		done, err := repairNow(ctx, db, t.TempDir())
		if (err != nil) != (ctx.Err() != nil) || done.Writable != (err == nil) || done.Writable == c.alarmed() || done.Writable && len(reached) < 6 {
			t.Fatalf("after %v: %+v: %v", reached, done, err)
		}
		interrupt()
	}
	if now := c.open(3).View; len(defragmented) != 3 || now.Leader() == leader && !slices.ContainsFunc(now.Members, func(m membership.Member) bool { return m.ID == leader && m.Name == defragmented[2] }) {
		t.Errorf("defragmented %v, but not each once and the leader last", defragmented)
	}
	if !slices.Equal(keys, c.keys()) {
		t.Errorf("the keys were %v, and are %v", keys, c.keys())
	}

	// Of two repairs, one does the work. Both plan before either begins.
	c.fill(history)
	var mu sync.Mutex
	var lines []string
	var both sync.WaitGroup
	planned := make(chan struct{})
	for _, db := range []*Cluster{c.open(3), c.open(3)} {
		p, err := db.Plan(t.Context())
		c.must(err)
		if _, err := c.client.Get(t.Context(), "k", clientv3.WithRev(p.DropFrom-1)); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("the revision before %d: %v", p.DropFrom, err)
		}
		db.Progress = func(line string) { mu.Lock(); defer mu.Unlock(); lines = append(lines, line) }
		both.Go(func() {
			<-planned
			if done, err := db.Repair(t.Context(), Repair{Plan: p}); err != nil || !done.Writable {
				t.Errorf("%+v: %v", done, err)
			}
		})
	}
	close(planned)
	both.Wait()
	if all := strings.Join(lines, "\n"); strings.Count(all, "Compacting") != 1 || strings.Count(all, "Defragmenting") != 3 {
		t.Errorf("two repairs did:\n%s", all)
	}
	if roles, err := c.client.RoleList(t.Context()); err != nil || len(roles.Roles) > 0 {
		t.Errorf("roles are left: %v, %v", roles, err)
	}

	// The keys themselves fill it, and a voter is away.
	c.Members[2].Signal(syscall.SIGKILL)
	db, done := c.open(2), Repaired{Writable: true}
	var err error
	for round := 0; done.Writable && round < 20; round++ { // the first repairs still find free pages
		c.fill(func(n int) string { return fmt.Sprintf("/live/data/%d-%d", round, n) })
		keys, db = c.keys(), c.open(2)
		done, err = repairNow(t.Context(), db, "")
	}
	if err != nil || done.Writable || !c.alarmed() || !slices.Equal(done.Plan.Absent, []string{"h3"}) || !slices.Equal(keys, c.keys()) {
		t.Fatalf("%+v: %v", done, err)
	}
	prefixes, err := db.Prefixes(t.Context(), 1)
	c.must(err)
	if n := int64(len(keys) - 3); len(prefixes) != 2 || prefixes[0].Prefix != "/live/data/" || prefixes[0].Keys != n || prefixes[0].Bytes/n>>10 != 200 || prefixes[1].Keys != 3 {
		t.Errorf("%d keys have the prefixes %+v", len(keys), prefixes)
	}
	_, err = c.client.Delete(t.Context(), "/live/", clientv3.WithPrefix())
	c.must(err)
	if done, err = repairNow(t.Context(), c.open(2), ""); err != nil || !done.Writable || c.alarmed() {
		t.Fatalf("after a deletion: %+v: %v", done, err)
	}
}

func TestRepairStopsForMaintenance(t *testing.T) {
	c := newTestCluster(t)
	c.fill(history)
	db := c.open(3)
	db.Inputs = func(context.Context) (membership.Inputs, error) {
		return membership.Inputs{Downtime: &membership.Downtime{Host: "h2", By: "anna", Since: time.Now(), Until: time.Now().Add(time.Hour)}}, nil
	}
	db.Progress = func(line string) {
		if strings.HasPrefix(line, "Defragmenting") && !strings.HasPrefix(line, "Defragmenting h2") {
			t.Errorf("while h2 is in maintenance: %s", line)
		}
	}
	p, err := db.Plan(t.Context())
	c.must(err)
	if _, err := db.Repair(t.Context(), Repair{Plan: p}); !errors.Is(err, ErrUnsafe) || !strings.Contains(err.Error(), "(h2)") || !c.alarmed() {
		t.Fatalf("got %v, want a refusal that names h2", err)
	}
	db.Progress = nil
	if done, err := db.Repair(t.Context(), Repair{Plan: p, Force: true}); err != nil || !done.Writable {
		t.Fatalf("with force: %+v: %v", done, err)
	}
}

func TestObstacle(t *testing.T) {
	disk := func(free int64) membership.Host {
		return membership.Host{Reachable: true, Facts: fitness.Facts{Disk: "sda", DiskFree: free}}
	}
	for want, c := range map[string]struct {
		m membership.Member
		h membership.Host
	}{
		"":               {membership.Member{Version: "3.6.5", DBInUse: 1 << 30}, disk(2 << 30)},
		"the copy needs": {membership.Member{Version: "3.6.5", DBInUse: 1 << 30}, disk(1200 << 20)},
		"#20271":         {m: membership.Member{Version: "3.5.21"}},
		"learner":        {m: membership.Member{Version: "3.7.3", Learner: true}},
	} {
		if got := findDefragObstacle(c.m, c.h); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
