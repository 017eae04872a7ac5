package database

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
)

// attempt is one run of an agent that has just started. etcd is real, and the agents' reports are made up.
type attempt struct {
	host string
	// spoil changes the inputs from the first step on whose line begins with after.
	after string
	spoil func(*membership.Inputs)
}

// try returns the first word of each step, and the error as text.
func (c *testCluster) try(db *Cluster, a attempt) (steps, failure string) {
	var lines []string
	db.Progress = func(line string) { lines = append(lines, strings.Fields(line)[0]) }
	db.Inputs = func(ctx context.Context) (membership.Inputs, error) {
		in := membership.Inputs{Now: time.Now(), View: db.View, Policy: membership.Policy{Mode: membership.Active, Defrag: true}}
		in.View.Members, in.View.Alarms = slices.Clone(db.View.Members), nil
		list, err := c.client.AlarmList(ctx)
		if err != nil {
			return in, err
		}
		for _, alarm := range list.Alarms {
			in.View.Alarms = append(in.View.Alarms, membership.Alarm{Kind: alarm.Alarm.String()})
		}
		for _, m := range db.View.Members {
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: m.Host, Reachable: true, Facts: fitness.Facts{Disk: "sda", DiskFree: 1 << 30}})
		}
		if a.spoil != nil && (a.after == "" || strings.Contains(strings.Join(lines, " "), a.after)) {
			a.spoil(&in)
		}
		return in, nil
	}
	_, err := db.RepairUnattended(c.t.Context(), Unattended{Host: a.host, SnapshotDir: c.t.TempDir()})
	lines = slices.DeleteFunc(lines, func(word string) bool { return word == "Waiting" || word == "Read" })
	return strings.Join(lines, " "), fmt.Sprint(err)
}

func (c *testCluster) expect(a attempt, wantSteps, wantError string) {
	c.t.Helper()
	steps, err := c.try(c.open(3), a)
	if steps != wantSteps || !strings.Contains(err, wantError) || c.alarmed() == (err == succeeds) {
		c.t.Fatalf("it did %q and ended with %q, alarm: %v; want %q and %q", steps, err, c.alarmed(), wantSteps, wantError)
	}
}

// dateAttempt moves the last attempt, of which there must be one.
func (c *testCluster) dateAttempt(at time.Duration) {
	c.t.Helper()
	list, err := c.client.RoleList(c.t.Context())
	if err != nil || len(list.Roles) != 1 || !strings.HasPrefix(list.Roles[0], attemptPrefix) {
		c.t.Fatalf("the roles are %v, %v", list, err)
	}
	_, err = c.client.RoleDelete(c.t.Context(), list.Roles[0])
	c.must(err)
	_, err = c.client.RoleAdd(c.t.Context(), attemptPrefix+time.Now().Add(at).UTC().Format(time.RFC3339))
	c.must(err)
}

func (c *testCluster) raise(kind pb.AlarmType) {
	_, err := pb.NewMaintenanceClient(c.client.ActiveConnection()).Alarm(c.t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: kind})
	c.must(err)
}

const (
	succeeds     = "<nil>"
	defragmented = "Saving Compacting Defragmenting Defragmenting Defragmenting"
	yesterday    = -25 * time.Hour
)

func TestUnattendedRepair(t *testing.T) {
	c := newTestCluster(t)
	c.fill(history)
	keys := c.keys()
	maintenance := func(in *membership.Inputs) {
		in.Downtime = &membership.Downtime{Host: "h2", Since: in.Now, Until: in.Now.Add(time.Hour)}
	}

	// A refusal does not use up the day's attempt. One that has begun does.
	c.expect(attempt{"h1", "", maintenance}, "", "down-on-purpose(h2)")
	c.expect(attempt{"h1", "Defragmenting", maintenance}, "Saving Compacting Defragmenting", "down-on-purpose(h2)")
	c.expect(attempt{host: "h2"}, "", "at most one a day")
	for _, at := range []time.Duration{-23 * time.Hour, 48 * time.Hour} {
		c.dateAttempt(at)
		c.expect(attempt{host: "h2"}, "", "at most one a day")
	}

	// The alarm stays if CORRUPT comes after the last defragmentation.
	c.dateAttempt(yesterday)
	corrupt := func(in *membership.Inputs) {
		in.View.Alarms = append(in.View.Alarms, membership.Alarm{Kind: "CORRUPT"})
	}
	c.expect(attempt{"h1", "Defragmenting Defragmenting", corrupt}, "Saving Compacting Defragmenting Defragmenting", "CORRUPT")
	c.dateAttempt(yesterday)
	c.expect(attempt{host: "h1"}, "Clearing", succeeds)
	if !slices.Equal(keys, c.keys()) {
		t.Errorf("the keys were %v, and are %v", keys, c.keys())
	}

	// All agents see the alarm at once, and one does the work.
	c.fill(history)
	c.dateAttempt(yesterday)
	var all sync.WaitGroup
	did := make([]string, 3)
	for i, db := range []*Cluster{c.open(3), c.open(3), c.open(3)} {
		all.Go(func() { did[i], _ = c.try(db, attempt{host: fmt.Sprint("h", i+1)}) })
	}
	all.Wait()
	if strings.Join(did, "") != defragmented+" Clearing" || c.alarmed() {
		t.Fatalf("three agents did %q", did)
	}

	c.dateAttempt(yesterday)
	c.raise(pb.AlarmType_NOSPACE)
	db := c.open(3)
	db.members[0].Responding = false // it has come back since
	if steps, err := c.try(db, attempt{host: "h1"}); steps != "" || !strings.Contains(err, "members that answer have changed") {
		t.Errorf("without a connection to one voter it did %q: %s", steps, err)
	}
	db = c.open(3)
	c.raise(pb.AlarmType_CORRUPT)
	if steps, err := c.try(db, attempt{host: "h1"}); steps != "" || !strings.Contains(err, "CORRUPT") {
		t.Errorf("with CORRUPT it did %q: %s", steps, err)
	}
}

// The owner's repair is content with 5 % of the quota. This one needs 20 %.
func TestUnattendedRepairNeedsRoom(t *testing.T) {
	c := newTestCluster(t)
	// These keys take 80.1 % of the quota. Two values nearly fill ten pages, so the file is hardly larger.
	for batch := range 6 {
		var puts []clientv3.Op
		for n := range 55 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("/live/", batch*55+n), strings.Repeat("x", 20_350)))
		}
		_, err := c.client.Txn(t.Context()).Then(puts...).Commit()
		c.must(err)
	}
	c.raise(pb.AlarmType_NOSPACE)
	c.expect(attempt{host: "h1"}, "", "the present keys take")

	// Now the keys fit, but their file does not.
	_, err := c.client.Delete(t.Context(), "/live/0")
	c.must(err)
	c.dateAttempt(yesterday)
	if steps, err := c.try(c.open(3), attempt{host: "h1"}); steps != defragmented || !strings.Contains(err, "less than 20 % of a quota is free") || !c.alarmed() {
		t.Fatalf("it did %q: %s", steps, err)
	}
	if done, err := repairNow(t.Context(), c.open(3), ""); err != nil || !done.Writable {
		t.Errorf("the owner's repair: %+v: %v", done, err)
	}
}
