package action

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
)

// A voter answers only after the hand-over's time on a LAN is over.
func TestHandOverOnSlowLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Set: membertest.SlowElections})
	cfg := settings.Default().Etcd
	cfg.Endpoints = c.Endpoints()
	findLeader := func() (leader int) {
		polltest.Until(t, membertest.Patience, "all members but one say that they follow", func() bool {
			others := slices.DeleteFunc(slices.Clone(c.Members), func(m *membertest.Member) bool { return etcd.Follows(t.Context(), cfg, m.Name, c.HostOf) })
			if len(others) == 1 {
				leader = slices.Index(c.Members, others[0])
			}
			return len(others) == 1
		})
		return leader
	}
	before, dir := findLeader(), t.TempDir()
	path := filepath.Join(dir, "s.yaml")
	text := fmt.Sprintf("host: %s\nflavour: external\ndir: %s\ndata: %[2]s/data\ncontroller: {mode: lead}\netcd: {endpoints: [%s]}\n",
		c.Members[before].Name, dir, strings.Join(cfg.Endpoints, ", "))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	laptop, slow := netip.MustParseAddr("192.0.2.1"), c.Members[(before+1)%3]
	rtt.Record(laptop, rtt.Max)
	defer rtt.Record(laptop, 0)
	slow.Signal(syscall.SIGSTOP)
	time.AfterFunc(handOverTimeout+500*time.Millisecond, func() { slow.Signal(syscall.SIGCONT) })
	var log strings.Builder
	HandOverLeader(t.Context(), path, slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "another voter leads now") || findLeader() == before {
		t.Errorf("%s still leads:\n%s", c.Members[before].Name, &log)
	}
}
