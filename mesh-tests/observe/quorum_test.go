package observe

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/rules/cause"
)

// TestObserveWaitsWithItsServer starts h1 while its peers are off, and then brings one of them back during a run.
func TestObserveWaitsWithItsServer(t *testing.T) {
	c := newCluster(t, needEtcd(t), nil)
	c.lead(1)
	for _, pid := range c.pids {
		must(t, unix.Kill(pid, unix.SIGKILL))
		polltest.Until(t, patience, "etcd has ended", func() bool { return unix.Kill(pid, 0) != nil })
	}
	c.start(1)

	o, err := c.observe(1, 15*time.Second)
	must(t, err)
	t.Log(o.Screen)
	found := cause.Find(o.Evidence)
	if len(found) != 1 || found[0].Cause != cause.NoQuorum || !strings.Contains(found[0].Remedy, "h2") {
		t.Errorf("got %+v, want no quorum, with the peers' names", found)
	}

	done := make(chan error)
	go func() {
		var err error
		o, err = c.observe(1, 40*time.Second)
		done <- err
	}()
	time.Sleep(10 * time.Second)
	c.start(2)
	must(t, <-done)

	t.Log(o.Screen)
	if len(o.Evidence.Voters) != servers || o.Evidence.Server.Silence == 0 {
		t.Errorf("the run has not gone on with the cluster: %+v", o.Evidence)
	}
}
