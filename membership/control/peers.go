package control

import (
	"context"
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// maxFullMesh is the largest fleet in which all hosts ping each other. In a larger one a standby pings only the voters, and the
// finalists ping each other.
const maxFullMesh = 11

// peerChooser is Agents that can also tell an agent which hosts to ping. Nil means all.
type peerChooser interface {
	PullPeers(ctx context.Context, host string, after uint64, peers []string) (fitness.Report, error)
}

// finalists is the last result of membership.Finalists.
type finalists struct {
	hosts    []string
	chosenAt time.Time
}

// update chooses again after a window. Each change costs the record of some pairs.
func (f *finalists) update(in membership.Inputs) {
	if len(in.View.Hosts) > maxFullMesh && in.View.Error == "" && in.Now.Sub(f.chosenAt).Abs() >= in.Policy.Window() {
		*f = finalists{membership.Finalists(in), in.Now}
	}
}

// pull gets a host's report. The leading controller of a large fleet also names the hosts to ping.
func (g *Gatherer) pull(ctx context.Context, host string, after uint64, fleetSize int) (fitness.Report, error) {
	chooser, ok := g.Agents.(peerChooser)
	if !ok || fleetSize <= maxFullMesh || g.finalists.chosenAt.IsZero() {
		return g.Agents.Pull(ctx, host, after)
	}
	if g.voters[host] != "" {
		return chooser.PullPeers(ctx, host, after, nil)
	}
	peers := slices.Sorted(maps.Keys(g.voters))
	if slices.Contains(g.finalists.hosts, host) {
		peers = append(peers, g.finalists.hosts...)
	}
	return chooser.PullPeers(ctx, host, after, peers)
}

// needsSeries reports whether decisions need a series of a host. They need no clock offset between two standbys. Without a quorum,
// the voters are those of the last view that had one.
func (g *Gatherer) needsSeries(host string, k seriesKey) bool {
	betweenStandbys := g.voters != nil && g.voters[host] == "" && g.voters[k.peer] == ""
	return k.signal != fitness.Clock || !betweenStandbys
}
