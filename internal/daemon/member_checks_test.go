package daemon

import (
	"log/slog"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// On slow links the other voters need longer than compareTimeout, and a damaged member must still not start.
func TestDataAreComparedOnSlowLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Set: func(c *member.Config) {
		c.ElectionTimeout = fitness.Duration(10 * time.Second) // a slow voter causes no election
	}})
	s := settings.Default()
	s.Etcd.Endpoints = c.Endpoints()
	client, err := s.Etcd.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.Put(t.Context(), "key", "value"); err != nil {
		t.Fatal(err)
	}
	stopped, slow := c.Members[0], c.Members[1]
	stopped.Signal(syscall.SIGTERM)
	if log, err := stopped.Wait(); err != nil {
		t.Fatal(err, log)
	}

	slowLinks(t)
	slow.Signal(syscall.SIGSTOP)
	time.AfterFunc(compareTimeout+200*time.Millisecond, func() { slow.Signal(syscall.SIGCONT) })
	var log strings.Builder
	err = verifyData(t.Context(), s, stopped.Config.DataDir, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || !strings.Contains(log.String(), "data are the same") {
		t.Errorf("%v\n%s", err, &log)
	}
}

// slowLinks has this process measure round trips of 600 ms, until the test ends.
func slowLinks(t *testing.T) {
	laptop := netip.MustParseAddr("192.0.2.1")
	rtt.Record(laptop, 600*time.Millisecond)
	t.Cleanup(func() { rtt.Record(laptop, 0) })
}
