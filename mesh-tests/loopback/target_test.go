package loopback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/show/view"
	"suffrage/membership"
)

// TestFleetLosesAHost grows from one voter to three, loses a voter's host for
// good, has it removed, gives another host the vote, and sees the dead one come
// back.
func TestFleetLosesAHost(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--slow", "h3=0s", "--stall-time", "15s", "--voters", "1")
	judge := f.watchWrites()
	if said, code := f.run("h1", "target", "2", "--yes"); code != exitFailed || !strings.Contains(said, "nothing was requested") {
		t.Errorf("two voters: exit %d, %s", code, said)
	}
	if s := run1[view.Target](f, "h2", "target"); s.Voters != 1 || s.From != "settings" || s.Request != nil {
		t.Errorf("nobody said anything: %+v", s)
	}
	grown := f.target("3", "--by", "anna", "--reason", "two racks")
	for _, op := range grown.Operations {
		if op.Outcome == membership.Completed && (op.Out != "" || op.In == "" || op.By != "anna" || !strings.Contains(op.Why, "two racks")) {
			t.Errorf("operation %s: %s by %s: %s", op.ID, op.Title(), op.By, op.Why)
		}
	}
	if s := run1[view.Target](f, "h1", "target"); s.Target != 3 || s.From != "owner" || s.Request != nil || s.Open != "" {
		t.Errorf("reached: %+v", s)
	}
	voters := f.voters()
	if len(voters) != 3 {
		t.Fatalf("%v vote", voters)
	}
	if said, code := f.run("h1", "remove-dead", voters[2], "--confirm", "yes"); code != exitFailed || !strings.Contains(said, "not-dead") && !strings.Contains(said, "would be refused") {
		t.Errorf("it is alive: exit %d, %s", code, said)
	}
	// Not the first, where this owner sits; a controller's host is as good.
	dead := voters[2]
	// Its unit would start it again within a second; without its settings it cannot.
	settings := filepath.Join(f.dir, dead, "suffrage.yaml")
	if err := os.Rename(settings, settings+".gone"); err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"agent", "member"} {
		f.kill(role, dead, syscall.SIGKILL)
	}
	f.until("the dead voter does not answer", "h1", func(s view.Status) bool {
		return refuses(membership.VoterNotResponding, dead)(s) || refuses(membership.VoterDown, dead)(s)
	})
	said, code := f.run("h1", "remove-dead", dead)
	if code != exitUsage || !strings.Contains(said, "stay, and all of them answer: 2 voters") {
		t.Fatalf("nobody confirmed it: exit %d, %s", code, said)
	}
	text := said[strings.Index(said, `--confirm "`)+len(`--confirm "`):]
	text = text[:strings.Index(text, `"`)]
	if said, code := f.run("h1", "remove-dead", dead, "--confirm", text+"0"); code != exitFailed || !strings.Contains(said, "exactly") {
		t.Errorf("another text: exit %d, %s", code, said)
	}
	said, code = f.run("h1", "remove-dead", dead, "--confirm", text, "-o", "json")
	if code != exitOK {
		t.Fatalf("exit %d, %s", code, said)
	}
	var r view.OperationRecord
	if err := json.Unmarshal([]byte(said), &r); err != nil {
		t.Fatal(err)
	}
	if !r.Dead || r.Out != dead || r.Outcome != membership.Completed || len(r.MembersAfter) != 2 || !strings.HasSuffix(text, " "+r.OutMember) {
		t.Errorf("%s %s, members %v", r.Title(), r.Outcome, r.MembersAfter)
	}

	f.target("3")
	if voters := f.voters(); len(voters) != 3 || slices.Contains(voters, dead) {
		t.Errorf("%v vote", voters)
	}
	f.comesBack(dead)
	judge()
}

// TestFleetGoesToOneVoter goes from three voters to one and back, while a client writes. Both ways pass
// through two voters, which would stop when either is lost, and do not stay there.
func TestFleetGoesToOneVoter(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--slow", "h3=0s", "--stall-time", "15s")
	judge := f.watchWrites()
	say := func(args ...string) {
		t.Helper()
		if said, code := f.run("h1", args...); code != exitOK {
			t.Fatalf("%v: exit %d, %s", args, code, said)
		}
	}
	const text = "keep only h1" // which is pinned
	say("host", "pin", "h1")
	say("host", "pin", "h2")
	if said, code := f.run("h1", "target", "1", "--confirm", text); code != exitFailed || !strings.Contains(said, "pinned(h2)") {
		t.Errorf("two are pinned: exit %d, %s", code, said)
	}
	say("host", "unpin", "h2")
	if said, code := f.run("h1", "target", "1", "--yes"); code != exitUsage || !strings.Contains(said, `--confirm "`+text) {
		t.Errorf("a yes is not enough: exit %d, %s", code, said)
	}
	down := f.target("1", "--confirm", text)
	if voters := f.voters(); !slices.Equal(voters, []string{"h1"}) {
		t.Errorf("%v vote after %q", voters, text)
	}
	f.until("one voter is what was asked for", "h1", func(s view.Status) bool {
		return s.Target == 1 && s.Decision.Kind == membership.Steady
	})
	up := f.target("3")
	for _, way := range [][]view.OperationRecord{down.Operations, up.Operations} {
		for i, op := range way {
			if op.Outcome != membership.Completed || i == 0 {
				continue
			}
			if rest := op.Begun.Sub(way[i-1].Ended); rest > 8*time.Second {
				t.Errorf("%s begins %s after %s", op.Title(), rest, way[i-1].Title())
			}
		}
	}
	judge()
}

// comesBack boots a dead host again: its member starts on the data that it had,
// finds that it was removed, fences the host and moves its datastore aside. Then
// the host is a standby like any other, and can be given a vote.
func (f *ownersFleet) comesBack(host string) {
	f.t.Helper()
	config := filepath.Join(f.dir, host, "suffrage.yaml")
	data := filepath.Join(f.dir, host, "data")
	if err := os.Rename(config+".gone", config); err != nil {
		f.t.Fatal(err)
	}
	f.wait("its member fences the host and moves its datastore aside", func() bool {
		_, fenced := os.Lstat(filepath.Join(data, "fence.json"))
		_, there := os.Lstat(filepath.Join(data, "etcd"))
		aside, _ := filepath.Glob(filepath.Join(data, "etcd.removed-*"))
		return fenced == nil && errors.Is(there, fs.ErrNotExist) && len(aside) == 1 && !f.runs("member", host)
	})
	agent := exec.Command(f.program, "agent", "--config", config)
	if err := Ahead(agent.Start); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
	})
	f.until("its agent answers: it is a standby", "h1", func(s view.Status) bool {
		return slices.ContainsFunc(s.Hosts, func(h view.HostStatus) bool { return h.Host == host && h.Agent && h.Role == "standby" })
	})
	out := f.voters()[2]
	var said string
	f.wait("it is given a vote again", func() bool {
		var code int
		said, code = f.run("h1", "swap", out, host, "--yes", "-o", "json")
		return code == exitOK
	})
	var r view.OperationRecord
	if err := json.Unmarshal([]byte(said), &r); err != nil {
		f.t.Fatal(err)
	}
	if voters := f.voters(); r.Outcome != membership.Completed || !slices.Contains(voters, host) {
		f.t.Errorf("%s %s, %v vote", r.Title(), r.Outcome, voters)
	}
}

// target runs one `suffrage target N` to its end.
func (f *ownersFleet) target(n string, more ...string) (s view.Target) {
	f.t.Helper()
	// On a machine that is busy elsewhere nobody is fit, and it waits.
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, f.program, append([]string{"target", n, "--yes", "-o", "json", "--config", filepath.Join(f.dir, "h1", "suffrage.yaml")}, more...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	var told strings.Builder
	cmd.Stderr = &told
	out, err := cmd.Output()
	f.t.Logf("target %s:\n%s", n, &told)
	if err == nil {
		err = json.Unmarshal(out, &s)
	}
	if err != nil {
		f.t.Fatalf("target %s: %v: %s", n, err, out)
	}
	if fmt.Sprint(s.Voters) != n || len(s.Operations) == 0 {
		f.t.Errorf("target %s: %d voters after %d operations", n, s.Voters, len(s.Operations))
	}
	return s
}

// voters are the hosts that vote.
func (f *ownersFleet) voters() (voters []string) {
	f.t.Helper()
	known := f.until("who votes is known", "h1", func(s view.Status) bool { return s.Leader != "" })
	for _, h := range known.Hosts {
		if h.Role == "voter" || h.Role == "leader" {
			voters = append(voters, h.Host)
		}
	}
	slices.Sort(voters)
	return voters
}
