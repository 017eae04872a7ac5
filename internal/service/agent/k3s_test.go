package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/probes"
)

// The report has the version of K3s while it can be read. After that it has none, not the old
// one.
func TestTellsK3s(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	var gone atomic.Bool
	o := f.options("h2")
	o.K3s.Version = func(context.Context) (string, error) {
		if gone.Load() {
			return "", errors.New("no such file")
		}
		return "v1.34.2+k3s1", nil
	}
	began := time.Now().Add(-time.Hour)
	o.K3s.Started = func(context.Context) (time.Time, error) { return began, nil }
	o.K3s.Settings = func(context.Context) (k3sconfig.Settings, error) { return k3sconfig.Settings{}, nil }
	f.start(o)
	f.start(f.options("h1"))
	c := f.client("h1")
	told := func(host string) string {
		r, err := c.Pull(t.Context(), host, 0)
		if err != nil {
			t.Fatal(err)
		}
		return r.Facts.K3s
	}
	polltest.Until(t, time.Minute, "its version", func() bool { return told("h2") == "v1.34.2+k3s1" })
	if r, err := c.Pull(t.Context(), "h2", 0); err != nil || r.Facts.Started <= r.Facts.K3sStarted || r.Facts.K3sStarted == 0 || r.Facts.Started > r.Now {
		t.Errorf("K3s runs since %d, and after that the agent since %d, %v", r.Facts.K3sStarted, r.Facts.Started, err)
	}
	polltest.Until(t, time.Minute, "empty settings differ from unknown ones", func() bool {
		r, err := c.Pull(t.Context(), "h2", 0)
		return err == nil && r.Facts.K3sSettings != nil
	})
	gone.Store(true)
	polltest.Until(t, time.Minute, "none once it cannot be read", func() bool { return told("h2") == "" })
	if v := told("h1"); v != "" {
		t.Errorf("of a host without K3s: %q", v)
	}
}

// K3s's etcd has no metric for its election timeout, so the one from etcd-arg is reported.
func TestTellsElectionTimeoutOfK3s(t *testing.T) {
	w := newWatched()
	a := &Agent{store: w.store, member: w.memberWatcher, o: Options{K3s: K3sOptions{
		Version: func(context.Context) (string, error) { return "v1.36.3+k3s1", nil },
		Started: func(context.Context) (time.Time, error) { return time.Time{}, nil },
		Settings: func(context.Context) (k3sconfig.Settings, error) {
			return k3sconfig.Settings{"etcd-arg": {{Value: "election-timeout=2500"}}}, nil
		},
	}}}
	if err := a.readK3s(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	w.recordFacts(probes.EtcdMetrics{}, 1, time.Now())
	w.store.updateFacts(func(f *fitness.Facts) {
		if got := f.Member.ElectionTimeout.Std(); got != 2500*time.Millisecond {
			t.Errorf("the election timeout is %v", got)
		}
	})
}

func TestTellsDatabaseOfStoppedK3s(t *testing.T) {
	w, size := newWatched(), int64(0)
	a := &Agent{store: w.store, member: w.memberWatcher, o: Options{K3s: K3sOptions{
		Version:      func(context.Context) (string, error) { return "v1.36.3+k3s1", nil },
		Started:      func(context.Context) (time.Time, error) { return time.Time{}, nil },
		DatabaseSize: func() int64 { return size },
		Settings: func(context.Context) (k3sconfig.Settings, error) {
			return k3sconfig.Settings{"etcd-arg": {{Value: "quota-backend-bytes=64"}, {Value: "quota-backend-bytes=-1"}}}, nil
		},
	}}}
	told := func(onDisk int64) (d *fitness.K3sDatabase) {
		size = onDisk
		if err := a.readK3s(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		w.store.updateFacts(func(f *fitness.Facts) { d = f.K3sDatabase })
		return d
	}
	if d := told(70); d == nil || *d != (fitness.K3sDatabase{Size: 70, Quota: -1}) {
		t.Errorf("with a database: %+v", d)
	}
	if d := told(0); d != nil {
		t.Errorf("after it was moved aside: %+v", d)
	}
}

// A host has the name of its Node, which may have a domain.
func TestPullFromNameWithDomain(t *testing.T) {
	f := newTestFleet(t, "h1", "h1.home.example")
	f.start(f.options("h1.home.example"))
	if r, err := f.client("h1").Pull(t.Context(), "h1.home.example", 0); err != nil || r.Host != "h1.home.example" {
		t.Errorf("the report of %q: %v", r.Host, err)
	}
}

func TestTellsOnlyAServerThatCannotBeOverridden(t *testing.T) {
	for server, want := range map[k3sconfig.Setting]string{
		{}: "",
		{Value: "https://10.0.0.1:6443", From: "/etc/rancher/k3s/config.yaml"}:    "",
		{Value: "https://10.0.0.1:6443", From: k3sconfig.CommandLine}:             "10.0.0.1:6443",
		{Value: "https://me:secret@[fd00::1]:6443/", From: k3sconfig.CommandLine}: "[fd00::1]:6443",
		{Value: "://", From: k3sconfig.CommandLine}:                               "",
	} {
		if got := findServerFlag(k3sconfig.Settings{"server": {server}}); got != want {
			t.Errorf("%+v: got %q, want %q", server, got, want)
		}
	}
}
