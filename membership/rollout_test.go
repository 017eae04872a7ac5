package membership

import (
	"cmp"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

// rolling is a fleet in which a rollout is carried out. Its hosts do what a test wants.
type rolling struct {
	*fleet
	t       *testing.T
	r       Rollout
	program map[string]Ran
	worked  []string // hosts, in the order of their work
	off     string   // a host that somebody switched off
	// order carries out the order on a host that is in maintenance. It reports whether the controller
	// knows that it was given.
	order func(host string) bool
	// later is done some ticks from now.
	later map[int]func()
	tick  int
}

func newRolling(t *testing.T, r Rollout) *rolling {
	w := &rolling{fleet: newFleet(3, 1), t: t, program: map[string]Ran{}, later: map[int]func(){}}
	for i := range w.in.View.Hosts {
		f := &w.in.View.Hosts[i].Facts
		f.System.BootID, f.Server = "boot 1", &fitness.ServerFacts{Running: true}
	}
	w.in.Policy.Mode = Active
	r.By, r.For, r.Soak = "anna", fitness.Duration(5*time.Minute), fitness.Duration(time.Minute)
	w.r = NewRollout(w.inputs(), r)
	if err := w.r.Validate(); err != nil {
		t.Fatal(err)
	}
	w.order = func(host string) bool { w.reboot(host, 3); return true }
	return w
}

// reboot takes some ticks. If the host led, another voter does.
func (w *rolling) reboot(host string, ticks int) {
	w.worked = append(w.worked, host)
	w.answers(host, false)
	w.later[w.tick+ticks] = func() {
		w.host(host).Facts.System.BootID += "1"
		w.answers(host, true)
	}
}

func (w *rolling) answers(host string, yes bool) {
	w.host(host).Reachable = yes
	if w.in.View.voterOn(host) == nil {
		return
	}
	w.member(host).Responding = yes
}

func (w *rolling) lead(host string) {
	for i := range w.in.View.Members {
		w.in.View.Members[i].Leader = "m-" + host
	}
}

// step decides and does one thing, some seconds after the last one.
func (w *rolling) step() RolloutStep {
	w.tick++
	w.in.Now = w.in.Now.Add(10 * time.Second)
	w.in.View.At = w.in.Now
	if do := w.later[w.tick]; do != nil {
		do()
	}
	in := w.inputs()
	down := 0
	for _, h := range in.View.Hosts {
		if in.View.isSilent(h.Name) && h.Name != w.off {
			down++
		}
	}
	if down > 1 {
		w.t.Fatalf("%d hosts are down at once", down)
	}
	s := w.r.Next(in, w.program[in.onPurpose()])
	before, given := "", false
	switch s.Do {
	case MoveWait:
		return s
	case MoveBegin, MoveOrder:
		if held := CanGoDown(in, s.Host, w.r.ID); len(held) > 0 {
			w.t.Fatalf("%s goes down although the fleet needs it: %v", s.Host, held)
		}
		if in.View.Leader() == "m-"+s.Host {
			w.lead(map[bool]string{true: "h2", false: "h1"}[s.Host == "h1"])
		}
		before = w.host(s.Host).Facts.System.BootID
		if w.r.Work == RunProgram {
			before = w.program[s.Host].Run
		}
		d := Downtime{Host: s.Host, By: w.r.ID, Task: w.r.Task()}.Begin(in, w.r.For.Std())
		w.in.Downtime = &d
		w.r = w.r.Done(s, in.Now, before, false)
		given = w.order(s.Host)
	case MoveBack, MoveSkip, MovePass:
		if w.r.tookDown(in, s.Host) {
			w.in.Downtime = nil
		}
	}
	w.r = w.r.Done(s, in.Now, before, given)
	return s
}

// onPurpose is the host that is in maintenance, or "".
func (in Inputs) onPurpose() string {
	if in.Downtime == nil {
		return ""
	}
	return in.Downtime.Host
}

func (w *rolling) run() Rollout {
	for range 2000 {
		if w.step(); w.r.State != RolloutRuns {
			return w.r
		}
	}
	w.t.Fatalf("it does not end: %+v", w.r)
	return w.r
}

func TestRolloutGoesHostByHost(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	w.lead("h2")
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h4", "h1", "h3", "h2"}) {
		t.Errorf("%s: %s; worked on %v: the host without a vote comes first, the leader last", r.State, r.Why, w.worked)
	}
	w = newRolling(t, Rollout{Work: RebootHost, To: &Upgrade{K3s, "v1.36.4+k3s1"}})
	if h := w.r.nextHost(w.inputs()); h.Host != "h2" {
		t.Errorf("%s comes first; for Kubernetes it is a server that does not lead", h.Host)
	}
	w = newRolling(t, Rollout{Work: RestartEtcd})
	w.order = func(host string) bool { w.worked = append(w.worked, host); return true }
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h2", "h3", "h1"}) {
		t.Errorf("%s: %s; restarted %v; h4 has no etcd", r.State, r.Why, w.worked)
	}
	w = newRolling(t, Rollout{Work: RebootHost, WhenRequired: true})
	w.host("h3").Facts.System.NeedsReboot = "linux-image"
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h3"}) {
		t.Errorf("%s: %s; rebooted %v; only h3 needs it", r.State, r.Why, w.worked)
	}
}

func TestPauseHoldsARollout(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	pause := func() { w.in.Policy.Paused = &Say{Value: true, By: "ben", At: w.in.Now} }
	expectHeld := func(worked ...string) {
		t.Helper()
		var s RolloutStep
		for range 500 { // longer than the next host's timeout
			s = w.step()
		}
		const why = "paused by ben, so no further host begins: suffrage resume"
		if s.Why != why || w.r.State != RolloutRuns || w.r.Current() != nil || w.in.Downtime != nil || !slices.Equal(w.worked, worked) {
			t.Fatalf("%+v; rebooted %v, want %v; %+v", s, w.worked, worked, w.r)
		}
	}
	w.step()
	pause()
	expectHeld("h4")

	w.r.StopBy = "anna"
	if r := w.run(); r.State != RolloutStopped {
		t.Fatalf("a held rollout cannot be stopped: %+v", r)
	}
	w.r = w.r.Continue(NewRollout(w.inputs(), w.r))
	if s := w.step(); s.Do != MoveBegin {
		t.Fatalf("the owner continued it during the pause, but: %+v", s)
	}
	pause()
	expectHeld("h4", "h2")

	w.in.Policy.Paused.Value = false
	if r := w.run(); r.State != RolloutDone || len(w.worked) != 4 {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

func TestWorkThatSettingsDoNotAllow(t *testing.T) {
	able := fitness.Facts{Server: &fitness.ServerFacts{}}
	for _, tt := range []struct {
		work  Work
		facts fitness.Facts
		want  string
	}{
		{RebootHost, able, ""},
		{RebootHost, fitness.Facts{System: fitness.System{NoReboot: true}}, "agent.reboot is not true in the settings of h1"},
		{RestartEtcd, able, ""},
		{RestartEtcd, fitness.Facts{}, "agent.unit is not set in the settings of h1"},
		{RestartEtcd, fitness.Facts{ServerError: "the bus does not answer"}, ""},
		{RunProgram, fitness.Facts{System: fitness.System{NoReboot: true}}, ""},
	} {
		h := Host{Name: "h1", Reachable: true, Facts: tt.facts}
		if got, _, _ := strings.Cut(tt.work.Unable(h), ":"); got != tt.want {
			t.Errorf("%s with %+v: %q, want %q", tt.work, tt.facts, got, tt.want)
		}
		if h.Reachable = false; tt.work.Unable(h) != "" {
			t.Errorf("%s: nobody knows the settings of a host that does not answer", tt.work)
		}
	}
}

// With a version, a rollout stops after the first host that does not run it, or that shows why the fleet
// cannot go there.
func TestRolloutLooksAtVersions(t *testing.T) {
	for _, tt := range []struct {
		why      string
		software map[string]string // what a host gets, else 0.3.0
		etcd     map[string]string
		worked   int
		want     string
	}{
		{"all get it", nil, nil, 4, ""},
		{"the program did nothing on h2", map[string]string{"h2": "0.2.0"}, nil, 2,
			"h2 has done its work, but it runs 0.2.0 and not suffrage 0.3.0"},
		{"h2 gets an etcd that is too new for the others", nil, map[string]string{"h2": "3.9.0"}, 2, "version-skew(h1)"},
		{"the last host gets an older etcd", nil, map[string]string{"h1": "3.7.2"}, 4, "older-version(h2)"},
	} {
		w := newRolling(t, Rollout{Work: RebootHost, To: &Upgrade{"suffrage", "0.3.0"}})
		w.order = func(host string) bool {
			w.reboot(host, 3)
			w.host(host).Software = cmp.Or(tt.software[host], "0.3.0")
			if v := tt.etcd[host]; v != "" {
				w.member(host).Version = v
			}
			return true
		}
		r := w.run()
		if want := map[bool]RolloutState{true: RolloutDone, false: RolloutStopped}[tt.want == ""]; r.State != want ||
			!strings.Contains(r.Why, tt.want) || len(w.worked) != tt.worked {
			t.Errorf("%s: %s after %v: %s", tt.why, r.State, w.worked, r.Why)
		}
	}
}

// A rollout stops at the first host that does not come back healthy. Continued, it does no work twice.
func TestRolloutStopsAndGoesOn(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	w.order = func(host string) bool { w.reboot(host, map[string]int{"h2": 60}[host]+3); return true }
	r := w.run()
	if r.State != RolloutStopped || !strings.Contains(r.Why, "h2 did not come back healthy within 5m0s") ||
		!slices.Equal(w.worked, []string{"h4", "h2"}) || w.in.onPurpose() != "h2" {
		t.Fatalf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w.in.View.Hosts = append(w.in.View.Hosts, *w.host("h4"))
	joined := &w.in.View.Hosts[len(w.in.View.Hosts)-1]
	joined.Name = "h5"
	again := NewRollout(w.inputs(), Rollout{Work: RebootHost, By: "ben", For: r.For, Soak: r.Soak})
	restart, late, window := again, again, again
	restart.Work, late.Begun, window.Until = RestartEtcd, again.Begun.Add(25*time.Hour), again.Begun.Add(time.Hour)
	if !again.Continues(r) || restart.Continues(r) || late.Continues(r) || window.Continues(r) {
		t.Error("only the same command continues it, on the same day")
	}
	for tick, do := range w.later { // h2 is repaired
		if tick > w.tick {
			do()
			delete(w.later, tick)
		}
	}
	w.r = r.Continue(again)
	if r := w.run(); r.State != RolloutDone || r.By != "ben" || !slices.Equal(w.worked, []string{"h4", "h2", "h5", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// The data of a voter that came back are compared later than --for. Its downtime ends before that, and the
// next host waits for it.
func TestRolloutWaitsForTheComparison(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	d := &Data{At: testNow, Back: map[string]time.Time{}}
	for _, m := range w.in.View.Members {
		d.Hashes = append(d.Hashes, MemberHash{m.ID, "a1b2c3d4"})
	}
	w.in.View.Data = d
	w.order = func(host string) bool {
		if w.reboot(host, 3); host != "h4" {
			d.Back["m-"+host] = w.in.Now.Add(time.Minute)
			w.later[w.tick+60] = func() { delete(d.Back, "m-"+host) } // after ten minutes
		}
		return true
	}
	waited := false
	for w.r.State == RolloutRuns && w.tick < 2000 {
		s := w.step()
		waited = waited || s.Do == MoveWait && w.in.Downtime == nil && strings.HasPrefix(s.Why, "data-uncompared(h2)")
	}
	if w.r.State != RolloutDone || !waited || len(w.worked) != 4 {
		t.Errorf("%s: %s; rebooted %v; waited after h2: %v", w.r.State, w.r.Why, w.worked, waited)
	}
}

// Once a host was back, trouble in its soak begins the soak again. Only trouble that lasts stops the rollout.
func TestRolloutSoaksAgain(t *testing.T) {
	for _, tt := range []struct {
		ticks int // of trouble
		want  RolloutState
	}{{3, RolloutDone}, {40, RolloutStopped}} {
		w := newRolling(t, Rollout{Work: RebootHost})
		w.r.Soak = 4 * w.r.For
		for w.r.Current() == nil || w.r.Current().Back.IsZero() {
			w.step()
		}
		w.later[w.tick+2*30] = func() { w.answers("h4", false) } // twice --for
		w.later[w.tick+2*30+tt.ticks] = func() { w.answers("h4", true) }
		if r := w.run(); r.State != tt.want ||
			tt.want == RolloutStopped && !strings.Contains(r.Why, "h4 did not come back healthy within 5m0s") {
			t.Errorf("after %d ticks of trouble: %s: %s; rebooted %v", tt.ticks, r.State, r.Why, w.worked)
		}
	}
}

func TestRolloutRunsPrograms(t *testing.T) {
	w := newRolling(t, Rollout{Work: RunProgram, Program: "upgrade"})
	fails, reboots := true, false
	w.order = func(host string) bool {
		w.worked = append(w.worked, host)
		run := fmt.Sprintf("run %d", len(w.worked))
		w.program[host] = Ran{Run: run, Runs: true}
		w.later[w.tick+4] = func() {
			w.program[host] = Ran{Run: run}
			if host == "h2" && fails {
				w.program[host] = Ran{Run: run, Failed: "exit status 3"}
			}
			if reboots {
				w.program[host] = Ran{}
			}
		}
		return true
	}
	r := w.run()
	if r.State != RolloutStopped || !strings.Contains(r.Why, "upgrade failed on h2: exit status 3") ||
		!slices.Equal(w.worked, []string{"h4", "h2"}) {
		t.Fatalf("%s: %s; ran on %v", r.State, r.Why, w.worked)
	}
	fails = false
	w.lead("h2") // else it would be the last
	w.r = r.Continue(NewRollout(w.inputs(), r))
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h4", "h2", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; ran on %v: a program that failed runs again", r.State, r.Why, w.worked)
	}
	reboots, w.r = true, NewRollout(w.inputs(), r)
	if r := w.run(); r.State != RolloutStopped || !strings.Contains(r.Why, "upgrade failed on h4: the host rebooted meanwhile") {
		t.Errorf("%s: %s", r.State, r.Why)
	}
}

// A host that the owner has given up and removed does not stop the rollout any more.
func TestRolloutGoesOnWithoutADeadHost(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	w.order = func(host string) bool { w.reboot(host, map[string]int{"h4": 3000}[host]+3); return true }
	r := w.run()
	w.in.View.Hosts = slices.DeleteFunc(w.in.View.Hosts, func(h Host) bool { return h.Name == "h4" })
	w.r = r.Continue(NewRollout(w.inputs(), r))
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h4", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// A host whose work failed stays in maintenance. If its owner has done the work by hand, or the host has gone, it
// does not keep the others from going on.
func TestRolloutGoesOnAfterARepair(t *testing.T) {
	for _, tt := range []struct {
		host   string
		repair func(w *rolling)
		want   HostState
	}{
		{"h2", func(w *rolling) { w.host("h2").Facts.System.NeedsReboot = "" }, HostSkipped},
		{"h4", func(w *rolling) { w.off = "h4"; w.answers("h4", false) }, HostPassed},
	} {
		w := newRolling(t, Rollout{Work: RebootHost, WhenRequired: true})
		for _, name := range []string{"h1", "h2", "h3", "h4"} {
			w.host(name).Facts.System.NeedsReboot = "linux-image"
		}
		w.order = func(host string) bool {
			if host != tt.host {
				w.reboot(host, 3)
				w.host(host).Facts.System.NeedsReboot = ""
			}
			return true
		}
		for w.in.onPurpose() != tt.host {
			w.step()
		}
		w.r = w.r.Done(RolloutStep{Do: MoveStop, Host: tt.host, Why: "it failed", Again: true}, w.in.Now, "", false)
		w.r = w.r.Continue(NewRollout(w.inputs(), w.r))
		tt.repair(w)
		r := w.run()
		if i := slices.IndexFunc(r.Hosts, func(h RolloutHost) bool { return h.Host == tt.host }); r.State != RolloutDone ||
			r.Hosts[i].State != tt.want || w.in.Downtime != nil {
			t.Errorf("%s: %s: %s; %+v, down %v", tt.host, r.State, r.Why, r.Hosts, w.in.Downtime)
		}
	}
}

// An order that had no effect is given again when the rollout is continued.
func TestRolloutGivesAnOrderAgain(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	first := true
	w.order = func(host string) bool {
		if !first || host != "h2" {
			w.reboot(host, 3)
		}
		first = first && host != "h2"
		return true
	}
	r := w.run()
	if r.State != RolloutStopped || !strings.Contains(r.Why, "h2 did not come back healthy within 5m0s: it has not rebooted yet") {
		t.Fatalf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w.r = r.Continue(NewRollout(w.inputs(), r))
	if r := w.run(); r.State != RolloutDone || !slices.Equal(w.worked, []string{"h4", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// Orders that nobody answers are repeated only until --for is over.
func TestRolloutGivesUpAnOrder(t *testing.T) {
	w := newRolling(t, Rollout{Work: RestartEtcd})
	orders := 0
	w.order = func(string) bool { orders++; return false }
	if r := w.run(); r.State != RolloutStopped || !strings.Contains(r.Why, "its etcd has not restarted yet") || orders < 2 || orders > 5 {
		t.Errorf("%s: %s; %d orders", r.State, r.Why, orders)
	}
}

// A host without a vote does not keep the others waiting. A voter does, with the reason.
func TestRolloutPassesOver(t *testing.T) {
	for _, tt := range []struct {
		why   string
		spoil func(*rolling)
		state RolloutState
		want  string
	}{
		{"a standby is off", func(w *rolling) {
			w.off = "h4"
			w.answers("h4", false)
		}, RolloutDone, "3 of 4 hosts done; h4 was passed over: its agent does not answer"},
		{"a standby comes back soon", func(w *rolling) {
			w.answers("h4", false)
			w.later[3] = func() { w.answers("h4", true) }
		}, RolloutDone, "4 of 4 hosts done"},
		{"a standby may not reboot", func(w *rolling) {
			w.host("h4").Facts.System.NoReboot = true
		}, RolloutDone, "3 of 4 hosts done; h4 was passed over: agent.reboot is not true in the settings of h4"},
		{"a voter may not reboot", func(w *rolling) {
			w.host("h2").Facts.System.NoReboot = true
		}, RolloutStopped, "h2 could not begin for 1h0m0s: agent.reboot is not true in the settings of h2"},
		{"a voter's agent is down", func(w *rolling) {
			w.off = "h2"
			w.host("h2").Reachable = false
		}, RolloutStopped, "h2 could not begin for 1h0m0s: its agent does not answer"},
		{"two voters", func(w *rolling) {
			w.in.View.Members = w.in.View.Members[:2]
		}, RolloutStopped,
			"nothing can be written: the cluster has 2 voters, and 2 must answer; give other hosts a vote: suffrage target 3"},
	} {
		w := newRolling(t, Rollout{Work: RebootHost})
		tt.spoil(w)
		if r := w.run(); r.State != tt.state || !strings.Contains(r.Why+"\n"+r.Progress(), tt.want) {
			t.Errorf("%s: %s: %s; %s", tt.why, r.State, r.Why, r.Progress())
		}
	}
	w := newRolling(t, Rollout{Work: RebootHost})
	w.in.View.Members = w.in.View.Members[:2]
	if w.run(); w.in.Now.Sub(testNow) > 30*time.Minute {
		t.Errorf("it stops at %s, although nothing changes while it waits", w.in.Now)
	}
}

// After an upgrade of Suffrage the agents are new, and etcd runs the old program until it restarts.
func TestRestartAfterAnUpgrade(t *testing.T) {
	w := newRolling(t, Rollout{Work: RestartEtcd, To: &Upgrade{"suffrage", "0.3.0"}})
	for i := range w.in.View.Hosts {
		w.in.View.Hosts[i].Software = "0.3.0"
	}
	w.order = func(host string) bool { w.worked = append(w.worked, host); return true }
	if r := w.run(); r.State != RolloutDone || len(w.worked) != 3 {
		t.Errorf("%s: %s; restarted %v", r.State, r.Why, w.worked)
	}
}

// A pause holds every rollout. Dry-run holds only one that began by itself.
func TestWindowHeedsTheOwner(t *testing.T) {
	for _, window := range []bool{true, false} {
		for _, tt := range []struct {
			say   func(*Policy)
			want  string
			holds bool
		}{
			{func(p *Policy) { p.Mode = DryRun }, "dry-run", window},
			{func(p *Policy) { p.Paused = &Say{Value: true, By: "ben"} }, "paused by ben", true},
		} {
			w := newRolling(t, Rollout{Work: RebootHost})
			if window {
				w.r.Until = testNow.Add(time.Hour)
			}
			for w.r.Current() == nil && w.tick < 100 {
				w.step()
			}
			tt.say(&w.in.Policy)
			waited := false
			for w.r.State == RolloutRuns && w.tick < 500 {
				s := w.step()
				waited = waited || s.Do == MoveWait && strings.Contains(s.Why, tt.want)
			}
			if want := map[bool]int{true: 1, false: 4}[tt.holds]; len(w.worked) != want || waited != tt.holds {
				t.Errorf("%s, in a window %v: %s; rebooted %v", tt.want, window, w.r.Why, w.worked)
			}
		}
	}
}

func TestRolloutStopsWhenAsked(t *testing.T) {
	w := newRolling(t, Rollout{Work: RebootHost})
	for w.r.Current() == nil {
		w.step()
	}
	w.r.StopBy = "ben"
	if r := w.run(); r.State != RolloutStopped || r.Why != "stopped by ben" || len(w.worked) != 1 || w.in.Downtime != nil {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w = newRolling(t, Rollout{Work: RebootHost, Until: testNow.Add(time.Minute)})
	if r := w.run(); r.State != RolloutStopped || !strings.Contains(r.Why, "window is over") || len(w.worked) != 1 {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// Whatever becomes of the controllers and their orders, every host reboots, and one at a time.
func TestRolloutSurvivesControllers(t *testing.T) {
	seeds := int64(200)
	if testing.Short() {
		seeds = 40
	}
	for seed := range seeds {
		rng := rand.New(rand.NewSource(seed))
		w := newRolling(t, Rollout{Work: RebootHost})
		w.r.For = fitness.Duration(time.Hour) // many orders get lost
		w.order = func(host string) bool {
			if rng.Intn(3) > 0 { // else the controller died before it gave the order
				w.reboot(host, 1+rng.Intn(10))
			}
			return false // or before it could write that down
		}
		r := w.run()
		rebooted := slices.Compact(slices.Sorted(slices.Values(w.worked)))
		if r.State != RolloutDone || len(rebooted) != 4 {
			t.Fatalf("seed %d: %s: %s; rebooted %v", seed, r.State, r.Why, w.worked)
		}
	}
}

// The answer to the order is lost. After a reboot the host looks as if it never had the order.
func TestRolloutRepeatsNoProgramAfterAReboot(t *testing.T) {
	w := newRolling(t, Rollout{Work: RunProgram, Program: "upgrade"})
	w.order = func(host string) bool { w.worked = append(w.worked, host); return false }
	for _, stage := range []struct {
		what, bootID string
		continues    bool
		orders       int
		want         RolloutState
	}{
		{"the order is repeated in the same boot", "boot 1", false, 2, RolloutRuns},
		{"the agent has just started", "", false, 0, RolloutRuns},
		{"the host has rebooted", "boot 2", false, 0, RolloutStopped},
		{"the owner repeats the command", "boot 2", true, 2, RolloutRuns},
		{"the owner has rebooted the host, and repeats the command", "boot 3", true, 1, RolloutRuns},
		{"the host has rebooted again", "boot 4", false, 0, RolloutStopped},
	} {
		w.host("h4").Facts.System.BootID, w.worked = stage.bootID, nil
		if stage.continues {
			w.r = w.r.Continue(NewRollout(w.inputs(), w.r))
		}
		for i := 0; i < 10 && w.r.State == RolloutRuns; i++ {
			w.step()
		}
		rebooted := strings.Contains(w.r.Why, "the host rebooted meanwhile")
		if len(w.worked) != stage.orders || w.r.State != stage.want || rebooted != (stage.want == RolloutStopped) {
			t.Errorf("%s: %d orders, want %d; %s: %s", stage.what, len(w.worked), stage.orders, w.r.State, w.r.Why)
		}
	}
}
