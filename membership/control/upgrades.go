package control

import (
	"context"
	"slices"

	"suffrage/membership"
)

// UpgradeBook is a Book that knows where system-upgrade-controller is at work.
type UpgradeBook interface {
	// Upgrades returns its unfinished pod for each host that has one.
	Upgrades(ctx context.Context) (map[string]string, error)
}

// decideWithUpgrades is membership.Decide with the pods of system-upgrade-controller, which it adds to the
// inputs. Listing pods is expensive, so it reads them only before an operation begins, and before a restart.
// If they cannot be read, the restart waits.
func (g *Gatherer) decideWithUpgrades(ctx context.Context, in *membership.Inputs) membership.Decision {
	d := membership.Decide(*in)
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
