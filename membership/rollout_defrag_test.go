package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

func TestFragmented(t *testing.T) {
	for _, tt := range []struct {
		size, inUse int64
		want        bool
	}{
		{100 << 20, 55 << 20, true},
		{100 << 20, 55<<20 + 1, false},
		{100<<20 - 1, 1 << 20, false},
		{1 << 30, 0, false},
	} {
		if got := Fragmented(tt.size, tt.inUse); got != tt.want {
			t.Errorf("%d of %d bytes in use: got %v", tt.inUse, tt.size, got)
		}
	}
}

func TestDefragUnsafe(t *testing.T) {
	for version, want := range map[string]string{
		"3.3.27": "fixed in 3.4.38", "3.4.37": "fixed in 3.4.38", "3.4.38": "",
		"3.5.0": "fixed in 3.5.23", "3.5.22": "fixed in 3.5.23", "3.5.23": "",
		"3.6.0-rc.1": "fixed in 3.6.5", "3.6.4": "fixed in 3.6.5", "3.6.5": "", "3.7.0": "",
		"": "nobody knows", "3.6": "nobody knows", "\x1b[2J": "nobody knows",
	} {
		if got := DefragUnsafe(version); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", version, got, want)
		}
	}
}

// newFragmented is an active fleet with one standby, in which only h2 is just over the limit.
func newFragmented(voters int) *fleet {
	f := newFleet(voters, 1)
	f.in.Policy.Mode, f.in.Policy.Defrag = Active, true
	for i := range f.in.View.Hosts {
		facts := &f.in.View.Hosts[i].Facts
		facts.Defrag, facts.Server = true, &fitness.ServerFacts{Running: true}
		facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: testNow.Add(time.Hour).UnixMicro()}
	}
	for i := range f.in.View.Members {
		f.in.View.Members[i].DBInUse = 56 << 20
	}
	f.member("h2").DBInUse = 55 << 20
	return f
}

func TestDefragRefusals(t *testing.T) {
	down := func(host string) *Downtime {
		return &Downtime{Host: host, By: "ben", Since: testNow, Until: testNow.Add(time.Hour)}
	}
	for _, tt := range []struct {
		why   string
		spoil func(*fleet)
		want  string
		do    Move // of a rollout that has begun; h2 is its first host
	}{
		{"healthy", func(*fleet) {}, "", MoveBegin},
		{"a faulty etcd", func(f *fleet) { f.member("h2").Version = "3.5.22" }, "unsafe-version(h2)", MoveStop},
		{"a later host has one", func(f *fleet) { f.member("h1").Version = "3.6.4" }, "unsafe-version(h1)", MoveBegin},
		{"just enough room", func(f *fleet) { f.host("h2").Facts.DiskFree = 189 << 20 }, "", MoveBegin},
		{"no room", func(f *fleet) { f.host("h2").Facts.DiskFree = 188 << 20 }, "disk-space(h2)", MoveStop},
		{"unknown room", func(f *fleet) { f.host("h2").Facts.Disk = "" }, "disk-space(h2)", MoveWait},
		{"an old standby", func(f *fleet) { f.host("h4").Facts.Defrag = false }, "version-skew(h4)", MoveBegin},
		{"a standby is off", func(f *fleet) { f.host("h4").Reachable = false }, "", MoveBegin},
		{"but its controller runs", func(f *fleet) {
			f.host("h4").Reachable, f.in.Controllers = false, []string{"h4"}
		}, "version-skew(h4)", MoveBegin},
		{"a swap", func(f *fleet) { f.in.Open = &Operation{ID: "op-1", Out: "h3", In: "h4"} }, "operation-open", MoveWait},
		{"a reboot", func(f *fleet) { f.in.Downtime = down("h4") }, "down-on-purpose(h4)", MoveWait},
		{"its own upgrade", func(f *fleet) { f.host("h2").Node = &Node{Upgrade: "apply-k3s"} }, "voter-not-responding(h2)", MoveWait},
		{"another voter is silent", func(f *fleet) { f.member("h3").Responding = false }, "voter-down(h3)", MoveWait},
		{"it lags", func(f *fleet) { f.member("h2").RaftIndex = 100 }, "voter-lagging(h2)", MoveWait},
		{"it saves a snapshot", func(f *fleet) { f.host("h2").Facts.ScheduledSnapshot.Running = true }, "snapshot-due(h2)", MoveWait},
		{"an alarm", func(f *fleet) { f.in.View.Alarms = []Alarm{{"m-h1", "NOSPACE"}} }, "alarm(NOSPACE)", MoveWait},
	} {
		f := newFragmented(3)
		r := NewRollout(f.inputs(), Rollout{Work: Defragment})
		tt.spoil(f)
		held := r.CanDefragment(f.inputs())
		if (len(held) == 0) != (tt.want == "") || !strings.Contains(fmt.Sprint(held), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.why, held, tt.want)
		}
		if s := r.Next(f.inputs(), Ran{}); s.Do != tt.do || s.Host != "h2" {
			t.Errorf("%s: got %+v, want %s", tt.why, s, tt.do)
		}
		if due := DueDefrag(f.inputs(), nil); (due != nil) != (tt.want == "") {
			t.Errorf("%s: due is %+v", tt.why, due)
		}
	}
}

func TestDefragPausesClientsOnlyOnRequest(t *testing.T) {
	in := newFragmented(2).inputs()
	if held := NewRollout(in, Rollout{Work: Defragment}).CanDefragment(in); len(held) != 1 ||
		!strings.HasSuffix(held[0].Next, "--allow-pause") {
		t.Errorf("without the flag: %+v", held)
	}
	if held := NewRollout(in, Rollout{Work: Defragment, AllowPause: true}).CanDefragment(in); len(held) > 0 {
		t.Errorf("with the flag: %v", held)
	}
}

func TestDefragWaitsForComparisonOnlyAfterOtherAbsences(t *testing.T) {
	f := newFragmented(3)
	f.in.View.Data = &Data{At: testNow.Add(-time.Hour), Back: map[string]time.Time{"m-h2": testNow}}
	r := NewRollout(f.inputs(), Rollout{Work: Defragment})
	if held := r.Refusals(f.inputs(), "h3"); len(held) != 1 || held[0].Code != DataUncompared {
		t.Errorf("h2 was away: %v", held)
	}
	if held := r.Done(RolloutStep{Do: MoveDone, Host: "h2"}, testNow, "", false).Refusals(f.inputs(), "h3"); len(held) > 0 {
		t.Errorf("h2 has defragmented: %v", held)
	}
}

func TestDefragWaitsForOwnClients(t *testing.T) {
	f := newFragmented(3)
	f.host("h2").Facts.Endpoint = &fitness.EndpointFacts{On: []string{"m-h2"}}
	for task, want := range map[Work][]string{Defragment: {"h2"}, RebootHost: nil} {
		f.in.Downtime = &Downtime{Host: "h2", Member: "m-h2", Task: string(task)}
		if got := ClientsOf(f.inputs()); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", task, got, want)
		}
	}
}

func TestAutomaticDefrag(t *testing.T) {
	ended := func(work Work, state RolloutState, ago time.Duration) *Rollout {
		return &Rollout{Work: work, State: state, Ended: testNow.Add(-ago)}
	}
	same := func(*fleet) {}
	for _, tt := range []struct {
		why     string
		spoil   func(*fleet)
		last    *Rollout
		due     bool
		warning string
	}{
		{"fragmented", same, nil, true, ""},
		{"not fragmented", func(f *fleet) { f.member("h2").DBInUse++ }, nil, false, ""},
		{"an old fleet", func(f *fleet) { f.in.Policy.Defrag = false }, nil, false, ""},
		{"dry-run", func(f *fleet) { f.in.Policy.Mode = DryRun }, nil, false, "mode active would defragment"},
		{"mode lead", func(f *fleet) { f.in.Policy.Mode = LeadOnly }, nil, false, "mode active would defragment"},
		{"paused", func(f *fleet) { f.in.Policy.Paused = &Say{Value: true} }, nil, false, ""},
		{"restored", func(f *fleet) { f.in.View.ClusterID = "c2" }, nil, false, ""},
		{"a faulty etcd", func(f *fleet) { f.member("h3").Version = "3.5.22" }, nil, false, "cannot defragment it: on h3, etcd 3.5.22"},
		{"nothing prunes", func(f *fleet) { f.host("h2").Facts.ScheduledSnapshot = nil }, nil, false, "no snapshot schedule"},
		{"done today", same, ended(Defragment, RolloutDone, 23*time.Hour), false, ""},
		{"failed today", same, ended(Defragment, RolloutStopped, 23*time.Hour), false, ""},
		{"done yesterday", same, ended(Defragment, RolloutDone, 24*time.Hour), true, ""},
		{"after reboots", same, ended(RebootHost, RolloutDone, 0), true, ""},
		{"an upgrade can continue", same, ended(RunProgram, RolloutStopped, time.Hour), false, ""},
		{"a window is open", same, &Rollout{State: RolloutDone, Until: testNow.Add(time.Hour)}, false, ""},
	} {
		f := newFragmented(3)
		tt.spoil(f)
		r := DueDefrag(f.inputs(), tt.last)
		if (r != nil) != tt.due || r != nil && (r.Validate() != nil || !slices.Equal(r.Left(), []string{"h1", "h2", "h3"})) {
			t.Errorf("%s: due is %+v", tt.why, r)
		}
		got := only(Decide(f.inputs()).Warnings, func(w string) bool { return strings.Contains(w, "h2 uses 55") })
		if (len(got) == 0) != (tt.warning == "") || !strings.Contains(fmt.Sprint(got), tt.warning) {
			t.Errorf("%s: got %q, want %q", tt.why, got, tt.warning)
		}
	}
	f := newFragmented(3)
	r := DueDefrag(f.inputs(), nil)
	f.in.Policy.Mode = DryRun
	if s := r.Next(f.inputs(), Ran{}); s.Do != MoveStop {
		t.Errorf("after a change to dry-run: %+v", s)
	}
}
