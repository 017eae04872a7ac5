package memtest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/rollout"
)

// Rollouts and two persons take hosts down, beside swaps, slow shutdowns, restores and crashes.
// In some seeds a voter keeps crashing. Nothing else stops a second host, so the quorum must never be lost.
func TestSimulationOfMaintenance(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	var mu sync.Mutex
	counts, seeds := map[string]int{}, rebootSeeds(max(60, wanted()/10))
	withProblems := slices.DeleteFunc(problemSeeds(len(seeds)), func(seed int64) bool { return seed%2 == 0 }) // odd ones have K3s
	simulateAll(t, func(seed int64) (*Sim, string) {
		m := simulateMaintenance(t, seed)
		mu.Lock()
		defer mu.Unlock()
		for what, n := range m.counts {
			counts[what] += n
		}
		return m.Sim, m.failure
	}, nil, slices.Concat(seeds, withProblems, crashSeeds(len(seeds)/2)))
	t.Log(counts)
	for _, what := range []string{"reboot rollouts", "restart rollouts", "run rollouts", "restored rollouts", "reboots by anna", "reboots by nobody", "swaps"} {
		if counts[what] < len(seeds)/20 {
			t.Errorf("%d %s: little was tested", counts[what], what)
		}
	}
}

func TestMaintenanceSeedsRepeat(t *testing.T) {
	for seed := range int64(4) {
		first, second := simulateMaintenance(t, seed), simulateMaintenance(t, seed)
		if first.Trace(1<<20) != second.Trace(1<<20) {
			t.Errorf("seed %d gives two different runs", seed)
		}
	}
}

// maintenanceRun is a Sim with rollouts, maintenance and restores.
type maintenanceRun struct {
	*Sim
	processes sync.WaitGroup
	rollout   *rollout.Rollout       // the stored one
	programs  map[string]rollout.Ran // by host
	worked    map[string]bool        // hosts that did their work since the owner's command
	snapshot  *snapshot
	restored  bool // the rollout came from a snapshot
	stepped   bool // a step of it was stored since
	counts    map[string]int
	over      bool
	failure   string
}

// snapshot is what a restore brings back. The model leaves out how the voters join again.
type snapshot struct {
	rollout  *rollout.Rollout
	downtime *membership.Downtime
}

func simulateMaintenance(t *testing.T, seed int64) *maintenanceRun {
	m := &maintenanceRun{Sim: newSim(seed, []int{3, 3, 5}[seed%3], 2),
		programs: map[string]rollout.Ran{}, worked: map[string]bool{}, counts: map[string]int{}}
	if seed%2 == 1 {
		m.useK3s()
	}
	for _, h := range m.Hosts {
		h.bootID, h.Bad = "first", h.Bad && m.oneIn(2)
	}
	if h := m.Host("h2"); m.hasCrashes {
		h.Mark.Pinned = &membership.Say{Value: m.oneIn(2), By: "owner"}
		m.keepCrashing(h)
	}
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(m.Now))
		m.start("rollouts", 1, (*process).runRollouts)
		m.start("anna", 2, (*process).maintainHost)
		m.start("ben", 3, (*process).maintainHost)
		m.catch(m.runRounds)
		m.over = true
		m.processes.Wait()
	})
	m.counts["swaps"] = m.countOutcomes()["completed"]
	return m
}

// catch runs do until it returns, crashes or violates an invariant.
func (m *maintenanceRun) catch(do func()) {
	defer func() {
		switch r := recover().(type) {
		case nil, crash:
		case Violation:
			if !m.over {
				m.failure, m.over = "broken: "+string(r), true
			}
		default:
			panic(r)
		}
	}()
	do()
}

// runRounds disturbs the fleet for 20 minutes. Then all work has to end.
func (m *maintenanceRun) runRounds() {
	for round := 0; ; round++ {
		if time.Sleep(roundTime); m.over {
			return
		}
		if m.peopleActive = round < 240; m.peopleActive {
			m.disturbFleet()
		} else {
			m.repairProblems()
			m.endCrashing()
		}
		m.actAsOwner()
		if m.runRound(); !m.Quorum() {
			m.check.fail("the quorum is lost")
		}
		switch {
		case !m.peopleActive && !m.rolloutRuns() && m.Downtime == nil && m.Lease.Open == nil && m.whyUnhealthy() == "":
			return
		case round > 1000:
			m.check.fail("not settled: %v, maintenance %v, operation %v: %s", m.rollout, m.Downtime, m.Lease.Open, m.whyUnhealthy())
		}
	}
}

func (m *maintenanceRun) disturbFleet() {
	m.disturbStarts()
	if h := m.randomHost(); m.oneIn(60) {
		h.Bad, h.BadSince = !h.Bad, m.Now.Add(-time.Hour)
	}
	if m.oneIn(60) {
		m.Controllers[m.rng.Intn(len(m.Controllers))].endProcess(roundTime, "it is killed")
	}
	if m.oneIn(100) {
		m.snapshot = &snapshot{m.rollout, m.Downtime}
	}
	switch {
	case m.Downtime != nil || !m.allUp():
	case m.oneIn(40) && !m.hasCrashes: // no guard could keep this reboot from meeting a crash
		m.reboot(m.randomHost(), "nobody")
	case m.snapshot != nil && m.Lease.Open == nil && m.oneIn(50):
		m.Logf("a snapshot is restored")
		m.ID += "r"
		m.rollout, m.Downtime, m.restored, m.stepped = m.snapshot.rollout, m.snapshot.downtime, true, false
		if m.rolloutRuns() {
			m.counts["restored rollouts"]++
		}
	}
}

// actAsOwner accepts a restored cluster, and ends the maintenance that a stopped rollout left.
func (m *maintenanceRun) actAsOwner() {
	if m.ID != m.recordedID && m.oneIn(20) {
		m.Logf("owner: cluster accept")
		m.recordedID = m.ID
		// The command stops the rollout too. Here it does so only if the controller had no chance,
		// or it would hide a fault of the controller.
		if m.rolloutRuns() && !m.stepped {
			m.rollout = new(m.rollout.Done(rollout.StopRestored(), m.Now, "", false))
		}
	}
	if d := m.Downtime; d != nil && d.Task != "" && !(m.rolloutRuns() && d.By == m.rollout.ID) && m.allUp() && m.oneIn(6) {
		m.Logf("owner: host up %s", d.Host)
		m.Downtime = nil
	}
}

func (m *maintenanceRun) rolloutRuns() bool {
	return m.rollout != nil && m.rollout.State == rollout.Running
}

// unavailable reports whether a host is down, or will be soon.
func (m *maintenanceRun) unavailable(h *Host) bool {
	return h.stopping || !h.Up || m.programs[h.Name].Runs || m.votesOn(h) && !h.Running
}

func (m *maintenanceRun) allUp() bool { return !slices.ContainsFunc(m.Hosts, m.unavailable) }

// sleep waits for up to so many seconds.
func (m *maintenanceRun) sleep(seconds int) {
	time.Sleep(time.Duration(m.rng.Intn(seconds*1000)) * time.Millisecond)
}

// after calls do in up to so many seconds.
func (m *maintenanceRun) after(seconds int, what string, do func()) {
	m.late = append(m.late, lateCall{m.Now.Add(time.Duration(1+m.rng.Intn(seconds)) * time.Second), what, do})
}

// reboot shuts a host down slowly: its agent reports that and stops, and its etcd stops later.
func (m *maintenanceRun) reboot(h *Host, by string) {
	if h.stopping || !h.Up {
		return
	}
	m.counts["reboots by "+by]++
	m.noteFault(h, "it shuts down, announced by "+by)
	h.stopping = true
	m.after(30, "the agent of "+h.Name+" stops", func() {
		h.Agent, h.brokeAt = false, m.justAfterNow()
		m.after(60, h.Name+" is off", func() {
			m.powerOff(h)
			m.after(40, h.Name+" boots", func() {
				h.Up, h.Agent, h.stopping, h.mendedAt, h.bootID = true, true, false, m.justAfterNow(), fmt.Sprint(m.Now.Unix())
				delete(m.programs, h.Name)
			})
		})
	})
}

// checkMayGoDown checks the real state of the model, not what the caller saw. Exception: a problem of K3s that appeared
// after the caller's last look.
func (m *maintenanceRun) checkMayGoDown(h *Host, downtime string, by *Caller) {
	switch d := m.Downtime; {
	case m.ID != m.recordedID:
		m.check.fail("%s goes down before the restored cluster is accepted", h.Name)
	case d == nil || d.Host != h.Name || d.ID() != downtime:
		m.check.fail("%s goes down without the maintenance lock", h.Name)
	case !m.votesOn(h):
		return
	case m.Lease.Open != nil:
		m.check.fail("%s goes down while operation %s is open", h.Name, m.Lease.Open.ID)
	}
	m.check.checkWouldStart(h, by)
	m.check.checkOthersSteady(h, by)
	for _, other := range m.Hosts {
		hasJustCrashed := other.hasCrashedBetween(by.ViewAt.Add(-roundTime), m.Now)
		if other != h && m.votesOn(other) && m.unavailable(other) && !hasJustCrashed {
			m.check.fail("%s goes down while %s is down or shutting down", h.Name, other.Name)
		}
	}
}

// carryOut is an agent that trusts the orders of a rollout, so it hides no fault of the controller.
func (m *maintenanceRun) carryOut(h *Host, o membership.Order, by *Caller) {
	switch {
	case m.restored:
		m.check.fail("a restored rollout orders %s on %s", o.Verb, h.Name)
	case o.Verb == membership.SaveSnapshot:
		m.snapshot = &snapshot{m.rollout, m.Downtime}
		return
	case !m.check.hasSnapshot(m.rollout.ID):
		m.check.fail("%s on %s before a snapshot", o.Verb, h.Name)
	case m.worked[h.Name] && o.Verb != membership.Restart: // a restart leaves no sign, so it may be repeated
		m.check.fail("%s on %s for the second time", o.Verb, h.Name)
	}
	m.checkMayGoDown(h, o.Operation, by)
	m.worked[h.Name] = true
	switch o.Verb {
	case membership.Reboot:
		m.reboot(h, "a rollout")
	case membership.Restart:
		h.Running, h.brokeAt = false, m.justAfterNow()
	case membership.Run:
		m.programs[h.Name] = rollout.Ran{Run: o.Operation, Runs: true}
		m.after(40, "the program on "+h.Name+" ends", func() {
			if m.programs[h.Name].Runs {
				m.programs[h.Name] = rollout.Ran{Run: o.Operation}
			}
		})
	}
}

// runRollouts is the part of the elected controller that carries out rollouts.
func (p *process) runRollouts(ctx context.Context) {
	c := control.Rollouts{Maintainer: p.maintainer(), Workloads: func(rollout.Rollout) control.Workloads { return p },
		Store: p, Ran: p.ran, Due: p.drawRollout, Round: roundTime, Idle: roundTime, Log: slog.New(slog.DiscardHandler)}
	p.c.check.fail("the rollouts ended: %v", c.Run(ctx))
}

func (p *process) drawRollout(*rollout.Rollout) *rollout.Rollout {
	if m := p.run; !m.peopleActive || m.ID != m.recordedID || !m.oneIn(15) {
		return nil
	}
	r := rollout.Rollout{Work: rollout.Work(p.run.pickRandom("reboot", "restart", "run")), By: "owner",
		For: fitness.Duration(5 * time.Minute), Soak: fitness.Duration(20 * time.Second)}
	if r.Work == rollout.RunProgram {
		r.Program = "upgrade"
	}
	return new(rollout.New(p.gatherInputs(), r))
}

// maintainHost is one command of a person: host up, or sometimes host down and a reboot.
func (p *process) maintainHost(ctx context.Context) {
	m := p.run
	if d := m.Downtime; d != nil && d.By == p.Name {
		if in, err := p.look(ctx); err == nil && len(membership.Returning(in, d.Host)) == 0 {
			_ = p.maintainer().End(ctx, *d, p.Name, "") // the next command tries again
		}
		return
	}
	if !m.peopleActive || !m.oneIn(20) {
		return
	}
	h := m.randomHost()
	d, err := p.maintainer().Down(ctx, membership.Downtime{Host: h.Name, By: p.Name}, 10*time.Minute, nil)
	if err != nil {
		m.Logf("%s: %v", p.Name, err)
		return
	}
	m.checkMayGoDown(h, d.ID(), p.caller())
	m.reboot(h, p.Name)
}
