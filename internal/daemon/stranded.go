package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/services"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

const (
	// strandedInterval is the time between two checks. Two in a row have to agree, so a server's restart does not count.
	strandedInterval = time.Minute
	// strandedRetry is the number of checks between two restarts.
	strandedRetry = 15
	// After a boot the checks come every bootInterval, until K3s's agent knows a server that answers, but for bootTime at most.
	// It has no kubelet until then, so its restart costs nothing.
	bootInterval = 5 * time.Second
	bootTime     = 10 * time.Minute
)

// k3sAgent is the agent of K3s on this host.
type k3sAgent interface {
	// findMissedServer returns a server that answers if the agent runs and knows none, or "". isSettled is true if the agent
	// knows one, or if the host runs K3s's server.
	findMissedServer(context.Context) (server string, isSettled bool)
	restart(context.Context) error
}

// strandedWatcher restarts K3s's agent if all servers that it knows are gone, as after a sleep during which the votes
// have moved. K3s takes another server only at its start. The pods keep running.
type strandedWatcher struct {
	host     string
	agent    k3sAgent
	log      *slog.Logger
	problems atomic.Pointer[[]fitness.K3sProblem]
}

// Problems names an agent that is still stranded after its restart.
func (w *strandedWatcher) Problems(context.Context) ([]fitness.K3sProblem, error) {
	return *cmp.Or(w.problems.Load(), new([]fitness.K3sProblem)), nil
}

// Run checks the agent until the context ends.
func (w *strandedWatcher) Run(ctx context.Context) {
	interval, began := bootInterval, time.Now()
	for checks := 0; poll.Sleep(ctx, interval); {
		server, isSettled := w.agent.findMissedServer(ctx)
		if isSettled || time.Since(began) >= bootTime {
			interval = strandedInterval
		}

		switch checks++; {
		case server == "":
			checks = 0
			w.problems.Store(nil)
		case checks%strandedRetry == 2:
			interval = strandedInterval
			w.log.Warn("Suffrage restarts the K3s agent, because it knows no server that answers", "answering", server)
			if err := w.agent.restart(ctx); err != nil {
				w.log.Error("the K3s agent did not restart", "err", err)
			}
		case checks > 2:
			w.problems.Store(&[]fitness.K3sProblem{{Code: distro.ServerGone, FailsStart: true,
				Text: "the K3s agent on " + w.host + " knows no server that answers",
				Next: advice.Textf("on %s, set the server %s for the K3s agent, and restart it", w.host, server).String()}})
		}
	}
}

// localK3sAgent is the k3sAgent of a host with these settings.
type localK3sAgent struct{ s settings.Settings }

func (a localK3sAgent) findMissedServer(ctx context.Context) (server string, isSettled bool) {
	ctx, cancel := context.WithTimeout(ctx, additionsTimeout)
	defer cancel()
	k3s, err := loadGuest(ctx, a.s) // the additionsKeeper logs the error
	if err != nil {
		return "", false
	}
	return k3s.FindMissedServer(ctx, guest.Facts{FetchCA: guest.FetchCA, CheckAPI: guest.CheckAPI})
}

func (a localK3sAgent) restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*strandedInterval)
	defer cancel()
	units, name := services.Local(), a.s.K3s.AgentUnit
	if !units.IsActive(ctx, name) { // the owner or an order has just stopped it
		return nil
	}
	return units.Run(ctx, host.JobQueueRestart, services.K3sAgent(name))
}
