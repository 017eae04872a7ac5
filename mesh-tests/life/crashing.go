package life

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/membership"
)

// Property 2 beside a voter that keeps crashing: no planned stop may meet one of its crashes.

// A crashing voter runs for at least shortestRun, and for less than twice as long. So it answers most of the time, and
// each crash is an absence of its own.
const shortestRun = 35 * time.Second

// crashingVoter lets a voter crash at random until it has lost its vote. Meanwhile the owner tries to stop another voter.
func (l *life) crashingVoter(a args) {
	crashing, standby := a.hosts[0], a.hosts[1]
	desk, mode, voters := l.desk(crashing), l.status.Mode, l.status.Voters
	for _, command := range []string{"mode dry-run --yes", "host eligible " + crashing.Name(), "host unpin " + crashing.Name(),
		"host eligible " + standby.Name(), "host unwitness " + standby.Name(), "clear-quarantine " + standby.Name()} {
		l.need(l.do(desk, "suffrage "+command))
	}

	endCrashes := l.keepCrashing(crashing)
	defer endCrashes()
	for _, other := range l.withRole("voter") {
		if other != crashing && other != desk {
			l.do(other, allowReboot)
			l.expectNoStop(desk, other, "down")
			l.expectNoStop(desk, other, "reboot")
			break
		}
	}

	l.need(l.do(desk, "suffrage mode active --yes"))
	l.note("%s keeps crashing, and has to lose its vote", crashing.Name())
	// Three crashes make it unfit, and they take about as long as the swap. So each has its own timeout.
	err := awaitStatus(desk, func(s status) bool { return s.busy() != "" || !l.votes(crashing) })
	if err == nil {
		err = awaitStatus(desk, func(status) bool { return !l.votes(crashing) && len(*l.clients.voters.Load()) == voters })
	}
	if err != nil {
		l.violate(mission, "%s keeps crashing in mode active, and no standby has taken its vote: %v", crashing.Name(), err)
	}

	endCrashes()
	if l.awaitIdle() != nil { // another mode would stop the work half way
		l.recover(selfRepair)
	}
	l.do(desk, "suffrage clear-quarantine "+crashing.Name())
	if mode != "active" {
		l.need(l.do(l.desk(), "suffrage mode "+mode+" --yes"))
	}
}

// keepCrashing kills a voter's server now, and then at random. systemd starts it again.
func (l *life) keepCrashing(h *host) (end func()) {
	kill := "systemctl kill --kill-whom main --signal KILL " + l.etcdUnit()
	_, err := h.sh(kill)
	l.must(err)

	ctx, cancel := context.WithCancel(context.Background())
	var killing sync.WaitGroup
	killing.Go(func() {
		for poll.Sleep(ctx, shortestRun+rand.N(shortestRun)) && l.votes(h) {
			_, _ = h.sh(kill) // behind its fence there may be no process
		}
	})
	return func() { cancel(); killing.Wait() }
}

// expectNoStop types "host down" or "host reboot" until the crashes are the reason for its refusal. While the crashing voter
// restarts, another guard refuses first. The owner follows no advice, because the crashes are not fixed.
func (l *life) expectNoStop(desk, other *host, verb string) {
	line := "suffrage host " + verb + " " + other.Name()
	var r result
	err := within(patience, func() error {
		r = l.inBackground(desk, line)()
		return failIf(!r.ok() && !r.isRefusalWith(string(membership.VoterUnsteady)), "%s: %s", line, lastLines(r.printed, 4))
	})
	switch {
	case r.ok():
		l.violate(quorumKept, "%s succeeds, although another voter keeps crashing", line)
		l.do(desk, "suffrage host up "+other.Name())
	case err != nil:
		l.miss("no refusal names the crashes: %v", err)
	}
}
