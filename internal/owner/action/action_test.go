package action

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// People type reasons as they type everything else.
func TestReasons(t *testing.T) {
	for text, want := range map[string]string{
		"wired, SSD":               "wired, SSD",
		"no\u00a0break\u2009space": "no break space",
		"moved 👨\u200d🔧 שרת\u200f": "moved 👨🔧 שרת",
		"über 東京 ❤️":               "über 東京 ❤️",
	} {
		if got, err := CleanText(text); err != nil || got != want {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
	if _, err := CleanText("gr\xfc\xdfe"); err == nil || !strings.Contains(err.Error(), "not UTF-8") {
		t.Errorf("Latin-1: %v", err)
	}
}

func TestFollowedIsOurs(t *testing.T) {
	before := membership.Operation{ID: "op-1", Out: "h2", In: "h5", By: "anna", Outcome: membership.Undone}
	w := follower{request: membership.Request{Out: "h2", In: "h5", By: "anna", At: time.Unix(100, 0)}, ended: []membership.Operation{before}}
	now := before
	now.ID, now.Outcome = "op-2", ""
	other := now
	other.By = membership.ByController
	for _, test := range []struct {
		name string
		op   membership.Operation
		ours bool
	}{{"from before", before, false}, {"new", now, true}, {"the same hosts, nobody asked", other, false}} {
		if w.isOurs(test.op) != test.ours {
			t.Errorf("%s: %t", test.name, !test.ours)
		}
	}
}

// What no waiting changes is refused before the first host, but a host without a vote is only passed over.
func TestRolloutIsRefusedAtOnce(t *testing.T) {
	for _, tt := range []struct {
		why    string
		voters int
		barred string
		want   string
	}{
		{"all can", 3, "", ""},
		{"two voters", 2, "", "the fleet cannot do without h1"},
		{"a voter may not reboot", 3, "h3", "agent.reboot is not true in the settings of h3"},
		{"a standby may not reboot", 3, "h4", ""},
	} {
		in := membership.Inputs{Now: time.Now(), View: membership.View{At: time.Now()}}
		for i, name := range []string{"h1", "h2", "h3", "h4"} {
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{System: fitness.System{NoReboot: name == tt.barred}}})
			if i < tt.voters {
				in.View.Members = append(in.View.Members, membership.Member{ID: "m-" + name, Name: name, Host: name, Responding: true, Leader: "m-h1"})
			}
		}
		err := checkRollout(t.Context(), &fleet.Client{}, in, rollout.New(in, rollout.Rollout{Work: rollout.RebootHost}))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		refusal, ok := errors.AsType[*RefusedError](err)
		if (ok && strings.Contains(refusal.Decision.Refusals[0].Next, "suffrage target 3")) != (tt.voters == 2) {
			t.Errorf("%s: %#v", tt.why, refusal)
		}
		in.Policy.Flavour = membership.External
		external := &fleet.Client{Settings: settings.Settings{Flavour: membership.External, Dir: t.TempDir()}}
		if err := os.WriteFile(external.Settings.KeyFile(), nil, 0o600); err != nil { // so it has agents
			t.Fatal(err)
		}
		restart := StartRollout{Rollout: rollout.Rollout{Work: rollout.RestartEtcd}}
		if _, err := Plan(t.Context(), external, &restart, func(context.Context) (fleet.State, error) { return fleet.State{Inputs: in}, nil }); err == nil || !strings.Contains(err.Error(), "suffrage rollout run NAME") {
			t.Errorf("somebody else runs etcd: %v", err)
		}
	}
}

// What a word of the owner changes is decided, not described.
func TestWhatChanges(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	slow, open, calm := pagetest.Fleet{Slow: "h3"}, pagetest.Fleet{Slow: "h3", Open: true}, pagetest.Fleet{}
	say := func(value bool) *membership.Say { return &membership.Say{Value: value, By: "anna", At: now} }
	pinned, ineligible, eligible := membership.Mark{Eligible: say(true), Pinned: say(true)}, membership.Mark{Eligible: say(false)}, membership.Mark{Eligible: say(true)}
	for _, tc := range []struct {
		fleet pagetest.Fleet
		host  string
		from  membership.Mark
		to    membership.Mark
		want  string // empty: nothing changes
		why   string
	}{
		{slow, "h3", eligible, pinned, "Suffrage would no longer swap h3 → h4. | h3 would keep its vote. | New refusal: pinned(h3)", "the voter that would go is pinned"},
		{slow, "h3", pinned, eligible, "Suffrage would swap h3 → h4, because", "and unpinned"},
		{slow, "h4", eligible, ineligible, "Suffrage would no longer swap h3 → h4. | Suffrage would swap h3 → h5, because", "another candidate takes its place, and h3 goes all the same"},
		{open, "h3", eligible, pinned, "The open swap h3 → h4 will be undone, because h3 was pinned.", "an operation under way"},
		{open, "h4", eligible, ineligible, "The open swap h3 → h4 will be undone, because h4 is no longer eligible.", "its newcomer"},
		{calm, "h3", eligible, pinned, "", "nothing was to be done with it"},
		{slow, "h5", eligible, pinned, "", "a standby that nobody wants"},
	} {
		in := tc.fleet.Look(now).Inputs
		in.View.Hosts[4].Facts.Zone = in.View.Hosts[2].Facts.Zone // so that h5 may replace h3 too
		in.Previous = &membership.Previous{Key: "plan h3>h4", Since: now}
		lines, key := diffDecisions(membership.Decide(withMark(in, tc.host, tc.from)), membership.Decide(withMark(in, tc.host, tc.to)))
		want := tc.want
		if want == "" {
			want = "The decision stays the same."
		}
		if got := strings.Join(lines, " | "); !strings.HasPrefix(got, want) || tc.want == "" && got != want {
			t.Errorf("%s of %s:\n got %s\nwant %s", tc.why, tc.host, got, want)
		}
		if key == "" || strings.Contains(key, " ms") {
			t.Errorf("%s: what is sealed has figures, which are others in each round: %q", tc.why, key)
		}
	}

	in := open.Look(now).Inputs
	in.Open.Steps = in.Open.Steps[:1] // nothing was changed yet
	paused := in
	paused.Policy.Paused = say(true)
	if lines, _ := diffDecisions(membership.Decide(in), membership.Decide(paused)); !slices.ContainsFunc(lines, func(l string) bool {
		return strings.HasPrefix(l, "The open swap h3 → h4 will be undone, because paused")
	}) {
		t.Errorf("a pause: %q", lines)
	}
}

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

func TestProgressNamesTheRealWait(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	s := settings.Default()
	s.Host, s.Etcd.Endpoints = "h1", membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	s.Etcd.Timeout = fitness.Duration(20 * time.Second)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var stored atomic.Bool
	f, err := fleet.New(s, nil, nil, func(line string) {
		switch {
		case strings.Contains(line, "requested;"):
			stored.Store(true)
			time.AfterFunc(fleet.SlowAfter+time.Second, cancel) // the timer of the write would have fired by then
		case stored.Load() && strings.Contains(line, "Waiting for etcd"):
			t.Errorf("after the request was stored: %s", line)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := reachTarget(ctx, f, membership.Request{Target: 3, By: "anna"}, membership.Inputs{}, true); !stored.Load() {
		t.Fatal(err)
	}

	expect := func(want string) {
		if got := describeStartDelay(t.Context(), f); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect("none leads")
	done := errors.New("done")
	err = etcd.Lead(t.Context(), f.KV, etcd.Candidate{Host: "h1", Instance: "a"}, time.Minute, func(ctx context.Context, _ etcd.Leadership) error {
		expect("its first holder must wait 1m")
		if err := lease.Create(ctx, f.Lease, s.Controller.Lease.Duration); err != nil {
			return err
		}
		expect("the controller on h1")
		return f.WithLease(ctx, "host down h2", nil, func(context.Context, *control.Operator) error {
			expect("h1 has it (host down h2)")
			return done
		})
	})
	if !errors.Is(err, done) {
		t.Fatal(err)
	}
}
