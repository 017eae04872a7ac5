package control

import (
	"context"
	"time"

	"suffrage/membership"
)

// upgradePlanBook is a Book that can read the Plans of system-upgrade-controller.
type upgradePlanBook interface {
	// UpgradePlans returns nil if no Plan would drain a host after a change of its role.
	UpgradePlans(ctx context.Context) *membership.UpgradePlans
}

// upgradePlanList is its last answer.
type upgradePlanList struct {
	plans *membership.UpgradePlans
	read  time.Time
}

// decideWithUpgradePlans is membership.Decide with those Plans, which it adds to the inputs. It reads them only while a change
// is wanted. It uses an answer for as long as a list of pods, but begins no operation by an old one.
func (g *Gatherer) decideWithUpgradePlans(ctx context.Context, in *membership.Inputs) membership.Decision {
	book, ok := g.Book.(upgradePlanBook)
	isKnown := in.View.UpgradePlans != nil // a command decides again with the state that it has just read
	if !ok || isKnown || !in.Policy.Distro().Embedded || in.Open != nil {
		return membership.Decide(*in)
	}

	isFresh := time.Since(g.upgradePlans.read) <= podsMaxAge
	if isFresh {
		in.View.UpgradePlans = g.upgradePlans.plans
	}
	d := membership.Decide(*in)
	hasBetterVoters := d.Destination != nil || d.WithBest != nil || d.OutOfReach != nil
	isWanted, begins := d.Plan != nil || hasBetterVoters, d.Plan != nil && d.MayAct()
	if !isWanted || isFresh && !begins {
		return d
	}

	g.upgradePlans = upgradePlanList{book.UpgradePlans(ctx), time.Now()}
	if g.upgradePlans.plans == nil && in.View.UpgradePlans == nil {
		return d
	}
	in.View.UpgradePlans = g.upgradePlans.plans
	return membership.Decide(*in)
}
