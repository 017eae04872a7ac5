package loopback

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/demo"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// TestFleetLeads has three hosts, the slow one leading etcd. Its owner lets Suffrage move the
// leader, then moves it himself, and no vote changes. It runs alone, because a member that stops has only
// two seconds to hand over.
func TestFleetLeads(t *testing.T) {
	if apart.RanScriptedAlone(t, scripted.Script{Hosts: map[string]scripted.Host{"h3": {Delay: 150 * time.Millisecond}}}) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--hosts", "3", "--slow", "h3=150ms", "--mode", "dry-run")
	f.wait("h3 leads, as it may after any election", func() bool {
		s := run1[view.Status](f, "h1", "status")
		return s.Leader == "h3" || demo.ForceLeader(t.Context(), f.settings("h1"), "h3") == nil
	})
	said := f.until("a leader move is proposed", "h1", func(s view.Status) bool {
		return s.Leader == "h3" && s.Decision.Leadership != nil && s.Decision.Leadership.Move != nil
	})
	if m := said.Decision.Leadership.Move; m.From != "h3" || m.After >= m.Before || m.Change() != membership.Lead {
		t.Errorf("%+v", m)
	}
	if out, code := f.run("h1", "mode", "lead", "--yes", "--reason", "the leader was on the slow host"); code != exitOK {
		t.Fatalf("exit %d: %s", code, out)
	}
	led := f.until("another voter leads", "h1", func(s view.Status) bool {
		return s.Leader != "" && s.Leader != "h3" && s.Mode != membership.UnknownMode // reads fail during the move
	})
	if led.Mode != membership.LeadOnly || led.Voters != said.Voters {
		t.Errorf("mode %s, %d voters, %d before", led.Mode, led.Voters, said.Voters)
	}
	other := map[string]string{"h1": "h2", "h2": "h1"}[led.Leader]
	f.wait("the owner moves the leader", func() bool {
		out, code := f.run("h1", "lead", other, "--by", "anna")
		t.Log(time.Now().Format(time.TimeOnly), code, out)
		return code == exitOK
	})
	if s := run1[view.Status](f, "h1", "status"); s.Leader != other {
		t.Errorf("%s leads, not %s", s.Leader, other)
	}
	member := f.kill("member", other, syscall.SIGTERM)
	f.wait("the member on "+other+" ends", func() bool { return syscall.Kill(member, 0) != nil })
	if log, err := os.ReadFile(filepath.Join(f.dir, other, "member.log")); !strings.Contains(string(log), "another voter leads now") {
		t.Errorf("%s did not hand over before it stopped: %v\n%s", other, err, log)
	}
	if out, code := f.run("h1", "lead", "h9"); code != exitUsage && code != exitFailed {
		t.Errorf("exit %d for a host that is none: %s", code, out)
	}
}
