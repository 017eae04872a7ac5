package main

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/demo"
	"suffrage/membership"
	"suffrage/mesh-tests/loopback"
)

// TestDemo is the product end to end: real etcd, real disks, real round trips.
func TestDemo(t *testing.T) {
	if testing.Short() {
		t.Skip("starts ten processes and takes most of a minute")
	}
	program := loopback.Program(t)
	t.Run("plans to move the slow voter", func(t *testing.T) { demoPlans(t, program) })
	t.Run("leaves nothing when stopped", func(t *testing.T) { demoEnds(t, program, syscall.SIGTERM) })
	t.Run("leaves nothing when killed", func(t *testing.T) { demoEnds(t, program, syscall.SIGKILL) })
}

func demoPlans(t *testing.T, program string) {
	// Whatever else takes this machine for some seconds makes the standbys slow
	// too, and then no-candidate, or h5 where h4 just was slower, is the right
	// answer. It can also make a second voter unfit. Twice more is enough for any such spell.
	for attempt := 1; ; attempt++ {
		dir := filepath.Join(t.TempDir(), "fleet")
		d := demoDecision(t, program, "--dir", dir, "--period", "100ms", "--slow", "h3=150ms", "--until", "decision", "-o", "json")
		loopback.LeftNothing(t, dir)
		if d.Kind == membership.Planned && d.Plan.In == "h4" && d.FitVoters >= 2 {
			checkDemoPlan(t, d)
			return
		}
		if attempt == 3 {
			t.Fatalf("want swap h3 → h4 (it is in the zone of h3, h5 in that of h1), got %s", d.Key())
		}
		t.Logf("DISTURBED: attempt %d: %s", attempt, d.Key())
	}
}

// TestFleetOfTheDemo has the demo's other ends. Like demoPlans it has real probes, and tries three times.
func TestFleetOfTheDemo(t *testing.T) {
	loopback.InFull(t)
	program := loopback.Program(t)
	for _, tt := range []struct {
		args string
		want membership.Kind
	}{
		{"--slow h1=70ms --slow h2=80ms --slow h3=90ms --until decision", membership.Planned},
		{"--until steady", membership.Steady},
	} {
		for attempt := 1; ; attempt++ {
			d := demoDecision(t, program, strings.Fields(tt.args+" -o json")...)
			if d.Kind == tt.want {
				break
			}
			if attempt == 3 {
				t.Fatalf("demo %s: want %s, got %s", tt.args, tt.want, d.Key())
			}
			t.Logf("DISTURBED: attempt %d: %s", attempt, d.Key())
		}
	}
}

// demoDecision runs a demo to its end and gives the decision that it printed.
func demoDecision(t *testing.T, program string, args ...string) membership.Decision {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append([]string{"demo", "--for", "3m"}, args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := loopback.Ahead(cmd.Run); err != nil {
		t.Fatalf("suffrage demo %s: %v\n%s", strings.Join(args, " "), err, said.String())
	}
	t.Logf("%s", said.String())
	if n := strings.Count(said.String(), "\n"); n > 38 {
		t.Errorf("%d lines", n)
	}
	for line := range strings.Lines(said.String()) {
		if len([]rune(line)) > 81 && strings.Contains(strings.TrimSpace(line), " ") { // one path may be
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
	var d membership.Decision
	if err := json.Unmarshal(out.Bytes(), &d); err != nil {
		t.Fatalf("%v in: %s", err, out.Bytes())
	}
	return d
}

func checkDemoPlan(t *testing.T, d membership.Decision) {
	t.Helper()
	if d.Plan.Out != "h3" {
		t.Errorf("would %s; h3 is the slow one", d.Plan)
	}
	if !strings.Contains(d.Plan.Why, "h3 is unfit: rtt") || len(d.Plan.Steps) == 0 || len(d.Plan.Figures) == 0 {
		t.Errorf("the plan does not explain itself: %+v", d.Plan)
	}
	if d.Since.IsZero() || d.At.Before(d.Since) {
		t.Errorf("taken at %v, so since %v", d.At, d.Since)
	}
	if d.Voters != 3 || d.FitVoters != 2 || d.Tolerance != 0 {
		t.Errorf("%d voters, %d fit, tolerance %d; want 3, 2 and 0: h3 cannot be counted on", d.Voters, d.FitVoters, d.Tolerance)
	}
}

// demoEnds ends a demo in the middle.
func demoEnds(t *testing.T, program string, with syscall.Signal) {
	dir := filepath.Join(t.TempDir(), "fleet")
	cmd := exec.CommandContext(t.Context(), program, "demo", "--dir", dir, "--period", "100ms", "--until", "decision")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the controllers run", func() bool { return len(loopback.Processes(t, dir)) >= 11 })
	if err := cmd.Process.Signal(with); err != nil {
		t.Fatal(err)
	}
	cmd.Wait() // its status is the signal's matter
	waitFor(t, "every process is gone", func() bool { return len(loopback.Processes(t, dir)) == 0 })
}

func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never happened: %s", what)
		}
	}
}

func TestDemoDefaults(t *testing.T) {
	for _, tc := range []struct {
		o        demo.Options
		terminal bool
		until    demo.Until
		slow     bool
		why      string
	}{
		{demo.Options{}, true, demo.UntilStopped, true, "a person watches"},
		{demo.Options{Active: true, Hosts: 5}, false, demo.UntilSwap, true, "nobody could press Ctrl-C, and the controllers act"},
		{demo.Options{}, false, demo.UntilDecision, true, "nobody could press Ctrl-C"},
		{demo.Options{Until: demo.UntilSwap, Active: true}, true, demo.UntilSwap, true, "without a slow host no swap would come"},
		{demo.Options{Until: demo.UntilLed, Active: true}, true, demo.UntilLed, true, "without a slow host the leader would stay"},
		{demo.Options{Until: demo.UntilDecision}, true, demo.UntilDecision, true, "without a slow host nothing would be planned"},
		{demo.Options{Until: demo.UntilSteady}, false, demo.UntilSteady, false, "a slow host would never be steady"},
		{demo.Options{SlowDisk: map[string]time.Duration{"h2": 1}}, true, demo.UntilStopped, false, "somebody chose what is slow"},
	} {
		tc.o.Period = 50 * time.Millisecond
		demoDefaults(&tc.o, tc.terminal)
		if tc.o.Until != tc.until || (len(tc.o.Slow) > 0) != tc.slow {
			t.Errorf("until %q, slow %v: %s", tc.o.Until, tc.o.Slow, tc.why)
		}
		if (tc.o.For > 0) != (tc.until != demo.UntilStopped) {
			t.Errorf("for %v with until %q: only a run that ends by itself has a limit", tc.o.For, tc.o.Until)
		}
	}
}

// Every host's settings are written with yaml and read strictly: what the demo
// writes must be what the commands take.
func TestDemoSettingsAreValid(t *testing.T) {
	for _, period := range []time.Duration{10 * time.Millisecond, 50 * time.Millisecond, 3 * time.Second} {
		f, err := demo.NewFleet(filepath.Join(t.TempDir(), "fleet"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if err := f.Write(func(f *demo.Fleet, h demo.Host) (any, error) {
			return demo.HostSettings(f, h, demo.Options{Period: period, Active: period > 50*time.Millisecond})
		}); err != nil {
			t.Fatal(err)
		}
		for _, h := range f.Hosts {
			root := newRoot()
			root.SetArgs([]string{"config", "check", "--config", h.Path(demo.ConfigFile)})
			var out bytes.Buffer
			root.SetOut(&out)
			if err := root.Execute(); err != nil {
				t.Errorf("period %v, %s: %v\n%s", period, h.Name, err, out.String())
			}
			s, err := demo.HostSettings(f, h, demo.Options{Period: period})
			if err != nil {
				t.Error(err)
			}
			if s.Agent.Period != fitness.Duration(period) {
				t.Errorf("%s: the agent samples every %v, want %v", h.Name, s.Agent.Period, period)
			}
		}
	}
}
