package main

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/daemon/page"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/quorum"
)

// Three voters, of which more and more are gone: what the command says first, and what
// it tells by its exit code.
func TestStatusWithoutQuorum(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{})
	o := newOwner(t, c.Members...)
	// A voter that is frozen is waited for.
	quick := strings.Replace(contentOf(t, o.settings), "timeout: 20s", "timeout: 2s", 1)
	if err := os.WriteFile(o.settings, []byte(quick), 0o600); err != nil {
		t.Fatal(err)
	}
	status := func(args ...string) (string, int) {
		var out, notes strings.Builder
		code := run(t.Context(), append([]string{"status", "--config", o.settings}, args...), &out, &notes)
		return out.String(), code
	}
	is := func(state string, code int, first ...string) {
		t.Helper()
		out, got := status("--exit-code")
		paragraph, _, _ := strings.Cut(out, "\nHOST")
		paragraph = strings.Join(strings.Fields(paragraph), " ")
		for _, want := range first {
			if !strings.Contains(paragraph, want) {
				t.Errorf("%s: it begins without %q:\n%s", state, want, out)
			}
		}
		pointers := strings.Count(strings.Join(strings.Fields(out), " "), "suffrage status")
		if got != code || pointers != strings.Count(paragraph, "on another host: sudo suffrage status") {
			t.Errorf("%s: exit %d, want %d, and never a pointer to itself:\n%s", state, got, code, out)
		}
		if _, got := status(); got != exitOK {
			t.Errorf("%s: without the flag exit %d", state, got)
		}
		var s view.Status
		text, _ := status("-o", "json")
		if err := json.Unmarshal([]byte(text), &s); err != nil || s.Quorum.State != state {
			t.Errorf("want %s: %v\n%s", state, err, text)
		}
		unread := state == membership.ServiceUnknown
		if unread && (s.Mode != membership.UnknownMode || !strings.Contains(out, "The mode cannot be read.")) {
			t.Errorf("without a quorum the mode is %q:\n%s", s.Mode, out)
		}
		for _, h := range s.Hosts {
			silent := slices.ContainsFunc(s.Quorum.Silent, func(x membership.Silence) bool { return x.Voter == h.Host })
			if silent != (h.State == quorum.Down) || h.State == "fit" {
				t.Errorf("%s: %s is shown as %s", state, h.Host, h.State)
			}
		}
	}
	is(membership.ServiceSafe, exitOK, "NO CONTROLLER: 3 of 3 voters answer", "sudo systemctl enable --now suffrage-controller")
	c.Members[1].Signal(syscall.SIGSTOP)
	// h2 may have been the leader. Then the election can take longer than status waits.
	c.Members[0].WaitServing()
	c.Members[2].WaitServing()
	is(membership.ServiceEdge, exitEdge, "NO CONTROLLER, AT RISK: 2 of 3 voters answer, and losing one stops all writes", "h2 does not answer", "→ on h2: systemctl status suffrage-member")
	c.Members[2].Signal(syscall.SIGSTOP)
	// No agent says what became of the silent ones, so they may serve behind a broken network.
	const unknown = "UNKNOWN: cannot tell from this host whether etcd works: "
	is(membership.ServiceUnknown, exitFailed, unknown+"1 of 3 voters answers, and 2 must",
		"not answer", "if this host is cut off", "docs/5-trouble/recovery.md")
	c.Members[0].Signal(syscall.SIGKILL)
	if _, err := c.Members[0].Wait(); err == nil {
		t.Error("killed, it ended well")
	}
	is(membership.ServiceUnknown, exitFailed, unknown+"no etcd answers", "systemctl status suffrage-member")
	c.Members[1].Signal(syscall.SIGCONT)
	c.Members[2].Signal(syscall.SIGCONT)
	c.Members[1].WaitServing()
	is(membership.ServiceEdge, exitEdge, "h1 does not answer")
}

func TestWritesFailComesFirst(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1, Quota: 2 << 20})
	o, cfg := newOwner(t, c.Members...), etcd.DefaultConfig()
	cfg.Endpoints = c.Endpoints()
	cfg.Timeout *= 10
	cl, err := cfg.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	check := func(alarm string) {
		t.Helper()
		for want, args := range map[int][]string{
			exitWrites: {"status", "--config", o.settings, "--exit-code"},
			exitOK:     {"observe", "--endpoints", cfg.Endpoints[0], "--for", "1s", "--timeout", "20s"},
		} {
			var out, notes strings.Builder
			code := run(t.Context(), args, &out, &notes)
			first, _, _ := strings.Cut(out.String(), "\n")
			if code != want || !strings.HasPrefix(first, "WRITES FAIL: ") || !strings.Contains(first, alarm) {
				t.Errorf("%s with %s: exit %d, want %d:\n%s%s", args[0], alarm, code, want, &out, &notes)
			}
		}
		// The web UI shows the controller's view, which comes from a write check.
		var l fleet.State
		etcd.NewObserver(cfg, etcd.Options{}).Observe(t.Context()).Fill(&l.Inputs.View)
		if m := page.Of(l, "h1", nil, l.Inputs.View.At); m.Health.State != fleet.HealthWritesFail || !strings.Contains(m.Quorum.Text, alarm) {
			t.Errorf("web UI with %s: %s: %s", alarm, m.Health.State, m.Quorum.Text)
		}
	}
	membertest.Fill(t, cl)
	check("NOSPACE")
	membertest.Empty(t, cl)
	raise := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_CORRUPT}
	if _, err := pb.NewMaintenanceClient(cl.ActiveConnection()).Alarm(t.Context(), raise); err != nil {
		t.Fatal(err)
	}
	check("CORRUPT")
}
