package view

import (
	"bytes"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/address"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestStatusSaysWhatIsNotKnown(t *testing.T) {
	l := pagetest.Fleet{Silent: "h4"}.Look(time.Now())
	l.Inputs.View.Hosts[3].Mark = membership.Mark{}
	s := NewStatus(settings.Settings{}, l)
	print := func() string {
		var b bytes.Buffer
		s.Print(&b)
		return strings.Join(strings.Fields(b.String()), " ")
	}
	if got := print(); !strings.Contains(got, "unmanaged") {
		t.Errorf("a host that nobody marked is unmanaged:\n%s", got)
	}
	s.Decision.Refusals = []membership.Refusal{{Code: membership.MembershipUnknown}}
	got := print()
	if strings.Contains(got, "unmanaged") || !strings.Contains(got, "not known") {
		t.Errorf("marks that could not be read are not known:\n%s", got)
	}
	if got := (membership.View{Error: "no quorum"}).Role("h3"); got != "unknown" {
		t.Errorf("without a member list h3 is %s", got)
	}
	if got := (membership.View{}).Role("h3"); got != "standby" {
		t.Errorf("h3, which is in no member list, is %s", got)
	}
	// Its lost pings have the same cause as its silence, so only that is said.
	if !strings.Contains(got, "agent on h4 does not answer: timeout at 100.64.0.4:7400. → on h4: systemctl") ||
		strings.Contains(got, "pings") {
		t.Errorf("it prints:\n%s", got)
	}
}

// A command looks once. What it has not watched it gives no age, and what the
// controller has watched keeps its own.
func TestNoAgeOfWhatNobodyWatched(t *testing.T) {
	now := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	say := func(since time.Time) string {
		var b bytes.Buffer
		PrintHeadline(&b, membership.Decision{Kind: membership.Refused, At: now, Since: since,
			Refusals: []membership.Refusal{{Code: membership.VoterNotResponding, Subject: "h3", Kind: membership.Hold, Since: since}}}, now)
		return b.String()
	}
	if got := say(now); strings.Contains(got, "for ") {
		t.Errorf("nobody knows since when:\n%s", got)
	}
	if got := say(now.Add(-2 * time.Minute)); strings.Count(got, "for 2 min") != 2 {
		t.Errorf("both are two minutes old:\n%s", got)
	}
}

// While an operation is open, "nothing would be done" is the one thing that is
// not so.
func TestStatusSaysWhatIsUnderWay(t *testing.T) {
	now := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	d := membership.Decision{Kind: membership.StepNext, At: now, Since: now,
		Step: &membership.Act{Verb: membership.StartMember, Step: "join", Host: "h5", Why: "its etcd has to run to catch up"},
		Operation: &membership.Operation{ID: "o1", Out: "h3", In: "h5", Begun: now.Add(-2 * time.Minute),
			Steps: []membership.StepRecord{{Name: "snapshot", Ended: now, Note: "no space"}, {Name: "join", Note: "start-member h5: read-only file system"}}}}
	for _, test := range []struct{ mode, turned, want string }{
		{"active", "", "swap h3 → h5 (operation o1, begun 2 min ago) goes on: "},
		{"active", "h5 did not catch up", "is being undone: "},
		{"active", "h5 did not catch up", "because h5 did not catch up"},
		{"active", "", "last obstacle: start-member h5: read-only file system"},
		{"dry-run", "", "is held by mode dry-run"},
	} {
		d.Mode, d.Operation.TurnedBack = test.mode, test.turned
		var b bytes.Buffer
		PrintHeadline(&b, d, now)
		if got := b.String(); !strings.Contains(got, test.want) || strings.Contains(got, "nothing would be done") {
			t.Errorf("want %q in:\n%s", test.want, got)
		}
	}
}

// TestStatusScreens: what `suffrage status` prints in more states than TestScreens has. Each
// fits a terminal of 80 columns and 24 lines. The files show it; -rewrite writes them anew.
func TestStatusScreens(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	shared := []netip.Addr{netip.MustParseAddr("192.168.50.10")}
	for name, c := range map[string]pagetest.Fleet{
		"slow-disks":      {SlowDisks: true},
		"swap":            {Open: true, Slow: "h3"},
		"owner":           {Slow: "h3"}, // and no standby may vote
		"goes-down":       {OnPurpose: "h3"},
		"too-long-down":   {Down: "h3", Silent: "h3", OnPurpose: "h3", Left: -10 * time.Minute},
		"standby-is-down": {Silent: "h4", OnPurpose: "h4"},
		"standby-is-late": {Silent: "h4", OnPurpose: "h4", Left: -10 * time.Minute},
		"address":         {Address: &address.Shown{IP: shared, Host: "h2", Since: now.Add(-3 * time.Hour)}},
		"no-address":      {Address: &address.Shown{IP: shared}},
	} {
		t.Run(name, func(t *testing.T) {
			in := c.Look(now).Inputs
			if name == "owner" {
				for i := range in.View.Hosts[3:] {
					in.View.Hosts[3+i].Mark = membership.Mark{}
				}
			}
			l := fleet.State{Inputs: in, Decision: membership.Decide(in), Controller: &etcd.Leadership{Host: "h1", Since: now.Add(-26 * time.Hour)}}
			s := NewStatus(settings.Settings{}, l)
			s.Address = c.Address
			var out bytes.Buffer
			s.Print(&out)
			checkFits(t, out.String(), 24)
			checkScreen(t, filepath.Join("testdata", "status", name+".txt"), out.String())
		})
	}
}

func TestStatusSaysWhoIsRelayed(t *testing.T) {
	now := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	since := func(d time.Duration) int64 { return now.Add(-d).UnixMicro() }
	hosts := []HostStatus{
		{Host: "h2", Paths: []fitness.Path{
			{Peer: "h1", Kind: "relayed", Via: "lab1", Since: since(2 * time.Minute), Before: "direct"},
			{Peer: "h3", Kind: "direct", Via: "192.0.2.3:41641", Since: since(time.Hour), Before: "relayed"},
		}},
		{Host: "h1", Paths: []fitness.Path{{Peer: "h2", Kind: "relayed", Via: "lab1", Since: since(3 * time.Minute), Before: "direct"}}},
		{Host: "h3", Paths: []fitness.Path{{Peer: "h1", Kind: "relayed", Via: "fra"}}}, // an agent that tells no more than this
	}
	want := []string{
		"h1 and h2: relayed through lab1, direct before, since 3 min ago",
		"from h3 to h1: relayed through fra",
	}
	if diff := cmp.Diff(want, relayedPaths(hosts, now)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	var b bytes.Buffer
	Status{At: now, Hosts: hosts}.Print(&b)
	if got := b.String(); !strings.Contains(got, "\npaths:\n  h1 and h2: relayed") {
		t.Error(got)
	}
	b.Reset()
	Status{At: now, Mode: ""}.Print(&b)
	if got := b.String(); strings.Contains(got, "paths:") {
		t.Errorf("nobody is relayed:\n%s", got)
	}
}

func TestWhatTakesATargetBack(t *testing.T) {
	for _, test := range []struct{ voters, target, want int }{
		{3, 5, 3}, {4, 5, 3}, {5, 3, 5}, {4, 3, 5}, {1, 3, 1}, {2, 3, 1}, {2, 1, 3}, {5, 7, 5},
	} {
		if got := cancellingTarget(test.voters, test.target); got != test.want {
			t.Errorf("%d voters on the way to %d: %d, want %d", test.voters, test.target, got, test.want)
		}
	}
}

func TestPreviewUsesThePlacementThatWillApply(t *testing.T) {
	in := pagetest.Fleet{Hosts: 6, Laptops: 0.01}.Look(time.Now()).Inputs
	for _, c := range []struct {
		stored, flag membership.Placement
		swaps        bool
	}{{"", "", false}, {"", "best", true}, {"best", "", true}, {"best", "limits", false}} {
		var out bytes.Buffer
		in.Policy.Placement = c.stored
		PrintActivePreview(&out, in, c.flag)
		has := func(s string) bool { return strings.Contains(out.String(), s) }
		if has("Suffrage would move") != c.swaps || has("suffrage mode active --placement best") == c.swaps || !has("8.60 ms") {
			t.Errorf("%+v: it prints\n%s", c, &out)
		}
	}
}

func TestPreviewSaysThatPodsAreEvicted(t *testing.T) {
	in := pagetest.Fleet{Hosts: 4}.Look(time.Now()).Inputs
	for _, c := range []struct{ k3s, drain bool }{{true, true}, {true, false}, {false, true}} {
		var out bytes.Buffer
		if in.Policy.Flavour, in.Policy.Drain = "", c.drain; c.k3s {
			in.Policy.Flavour = membership.K3s
		}
		PrintActivePreview(&out, in, "")
		if strings.Contains(out.String(), "evicts a server's pods") != (c.k3s && c.drain) {
			t.Errorf("%+v: it prints\n%s", c, &out)
		}
	}
}

// After a boot K3s's etcd runs before its API server, and that may never start.
func TestStatusWithoutAnAPIServer(t *testing.T) {
	l := pagetest.Fleet{Hosts: 4, K3s: true}.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC))
	l.Inputs.View.Error = "the owner's marks could not be read: no host has an API server that is ready"
	l.Decision = membership.Decide(l.Inputs)
	var b bytes.Buffer
	NewStatus(settings.Settings{}, l).Print(&b)
	if !strings.HasPrefix(b.String(), "DEGRADED: 3 of 3 voters answer") {
		t.Errorf("it prints:\n%s", &b)
	}
}

func TestStatusNamesASwapThatWaits(t *testing.T) {
	now := time.Now()
	op := &membership.Operation{ID: "o1", Out: "h3", In: "h5", Begun: now.Add(-2 * time.Minute)}
	var b bytes.Buffer
	l := pagetest.Fleet{}.Look(now)
	op.ClusterID = l.Inputs.View.ClusterID
	for _, m := range l.Inputs.View.Members {
		op.MembersBefore, op.OutMember = append(op.MembersBefore, m.ID), m.ID // the last one is h3's
	}
	l.Decision = membership.Decision{Kind: membership.Refused, Mode: membership.DryRun, Operation: op}
	NewStatus(settings.Settings{}, l).Print(&b)
	wantTexts(t, "status", &b,
		"begun to move h3's vote to h5, but mode dry-run holds that halfway. → to undo it: sudo suffrage operations undo",
		"to finish it: sudo suffrage mode active")
}

func TestPlanInModeActiveTakesItsSteps(t *testing.T) {
	var b bytes.Buffer
	PrintDecision(&b, membership.Decision{Kind: membership.Planned, Mode: membership.Active, Plan: &membership.Plan{Out: "h3", In: "h5"}}, time.Now())
	if !strings.Contains(b.String(), "\nsteps:\n") {
		t.Errorf("it prints\n%s", &b)
	}
}

func TestLeavingModeActiveSaysHowTheOperationEnds(t *testing.T) {
	in := pagetest.Fleet{}.Look(time.Now()).Inputs
	op := membership.Operation{ID: "o1", Out: "h3", In: "h5", ClusterID: in.View.ClusterID}
	for _, m := range in.View.Members {
		op.MembersBefore, op.OutMember = append(op.MembersBefore, m.ID), m.ID // the last one is h3's
	}
	in.Open = &op
	undone := op
	undone.TurnedBack = "the mode became lead before anything was changed"

	for want, d := range map[string]membership.Decision{
		"Suffrage finishes it, so that nothing stays half done. → to undo it": {Permitted: true, Operation: &op},
		"Suffrage undoes it: the mode became lead":                            {Permitted: true, Operation: &undone},
		"→ to let it go on: suffrage mode active":                             {Operation: &op},
	} {
		var b bytes.Buffer
		d.Mode = membership.LeadOnly
		PrintOpenInMode(&b, in, d)
		wantTexts(t, "mode", &b, want)
	}
}
