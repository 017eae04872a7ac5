package agent

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
)

const (
	// pingKey names a host that the leading controller wants this one to ping. allPeers stands for all.
	pingKey  = "ping"
	allPeers = "*"
)

// peerChoice is what the leading controller of a large fleet has last asked for. All pairs would cost as much as the hosts squared.
type peerChoice struct {
	names []string
	// until ends a choice that no controller renews, because the votes may move without it.
	until time.Time
}

// choosePeers limits the pings to these hosts for one window.
func (a *Agent) choosePeers(names []string) {
	a.chosenPeers.Store(&peerChoice{names, time.Now().Add(fitness.WindowSize * a.recordPeriod())})
}

// pingedHosts returns the other hosts that this one has to ping now, at most MaxPeers.
func (a *Agent) pingedHosts() []identity.RosterHost {
	choice := a.chosenPeers.Load()
	if choice == nil || time.Now().After(choice.until) || slices.Contains(choice.names, allPeers) {
		return a.peerHosts()
	}
	return a.otherHosts(func(name string) bool { return slices.Contains(choice.names, name) })
}

// peerHosts returns the other hosts, at most MaxPeers.
func (a *Agent) peerHosts() []identity.RosterHost {
	return a.otherHosts(func(string) bool { return true })
}

func (a *Agent) otherHosts(isWanted func(name string) bool) (others []identity.RosterHost) {
	for _, h := range a.roster.Load().Hosts() {
		if h.Name != a.o.Host && isWanted(h.Name) && len(others) < MaxPeers {
			others = append(others, h)
		}
	}
	return others
}
