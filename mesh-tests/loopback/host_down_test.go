package loopback

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
)

// TestFleetTakesHostsDown has three voters and clients that write. Two people want to take down a host
// each, at the same moment. Then every host is switched off and on again, one after the other.
func TestFleetTakesHostsDown(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--hosts", "3", "--slow", "h3=0s", "--mode", "dry-run")
	f.until("three voters answer", "h1", func(s view.Status) bool { return s.Quorum.State == membership.ServiceSafe && s.Leader != "" })
	judge := f.watchWrites()

	down := map[string]int{"h2": 0, "h3": 0}
	f.wait("one of two may go down", func() bool {
		var both sync.WaitGroup
		var mu sync.Mutex
		for _, host := range []string{"h2", "h3"} {
			both.Go(func() {
				said, code := f.run(host, "host", "down", host, "--for", "10m", "--by", host+"'s owner")
				t.Logf("%s: exit %d: %s", host, code, said)
				mu.Lock()
				defer mu.Unlock()
				down[host] = code
			})
		}
		both.Wait()
		return down["h2"] == exitOK || down["h3"] == exitOK
	})
	first, other := "h2", "h3"
	if down["h3"] == exitOK {
		first, other = "h3", "h2"
	}
	if down[first] == down[other] {
		t.Fatalf("both may go down at once")
	}
	f.offAndOn(first, other)
	for _, host := range []string{other, "h1"} {
		f.wait(host+" may go down", func() bool {
			_, code := f.run(host, "host", "down", host, "--reason", "new kernel")
			return code == exitOK
		})
		f.offAndOn(host, first)
	}
	judge()
}

// offAndOn switches a host off that is in maintenance, and on again.
func (f *ownersFleet) offAndOn(host, other string) {
	f.t.Helper()
	from := map[bool]string{true: "h2", false: "h1"}[host == "h1"] // where its owner sits meanwhile
	s := run1[view.Status](f, from, "status")
	if s.Downtime == nil || s.Downtime.Host != host || s.Leader == host {
		f.t.Errorf("%s is in maintenance: %+v; %s leads", host, s.Downtime, s.Leader)
	}
	config := filepath.Join(f.dir, host, "suffrage.yaml")
	if err := os.Rename(config, config+".off"); err != nil { // or its unit starts it again
		f.t.Fatal(err)
	}
	for _, role := range []string{"agent", "member"} {
		f.kill(role, host, syscall.SIGTERM)
	}
	off := f.until(host+" is off, and nobody calls for its owner", from, func(s view.Status) bool {
		return s.Quorum.State == membership.ServiceEdge && refuses(membership.DownOnPurpose, host)(s)
	})
	for _, h := range off.Hosts {
		if h.Host != host && h.State == "unfit" && strings.Contains(h.Verdict.String(), host) {
			f.t.Errorf("%s is unfit: %s", h.Host, h.Verdict)
		}
	}
	if said, code := f.run(from, "host", "down", other); code != exitFailed || !strings.Contains(said, "down-on-purpose("+host+")") {
		f.t.Errorf("a second host: exit %d, %s", code, said)
	}
	if err := os.Rename(config+".off", config); err != nil {
		f.t.Fatal(err)
	}
	agent := exec.Command(f.program, "agent", "--config", config)
	if err := agent.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
	})
	said, code := f.run(from, "host", "up", host, "-o", "json")
	var up view.HostUp
	if err := json.Unmarshal([]byte(said), &up); code != exitOK || err != nil || up.Downtime == nil || up.Downtime.Host != host {
		f.t.Fatalf("host up %s: exit %d, %v: %s", host, code, err, said)
	}
	if s := run1[view.Status](f, from, "status"); s.Downtime != nil || s.Quorum.State != membership.ServiceSafe {
		f.t.Errorf("%s is back: %+v, quorum %s", host, s.Downtime, s.Quorum.State)
	}
}
