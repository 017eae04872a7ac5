package memtest

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// faultRates says how often each kind of fault happens in a run. Each run leaves out many kinds, or no
// operation would get far.
type faultRates struct {
	// Each fault happens once in so many chances, or never if its number is 0.
	crash, freeze, calls, clocks                 int // of controllers
	hosts, agents, power, quality, pressed, ails int // of hosts
	cuts, elections, alarms                      int // of the network and etcd
	owner, target, dead                          int // the owner's commands
	// foreign says that somebody else changes the members.
	foreign bool
}

// drawFaultRates chooses the faults of a run. It switches each kind off in half of the runs.
func (s *Sim) drawFaultRates() faultRates {
	often := func(n int) int {
		if s.oneIn(2) {
			return 0
		}
		return n
	}
	y := faultRates{crash: often(12), freeze: often(40), calls: often(6), hosts: often(60), agents: often(40), cuts: often(60),
		owner: often(30), target: often(60), dead: often(60), quality: often(60), elections: often(25), alarms: often(250), power: often(40), clocks: often(20), foreign: s.oneIn(12)}
	if s.k3s != nil {
		y.pressed = often(20)
	}
	y.ails = often(60)
	if s.hasCrashes { // in the model, clocks may differ by more than a voter is unsteady
		y.clocks = 0
	}
	return y
}

// runChaos injects faults for a number of rounds, and then repairs them.
func (s *Sim) runChaos(rounds int) {
	y := s.drawFaultRates()
	s.randomizeFleet()
	s.chaos, s.peopleActive = true, true
	s.point = func(p *Controller, name string) { s.maybeCrashOrFreeze(y, p, name) }
	fates := func(late bool) fate {
		if !s.chaos || y.calls == 0 || !s.oneIn(y.calls) {
			return fateDone
		}
		f := []fate{fateFails, fateUnanswered, fateLate}[s.rng.Intn(3)]
		if f == fateLate && !late {
			return fateUnanswered
		}
		return f
	}
	delay := func() time.Duration { return time.Duration(1+s.rng.Intn(20)) * time.Second }
	for _, p := range s.Controllers {
		p.fate, p.delay, p.slow = fates, delay, true
	}
	s.Actor.fate, s.Actor.delay = fates, delay
	for range rounds {
		s.injectFaults(y)
		s.runRound()
	}
	s.endChaos()
}

// randomizeFleet draws the hosts' speeds and lasting defects, the leader, and how the actor behaves.
func (s *Sim) randomizeFleet() {
	for _, h := range s.Hosts {
		h.Rate = []uint64{5_000, 60_000, 500_000}[s.rng.Intn(3)]
		h.Late = time.Duration(s.rng.Intn(15)) * time.Second
		if !s.votesOn(h) {
			h.Broken, h.Stuck = s.oneIn(15), s.oneIn(15)
		}
		h.FullDisk = s.oneIn(25)
	}
	s.Leader = s.Members[s.rng.Intn(len(s.Members))].ID
	s.Actor.Weak = s.oneIn(4)
	s.Actor.Slow = time.Duration(s.rng.Intn(40)) * time.Second
	s.Actor.Absent = s.oneIn(15)
}

// maybeCrashOrFreeze sometimes ends or freezes a controller at one of its crash points. While it is frozen, the
// rest of the simulation goes on.
func (s *Sim) maybeCrashOrFreeze(y faultRates, p *Controller, name string) {
	switch {
	case !s.chaos:
	case y.crash > 0 && s.oneIn(y.crash):
		s.Logf("%s crashes at %s", p.id(), name)
		panic(crash{})
	case y.freeze > 0 && !s.nested && s.oneIn(y.freeze):
		s.nested = true
		rounds := 1 + s.rng.Intn(16)
		s.Logf("%s is frozen for %d rounds at %s", p.id(), rounds, name)
		for range rounds {
			s.injectFaults(y)
			s.runRound()
		}
		s.Logf("%s goes on", p.id())
		s.nested = false
	}
}

// noteFault logs a host's fault and records its time, so that the checker can excuse who looked before it.
func (s *Sim) noteFault(h *Host, what string) {
	h.brokeAt = s.justAfterNow()
	s.Logf("%s: %s", h.Name, what)
}

// injectFaults repairs some faults and causes new ones, for one round.
func (s *Sim) injectFaults(y faultRates) {
	happens := func(n int) bool { return n > 0 && s.oneIn(n) }
	for _, h := range s.Hosts {
		s.maybeRepair(h, 12)
	}
	if happens(y.hosts) {
		h := s.randomHost()
		switch s.rng.Intn(5) {
		case 4:
			s.noteFault(h, "its etcd lags")
			h.Stuck = true
		case 0:
			s.noteFault(h, "the power goes")
			s.powerOff(h)
		case 1:
			s.noteFault(h, "gone from the network")
			h.Gone = true
		case 2:
			s.noteFault(h, "its etcd is frozen")
			h.Frozen = h.Running
		case 3:
			s.noteFault(h, "its etcd is killed")
			h.Running = false
		}
	}
	if happens(y.agents) {
		h := s.randomHost()
		s.noteFault(h, "its agent dies")
		h.Agent = false
	}
	if happens(y.ails) {
		h := s.randomHost()
		h.Ails = []ailment{readOnly, unprovable, mute}[s.rng.Intn(3)]
		s.noteFault(h, string(h.Ails))
		h.Running = h.Running && h.Ails != readOnly
	}
	if happens(y.power) {
		if h, n := s.randomHost(), 1+s.rng.Intn(5); s.k3s != nil && s.oneIn(2) {
			h.agentLoss = n
		} else {
			h.powerLoss = n
		}
	}
	if happens(y.pressed) {
		s.disturbGrades()
	}
	s.disturbStarts()
	s.disturbSteadiness()
	if happens(y.cuts) {
		s.disturbNetwork()
	}
	if happens(y.owner) {
		s.runOwnerCommand()
	}
	if s.undoes && s.Lease.Open != nil {
		s.maybeBrake()
	}
	if happens(y.target) {
		q := membership.Request{Target: []int{3, 3, 5, 5, 4, 1}[s.rng.Intn(6)]}
		if v := s.Voters(); q.Target == 1 && s.oneIn(2) {
			q.Keep = v[s.rng.Intn(len(v))].Host
		}
		s.submitRequest(q)
	}
	if happens(y.dead) {
		s.declareVoterDead()
	}
	if happens(y.quality) {
		h := s.randomHost()
		h.Bad, h.BadSince = !h.Bad, s.Now
		s.Logf("%s: bad is %t", h.Name, h.Bad)
	}
	if m := s.Members[s.rng.Intn(len(s.Members))]; happens(y.elections) && s.Leader != "" && !m.Learner && s.isAlive(m) {
		s.Term++
		s.setLeader(m.ID)
	}
	switch {
	case s.Alarm != "" && s.oneIn(10):
		s.Alarm = ""
		s.Logf("alarm disarmed")
	case s.Alarm == "" && happens(y.alarms):
		s.Alarm, s.check.alarmAt = "NOSPACE", s.justAfterNow()
		s.Logf("alarm")
	}
	if s.oneIn(30) {
		s.Actor.Absent = s.oneIn(3)
	}
	if happens(y.clocks) {
		p := s.Controllers[s.rng.Intn(len(s.Controllers))]
		if !p.holds { // within one term a controller counts time by itself
			p.Offset = time.Duration(s.rng.Intn(1200)-600) * time.Second
		}
	}
	if y.foreign && s.oneIn(60) {
		s.changeMembersByHand()
	}
}

// maybeRepair repairs each fault of a host with a chance of about one in odds.
func (s *Sim) maybeRepair(h *Host, odds int) {
	was := *h
	if h.dark && odds > 1 { // its agent, its network and its etcd are of no use
		odds *= 20
	}
	if !h.Up && s.oneIn(odds) && !s.isKeptOff(h) {
		s.reinstallIfRemoved(h)
		h.Up, h.Agent, h.dark = true, true, false
	}
	if h.Gone && s.oneIn(odds) {
		h.Gone = false
	}
	if h.Frozen && s.oneIn(odds) {
		h.Frozen = false
	}
	if h.Stuck && s.oneIn(odds) && s.votesOn(h) {
		h.Stuck = false
	}
	if !h.Agent && s.oneIn(odds/2+1) {
		h.Agent = true
	}
	if h.Ails != "" && s.oneIn(4*odds-3) { // some for longer than an operation waits
		h.Ails = ""
	}
	if h.Up != was.Up || h.Ails != was.Ails || h.Gone != was.Gone || h.Frozen != was.Frozen || h.Agent != was.Agent {
		h.mendedAt = s.justAfterNow()
		s.Logf("%s: mended", h.Name)
	}
	if h.bad != "" && s.oneIn(4*odds) {
		h.bad = ""
	}
}

// disturbGrades makes a voter short of memory, or frees its memory. Sometimes K3s fails to start with a grade
// instead, or the owner requests one.
func (s *Sim) disturbGrades() {
	h := s.Host(s.Members[s.rng.Intn(len(s.Members))].Host)
	if op := s.Lease.Open; op != nil && op.Change().Regrades() && s.oneIn(2) {
		h = s.Host(op.Regrade)
		s.noteFault(h, "its K3s ends, and does not start with its grade any more")
		h.Running, h.bad = false, op.To
		return
	}
	switch s.rng.Intn(8) {
	case 0:
		h.bad = []fitness.Grade{"", fitness.EtcdOnly, fitness.EtcdOnly}[s.rng.Intn(3)]
		s.Logf("%s: does not start as %q", h.Name, h.bad)
	case 1, 2:
		s.submitRequest(membership.Request{Regrade: h.Name, To: []fitness.Grade{fitness.Full, fitness.EtcdOnly}[s.rng.Intn(2)]})
	default:
		h.Pressed, h.PressedAt = []int{1, 1, 2, 0}[s.rng.Intn(4)], s.Now
		if s.oneIn(2) { // it has been so for long, and nobody looked
			h.PressedAt = s.Now.Add(-time.Hour)
		}
		s.Logf("%s: short of memory %d", h.Name, h.Pressed)
	}
}

// disturbNetwork cuts or repairs a link: from a controller to etcd or to a host, or between two hosts.
func (s *Sim) disturbNetwork() {
	p := s.Controllers[s.rng.Intn(len(s.Controllers))]
	switch s.rng.Intn(4) {
	case 0:
		p.Cut = !p.Cut
		s.Logf("%s: cut off is %t", p.Name, p.Cut)
	case 1:
		h := s.randomHost()
		p.cannot[h.Name] = true
		s.Logf("%s does not reach %s", p.Name, h.Name)
	case 2:
		clear(p.cannot)
	case 3:
		clear(s.cut)
		if s.oneIn(2) {
			s.cut[s.randomHost().Name+s.randomHost().Name], s.check.cutAt = true, s.justAfterNow()
		}
	}
}

// runOwnerCommand lets the owner stop the operation, change a host's mark, pause, resume or switch the mode.
func (s *Sim) runOwnerCommand() {
	say := func(v bool) *membership.Say { return &membership.Say{Value: v, By: "owner", At: s.justAfterNow()} }
	h := s.randomHost()
	switch s.rng.Intn(7) {
	case 6:
		if op := s.Lease.Open; op != nil && s.oneIn(3) {
			s.Policy.Stop = &membership.Stop{Operation: op.ID, By: "owner", At: s.justAfterNow()}
			s.Logf("owner: stop %s", op.ID)
		}
	case 0:
		h.Mark.Pinned = say(!h.Mark.IsPinned())
		s.Logf("owner: %s pinned %t", h.Name, h.Mark.IsPinned())
	case 1:
		h.Mark.Eligible = say(!h.Mark.IsEligible())
		s.Logf("owner: %s eligible %t", h.Name, h.Mark.IsEligible())
	case 2, 3:
		s.Policy.Paused = say(s.Policy.Paused == nil || !s.Policy.Paused.Value)
		s.Logf("owner: paused %t", s.Policy.Paused.Value)
	case 4:
		s.setMode(map[string]string{membership.Active: membership.DryRun, membership.DryRun: membership.Active}[s.Policy.Mode])
	case 5:
		h.Mark.Cleared = say(true)
	}
}

// maybeBrake sometimes lets a worried owner pause, leave mode active, or ask to undo the open operation.
func (s *Sim) maybeBrake() {
	switch s.rng.Intn(40) {
	case 0:
		s.pause()
	case 1:
		s.setMode(membership.DryRun)
	case 2, 3, 4:
		s.requestUndo()
	}
}

// pause lets the owner pause Suffrage.
func (s *Sim) pause() {
	s.Policy.Paused = &membership.Say{Value: true, By: "owner", At: s.justAfterNow()}
	s.Logf("owner: paused true")
}

// requestUndo lets the owner ask to undo the open operation. It skips the checks of the command, because the fleet
// may change right after them.
func (s *Sim) requestUndo() {
	id := s.Lease.Open.ID
	s.Policy.Undo, s.check.undoRequested[id] = &membership.Stop{Operation: id, By: "owner", At: s.justAfterNow()}, true
	s.Logf("owner: undo %s", id)
}

// setMode switches the mode, and tells the checker when that happened.
func (s *Sim) setMode(m string) {
	if s.Policy.Mode != m {
		s.Policy.Mode, s.check.modeAt = m, s.justAfterNow()
		s.Logf("owner: mode %s", m)
	}
}

// changeMembersByHand adds, promotes or removes a random member without Suffrage.
func (s *Sim) changeMembersByHand() {
	by := &Caller{Name: "somebody", Foreign: true, ViewAt: s.justAfterNow()}
	m := s.Members[s.rng.Intn(len(s.Members))]
	switch s.rng.Intn(3) {
	case 0:
		_ = s.removeMember(m.ID, by)
	case 1:
		_ = s.addLearner(fmt.Sprintf("https://%s:2380", s.randomHost().Name), by)
	case 2:
		if m.Learner {
			_ = s.promoteLearner(m.ID, by)
		}
	}
}

// endChaos stops injecting faults and repairs them. What was broken from the start stays broken.
func (s *Sim) endChaos() {
	s.Logf("calm")
	s.chaos, s.peopleActive, s.Alarm, s.Policy.Paused = false, false, "", nil
	s.withdrawRequest()
	s.repairProblems()
	s.endCrashing()
	s.setMode(membership.Active)
	clear(s.cut)
	for _, p := range s.Controllers {
		p.Cut = false
		clear(p.cannot)
	}
	s.Actor.Absent = s.Actor.Absent && s.oneIn(2)
	if s.fellSilent != nil {
		s.fellSilent.Broken = false
	}
	for _, h := range s.Hosts {
		h.powerLoss, h.agentLoss, h.Pressed, h.bad = 0, 0, 0, ""
		s.maybeRepair(h, 1)
		if h.leftover && !s.votesOn(h) {
			s.Logf("%s has been left as it was", h.Name)
		}
	}
}
