package loopback

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// TestFleetReplacesSilentVoter gives the order, and ends a voter's host while a client writes. Dry-run only reports. In mode
// active a standby gets the vote, and the old host comes back as a standby.
func TestFleetReplacesSilentVoter(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--slow", "h3=0s", "--stall-time", "15s")
	judge := f.watchWrites()
	if said, code := f.run("h1", "mode", "dry-run", "--replace-silent-after", "14m"); code != exitUsage || !strings.Contains(said, "15m") {
		t.Errorf("too short: exit %d, %s", code, said)
	}
	if m := run1[view.Mode](f, "h1", "mode", "dry-run", "--replace-silent-after", "15m"); m.ReplaceSilentAfter.Std() != 15*time.Minute {
		t.Fatalf("the order is not shown: %+v", m)
	}

	// Its unit would start it again within a second. Without its settings it cannot.
	settings := filepath.Join(f.dir, "h3", "suffrage.yaml")
	if err := os.Rename(settings, settings+".gone"); err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"agent", "member", "controller"} {
		if f.runs(role, "h3") {
			f.kill(role, "h3", syscall.SIGKILL)
		}
	}
	f.until("status says when h3 is replaced", "h1", func(s view.Status) bool {
		return slices.ContainsFunc(s.Decision.Notes, func(n membership.Note) bool { return n.Code == membership.ReplacementDue })
	})
	f.logStatus()

	f.skipSilence(15 * time.Minute)
	planned := f.until("dry-run reports it", "h1", func(s view.Status) bool { return s.Decision.Plan != nil })
	if p := planned.Decision.Plan; p.Out != "h3" || p.Successor == "" || planned.Voters != 3 {
		t.Fatalf("%d voters, and the plan is %+v", planned.Voters, p)
	}
	f.logStatus()

	said, code := f.run("h1", "mode", "active")
	if code != exitUsage || !strings.Contains(said, "removes that voter") {
		t.Errorf("the preview does not name the risk: exit %d, %s", code, said)
	}
	t.Log(said)
	run1[view.Mode](f, "h1", "mode", "active", "--yes")
	began := time.Now()
	f.until("three voters answer", "h1", func(s view.Status) bool {
		return s.Voters == 3 && s.Decision.Operation == nil && len(s.Quorum.Silent) == 0
	})
	t.Logf("the replacement took %s", time.Since(began).Round(time.Second))
	ops, err := etcd.Operations(t.Context(), f.client(), 10)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range ops {
		if t.Logf("%s %s: %s", op.Title(), op.Outcome, op.Why); op.ReplacedVoter() != "h3" || op.By != membership.ByController {
			t.Errorf("%s, by %s, is not a part of the replacement", op.Title(), op.By)
		}
	}
	if voters := f.voters(); len(voters) != 3 || slices.Contains(voters, "h3") {
		t.Errorf("%v vote", voters)
	}

	f.comesBack("h3")
	if m := run1[view.Mode](f, "h1", "mode", "dry-run", "--replace-silent-after", "off"); m.ReplaceSilentAfter != 0 {
		t.Errorf("the order is not withdrawn: %+v", m)
	}
	judge()
}

func (f *ownersFleet) logStatus() {
	said, _ := f.run("h1", "status")
	f.t.Log("\n" + said)
}

// skipSilence lets the next controller find a record in which the silent voter has been watched for so long. No clock can do
// that, because controllers count by the monotonic one.
func (f *ownersFleet) skipSilence(watched time.Duration) {
	t, client := f.t, f.client()
	t.Helper()
	var leader string
	f.until("a controller has begun to count", "h1", func(s view.Status) bool {
		record, err := etcd.LoadSilence(t.Context(), client)
		if s.Controller != nil {
			leader = s.Controller.Host
		}
		return err == nil && len(record.Times) == 1 && leader != "" && leader != "h3"
	})

	f.kill("controller", leader, syscall.SIGSTOP)
	defer f.kill("controller", leader, syscall.SIGKILL)
	record, err := etcd.LoadSilence(t.Context(), client)
	if err != nil || len(record.Times) != 1 {
		t.Fatalf("the record is %+v: %v", record, err)
	}
	record.Times[0].For = fitness.Duration(watched)
	value, err := json.Marshal(record)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Put(t.Context(), "/suffrage/silence", string(value)); err != nil {
		t.Fatal(err)
	}
}
