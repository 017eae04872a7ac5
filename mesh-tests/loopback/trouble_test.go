package loopback

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// TestFleetInTrouble lives through a fleet's bad day as its owner would, with
// the real program and real processes: nothing is asked for but what commands
// print. One fleet serves all of it, since starting one takes a quarter of a
// minute.
func TestFleetInTrouble(t *testing.T) {
	if ranBesideWithSlowH3(t, 150*time.Millisecond) {
		return
	}
	f := newOwnersFleet(t)
	// A slow host is never steady: it goes on until it is stopped.
	f.start("--slow", "h3=150ms", "--until", "steady", "--for", "15m")

	// A slow voter is found, with its reason, by a command that asked nobody's
	// controller.
	f.until("the slow voter is to be moved", "h1", func(s view.Status) bool {
		return s.Decision.Kind == membership.Planned && s.Decision.Plan.Out == "h3"
	})
	e := run1[view.Explanation](f, "h2", "explain", "h3")
	if !slices.ContainsFunc(e.Readings, func(r fitness.Reading) bool {
		return r.Signal == fitness.RTT && r.Peer == "h1" && r.Band == fitness.Over && r.Figure > r.Limit.Voter
	}) {
		t.Errorf("explain h3 has no round trip over its limit: %+v", e.Readings)
	}
	// Whoever looks for a while sees the same, and the standbys that are good.
	if out, code := f.run("h2", "qualify", "h3", "h4", "--for", "3s"); code != exitFailed ||
		!strings.Contains(out, "h3: no-candidate(h3): h3 has a slow link (unfit: rtt to h") ||
		!strings.Contains(out, "LONGEST NOT") || !strings.Contains(out, "of 2 qualify") {
		t.Errorf("qualify: exit %d\n%s", code, out)
	}

	// The owner's word stops it, and says who said so.
	run1[view.HostMark](f, "h1", "host", "pin", "h3", "--reason", "stays", "--by", "the owner")
	s := f.until("a pinned voter is not moved", "h2", refuses(membership.Pinned, "h3"))
	for _, r := range s.Decision.Refusals {
		if r.Code == membership.Pinned && (!strings.Contains(r.Detail, "the owner") || !strings.Contains(r.Next, "suffrage host unpin h3")) {
			t.Errorf("the refusal does not say who pinned it and what lifts it: %s → %s", r, r.Next)
		}
	}
	if out, code := f.run("h1", "host", "pin", "h33"); code != exitUsage || !strings.Contains(out, `host "h33" is not in`) {
		t.Errorf("pinning a host that is not there: exit %d, %s", code, out)
	}
	run1[view.HostMark](f, "h1", "host", "unpin", "h3")

	// The leading controller is killed: the other one leads.
	leader := f.until("a controller leads", "h1", func(s view.Status) bool { return s.Controller != nil }).Controller.Host
	f.kill("controller", leader, syscall.SIGKILL)
	f.until("another controller leads", "h1", func(s view.Status) bool { return s.Controller != nil && s.Controller.Host != leader })
	// Both are frozen for longer than their place lasts: the commands go on
	// without them. Thawed, they find their place lost and end.
	frozen := []int{f.kill("controller", "h1", syscall.SIGSTOP), f.kill("controller", "h2", syscall.SIGSTOP)}
	f.until("the commands work while no controller leads", "h2", func(s view.Status) bool {
		return s.Controller == nil && s.Decision.Plan != nil
	})
	f.cont(frozen...)
	f.until("a controller leads again", "h2", func(s view.Status) bool { return s.Controller != nil })

	// A voter that is frozen still accepts connections. It is the owner's case,
	// not a reason to swap.
	member := f.kill("member", "h2", syscall.SIGSTOP)
	f.until("a frozen voter is not responding", "h1", func(s view.Status) bool {
		return s.Decision.Plan == nil && (refuses(membership.VoterNotResponding, "h2")(s) || refuses(membership.VoterDown, "h2")(s))
	})
	f.cont(member)
	f.until("thawed, it responds", "h1", func(s view.Status) bool {
		return !refuses(membership.VoterNotResponding, "h2")(s) && !refuses(membership.VoterDown, "h2")(s)
	})

	// An agent that does not answer leaves its host unknown, never fine.
	f.kill("agent", "h5", syscall.SIGSTOP)
	f.until("a host without an agent is unknown or unfit", "h1", func(s view.Status) bool {
		for _, h := range s.Hosts {
			if h.Host == "h5" {
				return !h.Agent && h.Error != "" && h.Verdict.Status != fitness.Fit
			}
		}
		return false
	})

	// Two of three voters are gone: no quorum, no decision, and it says so.
	f.kill("member", "h2", syscall.SIGSTOP)
	f.kill("member", "h3", syscall.SIGSTOP)
	s = f.until("without quorum nothing is known", "h1", refuses(membership.MembershipUnknown, ""))
	if s.Decision.Plan != nil {
		t.Error("a plan without a quorum")
	}

	// What the controllers saw can be decided again.
	out, code := f.run("h1", "replay", filepath.Join(f.dir, leader, "data", "decisions"))
	if code != 0 || !strings.Contains(out, "would swap h3") {
		t.Errorf("replay: exit %d\n%s", code, out)
	}
}
