package control

import (
	"context"
	"slices"
	"sync"
	"time"

	"suffrage/membership"
)

// PodBook is a Book that can list pods.
type PodBook interface {
	// ControlPlanePods names the pods on a host that select control-plane nodes.
	ControlPlanePods(ctx context.Context, host string) (string, error)
}

// PinnedPodBook is a Book that can tell which pods have to stay on their host.
type PinnedPodBook interface {
	// PinnedPods names the pods that a drain would not move away from a host, each with the reason.
	PinnedPods(ctx context.Context, host string) (string, error)
}

// drainBook is a PinnedPodBook that can also tell whether a disruption budget holds one of those pods.
type drainBook interface {
	ForeseeDrain(ctx context.Context, host string) (pinned string, isHeld bool, err error)
}

// obstacleBook is a Book that can tell what in Kubernetes would undo a change.
type obstacleBook interface {
	// Obstacles is about a host that loses its API server. leaving is its member, or nil if it keeps its vote.
	Obstacles(ctx context.Context, h membership.Host, leaving *membership.Member, drains bool) string
}

// podsMaxAge is how long a host's list of pods is used.
const podsMaxAge = time.Minute

// podList is the last answer of the Book about the pods of a host.
type podList struct {
	host, controlPlane, pinned, pinnedError string
	obstacles, lastBalancer                 string
	closedBudget                            bool
	read                                    time.Time
}

// readPods lists a host's pods that need a control-plane node and, if drains is set, those that a drain
// would not move. It also reads the obstacles. A list that cannot be read is empty.
func (g *Gatherer) readPods(ctx context.Context, h membership.Host, leaving *membership.Member, drains bool) podList {
	list := podList{host: h.Name, read: time.Now()}
	var reads sync.WaitGroup
	if book, ok := g.Book.(obstacleBook); ok {
		reads.Go(func() { list.obstacles = book.Obstacles(ctx, h, leaving, drains) })
	}
	if book, ok := g.Book.(PodBook); ok && h.Node != nil && h.Node.ControlPlane {
		reads.Go(func() { list.controlPlane, _ = book.ControlPlanePods(ctx, h.Name) })
	}
	if book, ok := g.Book.(PinnedPodBook); ok && h.Node != nil && drains {
		reads.Go(func() {
			var err error
			if foreseer, ok := book.(drainBook); ok {
				list.pinned, list.closedBudget, err = foreseer.ForeseeDrain(ctx, h.Name)
			} else {
				list.pinned, err = book.PinnedPods(ctx, h.Name)
			}
			if err != nil {
				list.pinnedError = clipError(err)
			}
		})
	}
	reads.Wait()
	return list
}

// Decide is membership.Decide with the pods, obstacles and neighbours that a plan concerns, which it adds to the inputs. Listing
// pods is expensive, so it reads only those of the host that would lose its API server. If they cannot
// be read, the plan says so.
func (g *Gatherer) Decide(ctx context.Context, in *membership.Inputs) membership.Decision {
	d := g.decideWithUpgrades(ctx, in)
	if d.Plan == nil || !in.Policy.Distro().Embedded {
		return d
	}
	neighbours := make(chan []string)
	go func(v membership.View) { neighbours <- g.readNeighbours(ctx, v, d.Plan) }(in.View)
	hasPods := g.addPods(ctx, in, d.Plan)
	lines := <-neighbours
	if !hasPods && slices.Equal(lines, in.View.Neighbours) {
		return d
	}
	in.View.Neighbours = lines
	return membership.Decide(*in)
}

// addPods adds the pods and obstacles of the host that loses its API server, and reports whether there are any.
func (g *Gatherer) addPods(ctx context.Context, in *membership.Inputs, p *membership.Plan) bool {
	host := p.LosesAPIServer()
	i := slices.IndexFunc(in.View.Hosts, func(h membership.Host) bool { return h.Name == host })
	if i < 0 {
		return false
	}
	if g.pods.host != host || time.Since(g.pods.read) > podsMaxAge {
		var leaving *membership.Member
		if j := slices.IndexFunc(in.View.Members, func(m membership.Member) bool { return m.ID == p.OutMember }); j >= 0 {
			leaving = &in.View.Members[j]
		}
		g.pods = g.readPods(ctx, in.View.Hosts[i], leaving, in.Policy.Drain)
		g.pods.lastBalancer = g.readLastBalancer(ctx, in.View, p)
	}
	if g.pods == (podList{host: host, read: g.pods.read}) {
		return false
	}
	in.View.Hosts = slices.Clone(in.View.Hosts) // the caller may share them
	h := &in.View.Hosts[i]
	if h.Obstacles = g.pods.obstacles; h.Node != nil {
		h.Node = new(*h.Node)
		h.Node.ControlPlanePods, h.Node.PinnedPods, h.Node.PodsError = g.pods.controlPlane, g.pods.pinned, g.pods.pinnedError
		h.Node.ClosedBudget, h.Node.LastBalancer = g.pods.closedBudget, g.pods.lastBalancer
	}
	return true
}

// UpgradeBook is a Book that knows where system-upgrade-controller is at work.
type UpgradeBook interface {
	// Upgrades returns its unfinished pod for each host that has one.
	Upgrades(ctx context.Context) (map[string]string, error)
}

// decideWithUpgrades is membership.Decide with the pods of system-upgrade-controller, which it adds to the
// inputs. Listing pods is expensive, so it reads them only before an operation begins, and before a restart.
// If they cannot be read, the restart waits.
func (g *Gatherer) decideWithUpgrades(ctx context.Context, in *membership.Inputs) membership.Decision {
	d := g.decideWithUpgradePlans(ctx, in)
	book, ok := g.Book.(UpgradeBook)
	begins := d.Plan != nil && d.MayAct()
	restarts := d.Step != nil && d.Step.Verb == membership.Regrade
	if !ok || !in.Policy.Distro().Embedded || !begins && !restarts {
		return d
	}
	pods, err := book.Upgrades(ctx)
	if err != nil && restarts {
		in.View.Error = "the pods of system-upgrade-controller could not be read: " + err.Error()
	} else if len(pods) == 0 {
		return d
	}
	in.View.Hosts = slices.Clone(in.View.Hosts) // the caller may share them
	for i, h := range in.View.Hosts {
		if h.Node != nil {
			node := *h.Node
			node.Upgrade = pods[h.Name]
			in.View.Hosts[i].Node = &node
		}
	}
	return membership.Decide(*in)
}
