package life

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/membership"
)

// Property 9: a slow voter loses its vote, but only when the owner allows it.

const (
	// roundInFlight is how long a round that has read the earlier mode may still begin an operation.
	roundInFlight = 5 * time.Second
	// slowRoundTrip is over the limit, which is a tenth of the election timeout. Only the samples show it: behind a
	// leader that is really so slow, a controller cannot renew its Lease within a life's shortened times.
	slowRoundTrip = 600 * time.Millisecond
	// missionTimeout allows for a cooldown, the windows, and the start of a K3s server on a busy machine.
	missionTimeout = 5 * time.Minute
)

// restraints are the times, by the hosts' clock, in which the controller must begin no operation by itself.
type restraints []restraint

// restraint is one of them. It has no end while it lasts.
type restraint struct {
	from, until time.Time
	why         string
}

// note takes the reason that forbids operations from now on, or "" if they are allowed.
func (rs *restraints) note(why string, now time.Time) {
	from := now.Add(roundInFlight)
	if last := len(*rs) - 1; last >= 0 && (*rs)[last].until.IsZero() {
		open := &(*rs)[last]
		if open.why == why {
			return
		}
		if open.until, from = now, now; open.from.After(now) {
			from = open.from
		}
	}
	if why != "" {
		*rs = append(*rs, restraint{from: from, why: why})
	}
}

// check returns an error if the controller began the operation by itself during a restraint.
func (rs restraints) check(op membership.Operation) error {
	// A request for a number of voters passes its permission on to a step up or a clean-up on its way.
	onTheWay := op.Permitted() && (op.Change() == membership.StepUp || op.Change() == membership.RemoveDead)
	if op.By != membership.ByController && op.By != "" || onTheWay {
		return nil
	}
	isCleanUp := op.Dead && op.OutMember == ""
	for _, r := range rs {
		if isCleanUp && r.why == duringPause { // fences go on
			continue
		}
		if op.Begun.After(r.from) && (r.until.IsZero() || op.Begun.Before(r.until)) {
			return fmt.Errorf("the controller began operation %s (%s) by itself %s", op.ID, op.Title(), r.why)
		}
	}
	return nil
}

// correctJump returns the true time of something that happened between two looks, although the step "clock" may have
// made its host's clock wrong.
func correctJump(at, previousLook, now time.Time) time.Time {
	for _, jump := range []time.Duration{0, -clockJump, clockJump} {
		if t := at.Add(jump); t.After(previousLook.Add(-time.Minute)) && t.Before(now.Add(time.Minute)) {
			return t
		}
	}
	return at
}

// noteIntent takes a line that the owner types or has typed.
func (l *life) noteIntent(line string, succeeded bool) {
	l.intent.note(line, succeeded)
	l.restraints.note(l.intent.restraint(), l.now())
}

// checkOperations judges the operations that have begun since it last looked.
func (l *life) checkOperations(h *host) {
	var operations []membership.Operation
	if !l.require(mission, func() (err error) {
		operations, err = ask[[]membership.Operation](h, "operations list --last 200")
		return err
	}) {
		return
	}
	for _, op := range operations {
		if !l.judged[op.ID] {
			l.judged[op.ID], op.Begun = true, correctJump(op.Begun, l.lastJudged, l.now())
			if err := l.restraints.check(op); err != nil {
				l.violate(mission, "%v", err)
			}
		}
	}
	l.lastJudged = l.now()
}

// slowVoter keeps a voter slow until it has lost its vote. The owner goes from dry-run over a pause to mode active. The
// step's word says where that begins.
func (l *life) slowVoter(a args) {
	slow, standby := a.hosts[0], a.hosts[1]
	if !l.lab.Scripted {
		l.skip("this program follows no scripted samples")
		return
	}
	lacksMemory := func(h *host) bool {
		return h.small && (l.runsKubeAPIServer(h) || h == standby && l.setup.has(embedded))
	}
	if i := slices.IndexFunc(l.members(), lacksMemory); i >= 0 {
		l.skip("%s has too little memory beside an API server, so there may be no fit standby", l.members()[i].Name())
		return
	}
	desk, mode, voters := l.desk(slow), l.status.Mode, l.status.Voters
	order := func(command string) { l.need(l.do(desk, "suffrage "+command)) }
	for _, command := range []string{"host eligible " + slow.Name(), "host unpin " + slow.Name(),
		"host eligible " + standby.Name(), "host unwitness " + standby.Name(), "clear-quarantine " + standby.Name()} {
		order(command)
	}
	if l.setup.released { // only the upgraded program follows scripted samples
		l.need(l.do(desk, "sudo suffrage config set "+separateMachines))
	}
	switch a.word {
	case "dry-run":
		order("mode dry-run --yes")
	case "paused":
		order("pause")
		order("mode active --yes")
	case "active":
		order("mode active --yes")
	}
	if a.word != "active" {
		time.Sleep(l.restraints[len(l.restraints)-1].from.Sub(l.now()))
	}

	slow.ReportDelay(slowRoundTrip)
	switch a.word {
	case "dry-run":
		l.expectVoteStays(desk, slow, "in mode dry-run", func(s status) bool { return s.Decision.Plan != nil })
		order("pause")
		order("mode active --yes")
		fallthrough
	case "paused":
		l.expectVoteStays(desk, slow, "during a pause", func(s status) bool { return s.refusals() == string(membership.Paused) })
		order("resume")
	}
	l.expectVoteMoves(desk, slow, voters)
	slow.ReportDelay(0)
	if l.awaitIdle() != nil { // another mode would stop the work half way
		l.recover(selfRepair)
	}
	if mode != "active" {
		l.need(l.do(l.desk(), "suffrage mode "+mode+" --yes"))
	}
}

// leaseDuration is controller.lease.duration, as settings and k3sTimes have it.
func (l *life) leaseDuration() time.Duration {
	if l.setup.has(embedded) {
		return 45 * time.Second
	}
	return 27 * time.Second
}

// votes asks etcd, and not Suffrage.
func (l *life) votes(h *host) bool { return slices.Contains(*l.clients.voters.Load(), h) }

// expectVoteStays waits until the controller would act if it were allowed to, and checks that it does not.
func (l *life) expectVoteStays(desk, slow *host, while string, wouldAct func(status) bool) {
	if !l.votes(slow) { // that was reported
		return
	}
	err := awaitStatus(desk, func(s status) bool { return wouldAct(s) || s.Decision.Operation != nil || !l.votes(slow) })
	if err != nil {
		l.violate(mission, "%s stays slow, but %s no swap becomes due: %v", slow.Name(), while, err)
	}
	l.note("%s is slow, and has to keep its vote %s", slow.Name(), while)
	time.Sleep(l.leaseDuration() + 2*roundInFlight) // a controller may wait a whole duration for its first Lease
	if l.checkOperations(desk); !l.votes(slow) {
		l.violate(mission, "%s has lost its vote %s", slow.Name(), while)
	}
}

// expectVoteMoves waits until another host votes in the place of the slow one.
func (l *life) expectVoteMoves(desk, slow *host, voters int) {
	l.note("%s is slow, and has to lose its vote", slow.Name())
	err := awaitStatus(desk, func(s status) bool { return !l.votes(slow) && len(*l.clients.voters.Load()) == voters })
	if err != nil {
		l.violate(mission, "%s stays slow in mode active, and no standby has taken its vote: %v", slow.Name(), err)
		return
	}
	l.note("the voters are %s", names(*l.clients.voters.Load()))
}

// awaitStatus reads the status on a host until done accepts it. Its error says what the last one has shown.
func awaitStatus(h *host, done func(status) bool) error {
	for began := time.Now(); ; time.Sleep(2 * time.Second) {
		s, err := ask[status](h, "status")
		if err == nil {
			err = failIf(!done(s), "after %s the decision is: %s", missionTimeout, oneLine(s.Decision.Kind+" "+s.refusals()+" "+s.busy()))
		}
		if err == nil || time.Since(began) > missionTimeout {
			return err
		}
	}
}

// refusals returns the codes of the decision's refusals.
func (s status) refusals() string {
	var codes []string
	for _, r := range s.Decision.Refusals {
		codes = append(codes, r.Code)
	}
	return strings.Join(codes, ", ")
}
