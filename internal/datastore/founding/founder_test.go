package founding

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// While the source is read the others may come back: the last look is after that.
func TestResetLooksAgainOnceTheSourceIsRead(t *testing.T) {
	f, own := resetting(t)
	if err := os.Rename(own, f.Datastore); err != nil {
		t.Fatal(err)
	}
	back := false
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{Running: back}, nil }
	o := ResetOptions{From: Own}
	p, err := f.PlanReset(t.Context(), o)
	if err != nil || len(p.Refusals) > 0 || !p.Aside {
		t.Fatalf("%v %v, aside %t", err, p.Refusals, p.Aside)
	}
	p, err = f.Reset(t.Context(), p, o, func(string) { back = true })
	if !errors.Is(err, ErrChanged) || len(p.Refusals) != 1 || p.Refusals[0].Code != ClusterAlive {
		t.Errorf("%v %v, want a refusal: cluster-alive", err, p.Refusals)
	}
	if c, err := host.ClusterRecord(f.Data); c != nil || err != nil {
		t.Errorf("it is recorded: %+v, %v", c, err)
	}
	if _, err := member.IdentityOf(f.Datastore); err != nil {
		t.Errorf("the datastore was moved: %v", err)
	}
}

var members = map[string]string{"h1": "http://127.0.0.1:2380"}

// resetting is a founder on h1, beside h2 on which no etcd runs, and a datastore
// that lies beside its own place.
func resetting(t *testing.T) (f Founder, old string) {
	t.Helper()
	dir := t.TempDir()
	old = filepath.Join(dir, "old")
	f = Founder{Host: "h1", Data: filepath.Join(dir, "data"), Datastore: filepath.Join(dir, "data", "etcd"), Snapshots: filepath.Join(dir, "snapshots"),
		// Nothing listens on port 1.
		Places: []Place{{Host: "h2", Peer: "http://127.0.0.1:1", Client: "http://127.0.0.1:1"}}}
	f.Look = Look{Self: members["h1"], Etcd: etcd.DefaultConfig()}
	f.Look.Etcd.Timeout = fitness.Duration(10 * time.Second)
	if err := errors.Join(member.Create(old, "h1", members, "old"), os.MkdirAll(f.Data, 0o700)); err != nil {
		t.Fatal(err)
	}
	return f, old
}

// A datastore that appears between the last look and the making is nobody's
// half-built one: it must be neither marked as the new cluster's nor moved.
func TestResetFindsADatastoreThatHasJustCome(t *testing.T) {
	f, old := resetting(t)
	saved, err := snapshots.Copy(t.Context(), old, "h1", f.Snapshots)
	if err != nil {
		t.Fatal(err)
	}
	looks := 0
	f.Look.Standing = func(context.Context, string) (host.Standing, error) {
		if looks++; looks == 2 { // this host has been looked at
			return host.Standing{}, member.Create(f.Datastore, "h1", members, "somebody's")
		}
		return host.Standing{}, nil
	}
	o := ResetOptions{From: saved.Path, Aside: true}
	p, err := f.PlanReset(t.Context(), o)
	if err != nil || len(p.Refusals) > 0 || p.Aside {
		t.Fatalf("%v %v, aside %t", err, p.Refusals, p.Aside)
	}
	if _, err := f.Reset(t.Context(), p, o, func(string) {}); !errors.Is(err, ErrChanged) {
		t.Errorf("%v, want ErrChanged", err)
	}
	if c, err := host.ClusterRecord(f.Data); c != nil || err != nil {
		t.Errorf("it is recorded: %+v, %v", c, err)
	}
	want, err := member.IdentityIn(members, "h1", "somebody's")
	if err != nil {
		t.Fatal(err)
	}
	if is, err := member.IdentityOf(f.Datastore); err != nil || is != want {
		t.Errorf("the datastore is %v, want %v; %v", is, want, err)
	}
}

// stopped is a reset that ended while it made the datastore, as by Ctrl-C. The old one
// is aside then.
func stopped(t *testing.T, f Founder, o ResetOptions) (aside string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	p, err := f.PlanReset(ctx, o)
	if err != nil || len(p.Refusals) > 0 {
		t.Fatalf("%v %v", err, p.Refusals)
	}
	p, err = f.Reset(ctx, p, o, func(step string) {
		if strings.HasPrefix(step, "making") {
			stop()
		}
	})
	if c, e := host.ClusterRecord(f.Data); err == nil || e != nil || c == nil || c.Made {
		t.Fatalf("it was not stopped: %v; %+v, %v", err, c, e)
	}
	return p.AsideAs
}

// A reset that goes on takes for its own only what it made, wherever it was stopped.
func TestResetGoesOnWithItsOwnDatastoreOnly(t *testing.T) {
	f, old := resetting(t)
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{}, nil }
	saved, err := snapshots.Copy(t.Context(), old, "h1", f.Snapshots)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(old, f.Datastore); err != nil {
		t.Fatal(err)
	}
	o := ResetOptions{From: saved.Path, Aside: true}
	aside := stopped(t, f, o)

	// Its owner has the old datastore back in its place.
	if err := errors.Join(os.RemoveAll(f.Datastore), os.Rename(aside, f.Datastore)); err != nil {
		t.Fatal(err)
	}
	p, err := f.PlanReset(t.Context(), o)
	if err != nil || codes(p.Refusals) != "datastore-present(h1)" {
		t.Errorf("the old datastore is in its place: %v, refused %q, want datastore-present(h1)", err, codes(p.Refusals))
	}
	if err := os.Rename(f.Datastore, aside); err != nil {
		t.Fatal(err)
	}

	// Given again it makes the new one; and again, had it died before its last write.
	for _, died := range []string{"while it made the datastore", "with the datastore in place"} {
		if p, err = f.PlanReset(t.Context(), o); err != nil || len(p.Refusals) > 0 || !p.GoesOn {
			t.Fatalf("it died %s: %v %v, goes on %t", died, err, p.Refusals, p.GoesOn)
		}
		if p, err = f.Reset(t.Context(), p, o, func(string) {}); err != nil {
			t.Fatalf("it died %s: %v", died, err)
		}
		is, err := member.IdentityOf(f.Datastore)
		c, e := host.ClusterRecord(f.Data)
		if err != nil || e != nil || !c.Made || is.Cluster != c.ID || is.Cluster != p.Cluster {
			t.Fatalf("it died %s: made is %+v, in place is cluster %s, planned was %s; %v, %v", died, c, is.Cluster, p.Cluster, err, e)
		}
		c.Made = false
		data, err := json.Marshal(c)
		if err := errors.Join(err, os.WriteFile(filepath.Join(f.Data, "cluster.json"), data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// So does a create.
func TestCreateGoesOnWithItsOwnDatastoreOnly(t *testing.T) {
	f, old := resetting(t)
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{}, nil }
	begun, err := member.IdentityIn(members, "h1", "new")
	if err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(host.Cluster{ID: begun.Cluster, Member: begun.Member, Token: "new", Members: members, By: host.ByCreate})
	if err := errors.Join(err, os.WriteFile(filepath.Join(f.Data, "cluster.json"), data, 0o600), os.Rename(old, f.Datastore)); err != nil {
		t.Fatal(err)
	}
	p, err := f.PlanCreate(t.Context(), members)
	if err != nil || codes(p.Refusals) != "datastore-present(h1)" {
		t.Errorf("another datastore is in its place: %v, refused %q, want datastore-present(h1)", err, codes(p.Refusals))
	}
	if err := errors.Join(os.Rename(f.Datastore, old), member.Create(f.Datastore, "h1", members, "new")); err != nil {
		t.Fatal(err)
	}
	if p, err = f.PlanCreate(t.Context(), members); err != nil || len(p.Refusals) > 0 || !p.GoesOn {
		t.Fatalf("its own is: %v %v, goes on %t", err, p.Refusals, p.GoesOn)
	}
	if _, err := f.Create(t.Context(), p); err != nil {
		t.Error(err)
	}
	if c, err := host.ClusterRecord(f.Data); err != nil || !c.Made || c.ID != begun.Cluster {
		t.Errorf("%+v, %v", c, err)
	}
}
