package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

func TestDefragRefusals(t *testing.T) {
	down := func(host string) *membership.Downtime {
		return &membership.Downtime{Host: host, By: "ben", Since: membership.TestNow, Until: membership.TestNow.Add(time.Hour)}
	}
	for _, tt := range []struct {
		why   string
		spoil func(*membership.Fleet)
		want  string
		do    rollout.Move // of a rollout that has begun; h2 is its first host
	}{
		{"healthy", func(*membership.Fleet) {}, "", rollout.MoveBegin},
		{"a faulty etcd", func(f *membership.Fleet) { f.Member("h2").Version = "3.5.22" }, "unsafe-version(h2)", rollout.MoveStop},
		{"a later host has one", func(f *membership.Fleet) { f.Member("h1").Version = "3.6.4" }, "unsafe-version(h1)", rollout.MoveBegin},
		{"just enough room", func(f *membership.Fleet) { f.Host("h2").Facts.DiskFree = 189 << 20 }, "", rollout.MoveBegin},
		{"no room", func(f *membership.Fleet) { f.Host("h2").Facts.DiskFree = 188 << 20 }, "disk-space(h2)", rollout.MoveStop},
		{"unknown room", func(f *membership.Fleet) { f.Host("h2").Facts.Disk = "" }, "disk-space(h2)", rollout.MoveWait},
		{"a standby is off", func(f *membership.Fleet) { f.Host("h4").Reachable = false }, "", rollout.MoveBegin},
		{"its agent is silent, and its controller runs", func(f *membership.Fleet) {
			f.Host("h4").Reachable, f.In().Controllers = false, []string{"h4"}
		}, "", rollout.MoveBegin},
		{"a swap", func(f *membership.Fleet) { f.In().Open = &membership.Operation{ID: "op-1", Out: "h3", In: "h4"} },
			"operation-open", rollout.MoveWait},
		{"a reboot", func(f *membership.Fleet) { f.In().Downtime = down("h4") }, "down-on-purpose(h4)", rollout.MoveWait},
		{"its own upgrade", func(f *membership.Fleet) { f.Host("h2").Node = &membership.Node{Upgrade: "apply-k3s"} },
			"voter-not-responding(h2)", rollout.MoveWait},
		{"another voter is silent", func(f *membership.Fleet) { f.Member("h3").Responding = false }, "voter-down(h3)", rollout.MoveWait},
		{"it lags", func(f *membership.Fleet) { f.Member("h2").RaftIndex = 100 }, "voter-lagging(h2)", rollout.MoveWait},
		{"it saves a snapshot", func(f *membership.Fleet) { f.Host("h2").Facts.ScheduledSnapshot.Running = true },
			"snapshot-due(h2)", rollout.MoveWait},
		{"an alarm", func(f *membership.Fleet) { f.In().View.Alarms = []membership.Alarm{{Member: "m-h1", Kind: "NOSPACE"}} },
			"alarm(NOSPACE)", rollout.MoveWait},
	} {
		f := membership.NewFragmented(3)
		r := rollout.New(f.Inputs(), rollout.Rollout{Work: rollout.Defragment})
		tt.spoil(f)
		held := r.CanDefragment(f.Inputs())
		if (len(held) == 0) != (tt.want == "") || !strings.Contains(fmt.Sprint(held), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.why, held, tt.want)
		}
		if s := r.Next(f.Inputs(), rollout.Ran{}); s.Do != tt.do || s.Host != "h2" {
			t.Errorf("%s: got %+v, want %s", tt.why, s, tt.do)
		}
		if due := rollout.DueDefrag(f.Inputs(), nil); (due != nil) != (tt.want == "") {
			t.Errorf("%s: due is %+v", tt.why, due)
		}
	}
}

func TestDefragPausesClientsOnlyOnRequest(t *testing.T) {
	in := membership.NewFragmented(2).Inputs()
	if held := rollout.New(in, rollout.Rollout{Work: rollout.Defragment}).CanDefragment(in); len(held) != 1 ||
		!strings.HasSuffix(held[0].Next, "--allow-pause") {
		t.Errorf("without the flag: %+v", held)
	}
	if held := rollout.New(in, rollout.Rollout{Work: rollout.Defragment, AllowPause: true}).CanDefragment(in); len(held) > 0 {
		t.Errorf("with the flag: %v", held)
	}
}

func TestDefragWaitsForComparisonOnlyAfterOtherAbsences(t *testing.T) {
	f := membership.NewFragmented(3)
	f.In().View.Data = &membership.Data{At: membership.TestNow.Add(-time.Hour), Back: map[string]time.Time{"m-h2": membership.TestNow}}
	r := rollout.New(f.Inputs(), rollout.Rollout{Work: rollout.Defragment})
	if held := r.Refusals(f.Inputs(), "h3"); len(held) != 1 || held[0].Code != membership.DataUncompared {
		t.Errorf("h2 was away: %v", held)
	}
	if held := r.Done(rollout.Step{Do: rollout.MoveDone, Host: "h2"}, membership.TestNow, "",
		false).Refusals(f.Inputs(), "h3"); len(held) > 0 {
		t.Errorf("h2 has defragmented: %v", held)
	}
}

func TestDefragWaitsForOwnClients(t *testing.T) {
	f := membership.NewFragmented(3)
	f.Host("h2").Facts.Endpoint = &fitness.EndpointFacts{On: []string{"m-h2"}}
	for task, want := range map[rollout.Work][]string{rollout.Defragment: {"h2"}, rollout.RebootHost: nil} {
		f.In().Downtime = &membership.Downtime{Host: "h2", Member: "m-h2", Task: string(task)}
		if got := membership.ClientsOf(f.Inputs()); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", task, got, want)
		}
	}
}

func TestAutomaticDefrag(t *testing.T) {
	ended := func(work rollout.Work, state rollout.State, ago time.Duration) *rollout.Rollout {
		return &rollout.Rollout{Work: work, State: state, Ended: membership.TestNow.Add(-ago)}
	}
	same := func(*membership.Fleet) {}
	for _, tt := range []struct {
		why     string
		spoil   func(*membership.Fleet)
		last    *rollout.Rollout
		due     bool
		warning string
	}{
		{"fragmented", same, nil, true, ""},
		{"not fragmented", func(f *membership.Fleet) { f.Member("h2").DBInUse++ }, nil, false, ""},
		{"an old fleet", func(f *membership.Fleet) { f.In().Policy.Defrag = false }, nil, false, ""},
		{"dry-run", func(f *membership.Fleet) { f.In().Policy.Mode = membership.DryRun }, nil, false, "mode active would defragment"},
		{"mode lead", func(f *membership.Fleet) { f.In().Policy.Mode = membership.LeadOnly }, nil, false, "mode active would defragment"},
		{"paused", func(f *membership.Fleet) { f.In().Policy.Paused = &membership.Say{Value: true} }, nil, false, ""},
		{"restored", func(f *membership.Fleet) { f.In().View.ClusterID = "c2" }, nil, false, ""},
		{"a faulty etcd", func(f *membership.Fleet) { f.Member("h3").Version = "3.5.22" }, nil, false,
			"cannot defragment it: on h3, etcd 3.5.22"},
		{"nothing prunes", func(f *membership.Fleet) { f.Host("h2").Facts.ScheduledSnapshot = nil }, nil, false, "no snapshot schedule"},
		{"done today", same, ended(rollout.Defragment, rollout.Done, 23*time.Hour), false, ""},
		{"failed today", same, ended(rollout.Defragment, rollout.Stopped, 23*time.Hour), false, ""},
		{"done yesterday", same, ended(rollout.Defragment, rollout.Done, 24*time.Hour), true, ""},
		{"after reboots", same, ended(rollout.RebootHost, rollout.Done, 0), true, ""},
		{"an upgrade can continue", same, ended(rollout.RunProgram, rollout.Stopped, time.Hour), false, ""},
		{"a window is open", same, &rollout.Rollout{State: rollout.Done, Until: membership.TestNow.Add(time.Hour)}, false, ""},
	} {
		f := membership.NewFragmented(3)
		tt.spoil(f)
		r := rollout.DueDefrag(f.Inputs(), tt.last)
		if (r != nil) != tt.due || r != nil && (r.Validate() != nil || !slices.Equal(r.Left(), []string{"h1", "h2", "h3"})) {
			t.Errorf("%s: due is %+v", tt.why, r)
		}
		got := slices.DeleteFunc(membership.Decide(f.Inputs()).Warnings, func(w string) bool { return !strings.Contains(w, "h2 uses 55") })
		if (len(got) == 0) != (tt.warning == "") || !strings.Contains(fmt.Sprint(got), tt.warning) {
			t.Errorf("%s: got %q, want %q", tt.why, got, tt.warning)
		}
	}
	f := membership.NewFragmented(3)
	r := rollout.DueDefrag(f.Inputs(), nil)
	f.In().Policy.Mode = membership.DryRun
	if s := r.Next(f.Inputs(), rollout.Ran{}); s.Do != rollout.MoveStop {
		t.Errorf("after a change to dry-run: %+v", s)
	}
}
