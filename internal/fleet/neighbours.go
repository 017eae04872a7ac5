package fleet

import (
	"context"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Neighbours says what of the owner's a change of K3s's servers would break. The gatherer calls it.
func (b store) Neighbours(ctx context.Context, v membership.View, leaving, joining []string) []string {
	if b.nodes == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.nodes.Neighbours(ctx, v, leaving, joining)
}

// LastBalancer names the static load balancers that a host has, and the remaining servers lack. The gatherer calls it.
func (b store) LastBalancer(ctx context.Context, host string, remaining []string) string {
	if b.nodes == nil {
		return ""
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.nodes.LastBalancer(ctx, host, remaining)
}

// UpgradePlans says which hosts system-upgrade-controller would drain after a change of their roles. The gatherer calls it.
func (b store) UpgradePlans(ctx context.Context) *membership.UpgradePlans {
	if b.nodes == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.nodes.UpgradePlans(ctx)
}

// Neighbours returns a line for each thing of the owner's that breaks if these hosts stop and begin to be K3s's servers.
func (f *Client) Neighbours(ctx context.Context, in membership.Inputs, leaving, joining []string) []string {
	if !in.Policy.Distro().Embedded || len(leaving)+len(joining) == 0 {
		return nil
	}
	book := f.newStore(nil)
	readLines := Begin(func() ([]string, error) { return book.Neighbours(ctx, in.View, leaving, joining), nil })
	drain := book.UpgradePlans(ctx).Check(slices.Concat(leaving, joining)...)
	lines, _ := readLines()
	if drain != nil {
		lines = slices.Insert(lines, 0, advice.Textf("%s. Suffrage begins such a swap by itself only for a failing voter. To change that, %s",
			drain.Summary, drain.NextStep()).String())
	}
	return lines
}
