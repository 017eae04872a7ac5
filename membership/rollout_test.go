package membership_test

import (
	"cmp"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// rolling is a fleet in which a rollout is carried out. Its hosts do what a test wants.
type rolling struct {
	*membership.Fleet
	t       *testing.T
	r       rollout.Rollout
	program map[string]rollout.Ran
	worked  []string // hosts, in the order of their work
	off     string   // a host that somebody switched off
	// order carries out the order on a host that is in maintenance. It reports whether the controller
	// knows that it was given.
	order func(host string) bool
	// later is done some ticks from now.
	later map[int]func()
	tick  int
}

func newRolling(t *testing.T, r rollout.Rollout) *rolling {
	w := &rolling{Fleet: membership.NewFleet(3, 1), t: t, program: map[string]rollout.Ran{}, later: map[int]func(){}}
	for i := range w.In().View.Hosts {
		f := &w.In().View.Hosts[i].Facts
		f.System.BootID, f.Server = "boot 1", &fitness.ServerFacts{Running: true}
	}
	w.In().Policy.Mode = membership.Active
	r.By, r.For, r.Soak = "anna", fitness.Duration(5*time.Minute), fitness.Duration(time.Minute)
	w.r = rollout.New(w.Inputs(), r)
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
		w.Host(host).Facts.System.BootID += "1"
		w.answers(host, true)
	}
}

func (w *rolling) answers(host string, yes bool) {
	w.Host(host).Reachable = yes
	if w.In().View.VoterOn(host) == nil {
		return
	}
	w.Member(host).Responding = yes
}

func (w *rolling) lead(host string) {
	for i := range w.In().View.Members {
		w.In().View.Members[i].Leader = "m-" + host
	}
}

// step decides and does one thing, some seconds after the last one.
func (w *rolling) step() rollout.Step {
	w.tick++
	w.In().Now = w.In().Now.Add(10 * time.Second)
	w.In().View.At = w.In().Now
	if do := w.later[w.tick]; do != nil {
		do()
	}
	in := w.Inputs()
	down := 0
	for _, h := range in.View.Hosts {
		if in.View.IsSilent(h.Name) && h.Name != w.off {
			down++
		}
	}
	if down > 1 {
		w.t.Fatalf("%d hosts are down at once", down)
	}
	s := w.r.Next(in, w.program[onPurpose(in)])
	before, given := "", false
	switch s.Do {
	case rollout.MoveWait:
		return s
	case rollout.MoveBegin, rollout.MoveOrder:
		held := membership.CanGoDown(in, s.Host, w.r.ID)
		if held = membership.WithoutAcceptedCrashes(held, membership.UnsteadyVoters(in)); len(held) > 0 {
			w.t.Fatalf("%s goes down although the fleet needs it: %v", s.Host, held)
		}
		if in.View.Leader() == "m-"+s.Host {
			w.lead(map[bool]string{true: "h2", false: "h1"}[s.Host == "h1"])
		}
		before = w.Host(s.Host).Facts.System.BootID
		if w.r.Work == rollout.RunProgram {
			before = w.program[s.Host].Run
		}
		d := membership.Downtime{Host: s.Host, By: w.r.ID, Task: w.r.Task()}.Begin(in, w.r.For.Std())
		w.In().Downtime = &d
		w.r = w.r.Done(s, in.Now, before, false)
		given = w.order(s.Host)
	case rollout.MoveBack, rollout.MoveSkip, rollout.MovePass:
		if d := in.DowntimeOf(s.Host); d != nil && d.By == w.r.ID {
			w.In().Downtime = nil
		}
	}
	w.r = w.r.Done(s, in.Now, before, given)
	return s
}

// onPurpose is the host that is in maintenance, or "".
func onPurpose(in membership.Inputs) string {
	if in.Downtime == nil {
		return ""
	}
	return in.Downtime.Host
}

func (w *rolling) run() rollout.Rollout {
	for range 2000 {
		if w.step(); w.r.State != rollout.Running {
			return w.r
		}
	}
	w.t.Fatalf("it does not end: %+v", w.r)
	return w.r
}

func TestRolloutGoesHostByHost(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.lead("h2")
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h4", "h1", "h3", "h2"}) {
		t.Errorf("%s: %s; worked on %v: the host without a vote comes first, the leader last", r.State, r.Why, w.worked)
	}
	w = newRolling(t, rollout.Rollout{Work: rollout.RebootHost, To: &membership.Upgrade{What: membership.K3s, Version: "v1.36.4+k3s1"}})
	if h := w.r.Next(w.Inputs(), rollout.Ran{}); h.Host != "h2" {
		t.Errorf("%s comes first; for Kubernetes it is a server that does not lead", h.Host)
	}
	w = newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd})
	w.order = func(host string) bool { w.worked = append(w.worked, host); return true }
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h2", "h3", "h1"}) {
		t.Errorf("%s: %s; restarted %v; h4 has no etcd", r.State, r.Why, w.worked)
	}
	w = newRolling(t, rollout.Rollout{Work: rollout.RebootHost, WhenRequired: true})
	w.Host("h3").Facts.System.NeedsReboot = "linux-image"
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h3"}) {
		t.Errorf("%s: %s; rebooted %v; only h3 needs it", r.State, r.Why, w.worked)
	}
}

func TestPauseHoldsARollout(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	pause := func() { w.In().Policy.Paused = &membership.Say{Value: true, By: "ben", At: w.In().Now} }
	expectHeld := func(worked ...string) {
		t.Helper()
		var s rollout.Step
		for range 500 { // longer than the next host's timeout
			s = w.step()
		}
		const why = "paused by ben, so no further host begins: suffrage resume"
		if s.Why != why || w.r.State != rollout.Running || w.r.Current() != nil || w.In().Downtime != nil || !slices.Equal(w.worked, worked) {
			t.Fatalf("%+v; rebooted %v, want %v; %+v", s, w.worked, worked, w.r)
		}
	}
	w.step()
	pause()
	expectHeld("h4")

	w.r.StopBy = "anna"
	if r := w.run(); r.State != rollout.Stopped {
		t.Fatalf("a held rollout cannot be stopped: %+v", r)
	}
	w.r = w.r.Continue(rollout.New(w.Inputs(), w.r))
	if s := w.step(); s.Do != rollout.MoveBegin {
		t.Fatalf("the owner continued it during the pause, but: %+v", s)
	}
	pause()
	expectHeld("h4", "h2")

	w.In().Policy.Paused.Value = false
	if r := w.run(); r.State != rollout.Done || len(w.worked) != 4 {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

func TestWorkThatSettingsDoNotAllow(t *testing.T) {
	able := fitness.Facts{Server: &fitness.ServerFacts{}}
	for _, tt := range []struct {
		work  rollout.Work
		facts fitness.Facts
		want  string
	}{
		{rollout.RebootHost, able, ""},
		{rollout.RebootHost, fitness.Facts{System: fitness.System{NoReboot: true}}, "agent.reboot is not true in the settings of h1"},
		{rollout.RestartEtcd, able, ""},
		{rollout.RestartEtcd, fitness.Facts{}, "agent.unit is not set in the settings of h1"},
		{rollout.RestartEtcd, fitness.Facts{ServerError: "the bus does not answer"}, ""},
		{rollout.RunProgram, fitness.Facts{System: fitness.System{NoReboot: true}}, ""},
	} {
		h := membership.Host{Name: "h1", Reachable: true, Facts: tt.facts}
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
		w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost, To: &membership.Upgrade{What: "suffrage", Version: "0.3.0"}})
		w.order = func(host string) bool {
			w.reboot(host, 3)
			w.Host(host).Software = cmp.Or(tt.software[host], "0.3.0")
			if v := tt.etcd[host]; v != "" {
				w.Member(host).Version = v
			}
			return true
		}
		r := w.run()
		if want := map[bool]rollout.State{true: rollout.Done, false: rollout.Stopped}[tt.want == ""]; r.State != want ||
			!strings.Contains(r.Why, tt.want) || len(w.worked) != tt.worked {
			t.Errorf("%s: %s after %v: %s", tt.why, r.State, w.worked, r.Why)
		}
	}
}

// A rollout stops at the first host that does not come back healthy. Continued, it does no work twice.
func TestRolloutStopsAndGoesOn(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.order = func(host string) bool { w.reboot(host, map[string]int{"h2": 60}[host]+3); return true }
	r := w.run()
	if r.State != rollout.Stopped || !strings.Contains(r.Why, "h2 did not come back healthy within 5m0s") ||
		!slices.Equal(w.worked, []string{"h4", "h2"}) || onPurpose(*w.In()) != "h2" {
		t.Fatalf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w.In().View.Hosts = append(w.In().View.Hosts, *w.Host("h4"))
	joined := &w.In().View.Hosts[len(w.In().View.Hosts)-1]
	joined.Name = "h5"
	again := rollout.New(w.Inputs(), rollout.Rollout{Work: rollout.RebootHost, By: "ben", For: r.For, Soak: r.Soak})
	restart, late, window := again, again, again
	restart.Work, late.Begun, window.Until = rollout.RestartEtcd, again.Begun.Add(25*time.Hour), again.Begun.Add(time.Hour)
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
	if r := w.run(); r.State != rollout.Done || r.By != "ben" || !slices.Equal(w.worked, []string{"h4", "h2", "h5", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// The data of a voter that came back are compared later than --for. Its downtime ends before that, and the
// next host waits for it.
func TestRolloutWaitsForTheComparison(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	d := &membership.Data{At: membership.TestNow, Back: map[string]time.Time{}}
	for _, m := range w.In().View.Members {
		d.Hashes = append(d.Hashes, membership.MemberHash{m.ID, "a1b2c3d4"})
	}
	w.In().View.Data = d
	w.order = func(host string) bool {
		if w.reboot(host, 3); host != "h4" {
			d.Back["m-"+host] = w.In().Now.Add(time.Minute)
			w.later[w.tick+60] = func() { delete(d.Back, "m-"+host) } // after ten minutes
		}
		return true
	}
	waited := false
	for w.r.State == rollout.Running && w.tick < 2000 {
		s := w.step()
		waited = waited || s.Do == rollout.MoveWait && w.In().Downtime == nil && strings.HasPrefix(s.Why, "data-uncompared(h2)")
	}
	if w.r.State != rollout.Done || !waited || len(w.worked) != 4 {
		t.Errorf("%s: %s; rebooted %v; waited after h2: %v", w.r.State, w.r.Why, w.worked, waited)
	}
}

// Once a host was back, trouble in its soak begins the soak again. Only trouble that lasts stops the rollout.
func TestRolloutSoaksAgain(t *testing.T) {
	for _, tt := range []struct {
		ticks int // of trouble
		want  rollout.State
	}{{3, rollout.Done}, {40, rollout.Stopped}} {
		w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
		w.r.Soak = 4 * w.r.For
		for w.r.Current() == nil || w.r.Current().Back.IsZero() {
			w.step()
		}
		w.later[w.tick+2*30] = func() { w.answers("h4", false) } // twice --for
		w.later[w.tick+2*30+tt.ticks] = func() { w.answers("h4", true) }
		if r := w.run(); r.State != tt.want ||
			tt.want == rollout.Stopped && !strings.Contains(r.Why, "h4 did not come back healthy within 5m0s") {
			t.Errorf("after %d ticks of trouble: %s: %s; rebooted %v", tt.ticks, r.State, r.Why, w.worked)
		}
	}
}

func TestRolloutRunsPrograms(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RunProgram, Program: "upgrade"})
	fails, reboots := true, false
	w.order = func(host string) bool {
		w.worked = append(w.worked, host)
		run := fmt.Sprintf("run %d", len(w.worked))
		w.program[host] = rollout.Ran{Run: run, Runs: true}
		w.later[w.tick+4] = func() {
			w.program[host] = rollout.Ran{Run: run}
			if host == "h2" && fails {
				w.program[host] = rollout.Ran{Run: run, Failed: "exit status 3"}
			}
			if reboots {
				w.program[host] = rollout.Ran{}
			}
		}
		return true
	}
	r := w.run()
	if r.State != rollout.Stopped || !strings.Contains(r.Why, "upgrade failed on h2: exit status 3") ||
		!slices.Equal(w.worked, []string{"h4", "h2"}) {
		t.Fatalf("%s: %s; ran on %v", r.State, r.Why, w.worked)
	}
	fails = false
	w.lead("h2") // else it would be the last
	w.r = r.Continue(rollout.New(w.Inputs(), r))
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h4", "h2", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; ran on %v: a program that failed runs again", r.State, r.Why, w.worked)
	}
	reboots, w.r = true, rollout.New(w.Inputs(), r)
	if r := w.run(); r.State != rollout.Stopped || !strings.Contains(r.Why, "upgrade failed on h4: the host rebooted meanwhile") {
		t.Errorf("%s: %s", r.State, r.Why)
	}
}

// A host that the owner has given up and removed does not stop the rollout any more.
func TestRolloutGoesOnWithoutADeadHost(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.order = func(host string) bool { w.reboot(host, map[string]int{"h4": 3000}[host]+3); return true }
	r := w.run()
	w.In().View.Hosts = slices.DeleteFunc(w.In().View.Hosts, func(h membership.Host) bool { return h.Name == "h4" })
	w.r = r.Continue(rollout.New(w.Inputs(), r))
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h4", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// A host whose work failed stays in maintenance. If its owner has done the work by hand, or the host has gone, it
// does not keep the others from going on.
func TestRolloutGoesOnAfterARepair(t *testing.T) {
	for _, tt := range []struct {
		host   string
		repair func(w *rolling)
		want   rollout.HostState
	}{
		{"h2", func(w *rolling) { w.Host("h2").Facts.System.NeedsReboot = "" }, rollout.HostSkipped},
		{"h4", func(w *rolling) { w.off = "h4"; w.answers("h4", false) }, rollout.HostPassed},
	} {
		w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost, WhenRequired: true})
		for _, name := range []string{"h1", "h2", "h3", "h4"} {
			w.Host(name).Facts.System.NeedsReboot = "linux-image"
		}
		w.order = func(host string) bool {
			if host != tt.host {
				w.reboot(host, 3)
				w.Host(host).Facts.System.NeedsReboot = ""
			}
			return true
		}
		for onPurpose(*w.In()) != tt.host {
			w.step()
		}
		w.r = w.r.Done(rollout.Step{Do: rollout.MoveStop, Host: tt.host, Why: "it failed", Again: true}, w.In().Now, "", false)
		w.r = w.r.Continue(rollout.New(w.Inputs(), w.r))
		tt.repair(w)
		r := w.run()
		if i := slices.IndexFunc(r.Hosts, func(h rollout.Host) bool { return h.Host == tt.host }); r.State != rollout.Done ||
			r.Hosts[i].State != tt.want || w.In().Downtime != nil {
			t.Errorf("%s: %s: %s; %+v, down %v", tt.host, r.State, r.Why, r.Hosts, w.In().Downtime)
		}
	}
}

// An order that had no effect is given again when the rollout is continued.
func TestRolloutGivesAnOrderAgain(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	first := true
	w.order = func(host string) bool {
		if !first || host != "h2" {
			w.reboot(host, 3)
		}
		first = first && host != "h2"
		return true
	}
	r := w.run()
	if r.State != rollout.Stopped || !strings.Contains(r.Why, "h2 did not come back healthy within 5m0s: it has not rebooted yet") {
		t.Fatalf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w.r = r.Continue(rollout.New(w.Inputs(), r))
	if r := w.run(); r.State != rollout.Done || !slices.Equal(w.worked, []string{"h4", "h2", "h3", "h1"}) {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
}

// Orders that nobody answers are repeated only until --for is over.
func TestRolloutGivesUpAnOrder(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd})
	orders := 0
	w.order = func(string) bool { orders++; return false }
	if r := w.run(); r.State != rollout.Stopped || !strings.Contains(r.Why, "its etcd has not restarted yet") || orders < 2 || orders > 5 {
		t.Errorf("%s: %s; %d orders", r.State, r.Why, orders)
	}
}

// A host without a vote does not keep the others waiting. A voter does, with the reason.
func TestRolloutPassesOver(t *testing.T) {
	for _, tt := range []struct {
		why   string
		spoil func(*rolling)
		state rollout.State
		want  string
	}{
		{"a standby is off", func(w *rolling) {
			w.off = "h4"
			w.answers("h4", false)
		}, rollout.Done, "3 of 4 hosts done; h4 was passed over: its agent does not answer"},
		{"a standby comes back soon", func(w *rolling) {
			w.answers("h4", false)
			w.later[3] = func() { w.answers("h4", true) }
		}, rollout.Done, "4 of 4 hosts done"},
		{"a standby may not reboot", func(w *rolling) {
			w.Host("h4").Facts.System.NoReboot = true
		}, rollout.Done, "3 of 4 hosts done; h4 was passed over: agent.reboot is not true in the settings of h4"},
		{"a voter may not reboot", func(w *rolling) {
			w.Host("h2").Facts.System.NoReboot = true
		}, rollout.Stopped, "h2 could not begin for 1h0m0s: agent.reboot is not true in the settings of h2"},
		{"a voter's agent is down", func(w *rolling) {
			w.off = "h2"
			w.Host("h2").Reachable = false
		}, rollout.Stopped, "h2 could not begin for 1h0m0s: its agent does not answer"},
		{"two voters", func(w *rolling) {
			w.In().View.Members = w.In().View.Members[:2]
		}, rollout.Stopped,
			"nothing can be written: the cluster has 2 voters, and 2 must answer; give other hosts a vote: suffrage target 3"},
	} {
		w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
		tt.spoil(w)
		if r := w.run(); r.State != tt.state || !strings.Contains(r.Why+"\n"+r.Progress(), tt.want) {
			t.Errorf("%s: %s: %s; %s", tt.why, r.State, r.Why, r.Progress())
		}
	}
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	w.In().View.Members = w.In().View.Members[:2]
	if w.run(); w.In().Now.Sub(membership.TestNow) > 30*time.Minute {
		t.Errorf("it stops at %s, although nothing changes while it waits", w.In().Now)
	}
}

// After an upgrade of Suffrage the agents are new, and etcd runs the old program until it restarts.
func TestRestartAfterAnUpgrade(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd, To: &membership.Upgrade{What: "suffrage", Version: "0.3.0"}})
	for i := range w.In().View.Hosts {
		w.In().View.Hosts[i].Software = "0.3.0"
	}
	w.order = func(host string) bool { w.worked = append(w.worked, host); return true }
	if r := w.run(); r.State != rollout.Done || len(w.worked) != 3 {
		t.Errorf("%s: %s; restarted %v", r.State, r.Why, w.worked)
	}
}

// A pause holds every rollout. Dry-run holds only one that began by itself.
func TestWindowHeedsTheOwner(t *testing.T) {
	for _, window := range []bool{true, false} {
		for _, tt := range []struct {
			say   func(*membership.Policy)
			want  string
			holds bool
		}{
			{func(p *membership.Policy) { p.Mode = membership.DryRun }, "dry-run", window},
			{func(p *membership.Policy) { p.Paused = &membership.Say{Value: true, By: "ben"} }, "paused by ben", true},
		} {
			w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
			if window {
				w.r.Until = membership.TestNow.Add(time.Hour)
			}
			for w.r.Current() == nil && w.tick < 100 {
				w.step()
			}
			tt.say(&w.In().Policy)
			waited := false
			for w.r.State == rollout.Running && w.tick < 500 {
				s := w.step()
				waited = waited || s.Do == rollout.MoveWait && strings.Contains(s.Why, tt.want)
			}
			if want := map[bool]int{true: 1, false: 4}[tt.holds]; len(w.worked) != want || waited != tt.holds {
				t.Errorf("%s, in a window %v: %s; rebooted %v", tt.want, window, w.r.Why, w.worked)
			}
		}
	}
}

func TestRolloutStopsWhenAsked(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
	for w.r.Current() == nil {
		w.step()
	}
	w.r.StopBy = "ben"
	if r := w.run(); r.State != rollout.Stopped || r.Why != "stopped by ben" || len(w.worked) != 1 || w.In().Downtime != nil {
		t.Errorf("%s: %s; rebooted %v", r.State, r.Why, w.worked)
	}
	w = newRolling(t, rollout.Rollout{Work: rollout.RebootHost, Until: membership.TestNow.Add(time.Minute)})
	if r := w.run(); r.State != rollout.Stopped || !strings.Contains(r.Why, "window is over") || len(w.worked) != 1 {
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
		w := newRolling(t, rollout.Rollout{Work: rollout.RebootHost})
		w.r.For = fitness.Duration(time.Hour) // many orders get lost
		w.order = func(host string) bool {
			if rng.Intn(3) > 0 { // else the controller died before it gave the order
				w.reboot(host, 1+rng.Intn(10))
			}
			return false // or before it could write that down
		}
		r := w.run()
		rebooted := slices.Compact(slices.Sorted(slices.Values(w.worked)))
		if r.State != rollout.Done || len(rebooted) != 4 {
			t.Fatalf("seed %d: %s: %s; rebooted %v", seed, r.State, r.Why, w.worked)
		}
	}
}

// The answer to the order is lost. After a reboot the host looks as if it never had the order.
func TestRolloutRepeatsNoProgramAfterAReboot(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RunProgram, Program: "upgrade"})
	w.order = func(host string) bool { w.worked = append(w.worked, host); return false }
	for _, stage := range []struct {
		what, bootID string
		continues    bool
		orders       int
		want         rollout.State
	}{
		{"the order is repeated in the same boot", "boot 1", false, 2, rollout.Running},
		{"the agent has just started", "", false, 0, rollout.Running},
		{"the host has rebooted", "boot 2", false, 0, rollout.Stopped},
		{"the owner repeats the command", "boot 2", true, 2, rollout.Running},
		{"the owner has rebooted the host, and repeats the command", "boot 3", true, 1, rollout.Running},
		{"the host has rebooted again", "boot 4", false, 0, rollout.Stopped},
	} {
		w.Host("h4").Facts.System.BootID, w.worked = stage.bootID, nil
		if stage.continues {
			w.r = w.r.Continue(rollout.New(w.Inputs(), w.r))
		}
		for i := 0; i < 10 && w.r.State == rollout.Running; i++ {
			w.step()
		}
		rebooted := strings.Contains(w.r.Why, "the host rebooted meanwhile")
		if len(w.worked) != stage.orders || w.r.State != stage.want || rebooted != (stage.want == rollout.Stopped) {
			t.Errorf("%s: %d orders, want %d; %s: %s", stage.what, len(w.worked), stage.orders, w.r.State, w.r.Why)
		}
	}
}

func TestRolloutKeepsAServerThatWouldNotStart(t *testing.T) {
	for _, c := range []struct {
		work    rollout.Work
		problem string
		refused bool
	}{
		{rollout.RebootHost, "token-wrong", true},
		{rollout.RestartEtcd, "k3s-unprepared", true},
		{rollout.RunProgram, "token-wrong", true},
		{rollout.RunProgram, "k3s-crashing", false},
		{rollout.Defragment, "token-wrong", false},
	} {
		f := membership.NewFleet(3, 0)
		for _, line := range []string{"grades", "mode active", "k3s-problem h2 " + c.problem} {
			if err := f.Apply(line); err != nil {
				t.Fatal(err)
			}
		}
		in := f.Inputs()
		r := rollout.New(in, rollout.Rollout{Work: c.work, By: "anna"})

		// The controller asks this again after the drain, just before its order.
		refused := slices.ContainsFunc(r.Refusals(in, "h2"), func(r membership.Refusal) bool { return r.Code == membership.StartWouldFail })
		if step := r.Next(in, rollout.Ran{}); refused != c.refused || (step.Do == rollout.MoveStop) != c.refused {
			t.Errorf("%s with %s: refused %t, next step %+v", c.work, c.problem, refused, step)
		}
	}
}
