package memtest

import (
	"fmt"
	"maps"
	"slices"

	"suffrage/fitness"
	"suffrage/membership"
)

// whyUnfounded returns a complaint if a refusal calls the owner although the model shows no cause for it, or
// "". An owner who is woken at night has to find what the text says. p is the controller that has just decided.
//
// A code that nothing in the model can bring about is never true.
// One that is added to the product needs its cause here.
func (k *checker) whyUnfounded(r membership.Refusal, p *Controller) (lacks string) {
	c := k.c
	h := c.Host(r.Subject)
	isSilent := func(h *Host) bool { return !h.reportsServer() || p.cannot[h.Name] }
	hasCause := false
	switch r.Code {
	case membership.VoterDown:
		hasCause = slices.ContainsFunc(c.Voters(), func(m *Member) bool { return m.Host == r.Subject && (isSilent(h) || !c.answers(m)) })
	case membership.DownOnPurpose:
		hasCause = c.Downtime != nil && c.Downtime.Host == r.Subject && !c.Now.Before(c.Downtime.Until)
	case membership.ClusterReplaced:
		hasCause = c.ID != c.recordedID
	case membership.UnstartedMember:
		m := c.Member(r.Subject)
		hasCause = m != nil && !m.Learner && !m.Published
	case membership.OrderFailing:
		hasCause = p.failing == r.Subject
	case membership.FenceNotProven:
		op := c.Lease.Open
		hasCause = h != nil && isSilent(h) && op != nil && (op.Out == r.Subject || c.k3s != nil && op.In == r.Subject)
	case membership.GradeNotFull:
		hasCause = h != nil && h.settings == fitness.EtcdOnly
	case membership.NoRemovalActor:
		hasCause = !slices.ContainsFunc(c.Voters(), func(m *Member) bool { return m.Host != r.Subject && c.Host(m.Host).settings != fitness.EtcdOnly })
	case membership.GradeNotProven:
		op := c.Lease.Open
		hasCause = h != nil && (isSilent(h) && op != nil && (op.Regrade == r.Subject || op.Out == r.Subject) || h.Fenced)
	case membership.DatastorePresent:
		hasCause = h != nil && h.Data != "" && c.Member(h.Data) == nil
	case membership.NoCandidate:
		free := 0
		for _, h := range c.Hosts {
			if h.Mark.IsEligible() && !slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Host == h.Name }) {
				free++
			}
		}
		grows := c.Request != nil && c.Request.Target > len(c.Voters())
		hasCause = free == 0 || grows && free == 1 // to an odd number it takes two
	case membership.LearnerPresent:
		for _, op := range c.History {
			m := c.Member(op.InMember)
			hasCause = hasCause || op.Outcome == membership.Stopped && m != nil && m.Learner && m.Host == r.Subject
		}
	case membership.AlarmRaised:
		hasCause = c.Alarm == r.Subject
	case membership.StaleRemoval:
		asked := c.Removals[r.Subject]
		hasCause = asked != nil && (c.Lease.Open == nil || c.Lease.Open.ID != asked.Operation)
	case membership.Futile:
		n := 0
		for _, op := range c.History {
			if op.WorstBefore != nil && op.WorstAfter != nil && *op.WorstAfter >= *op.WorstBefore {
				n++
			}
		}
		// A swap may also have given a vote to a host that has since had the trouble of a vote.
		hasCause = n >= 2 || slices.ContainsFunc(slices.Collect(maps.Values(c.History)), func(op membership.Operation) bool {
			in := c.Host(op.In)
			return in != nil && (in.card || !in.PressedAt.IsZero())
		})
	case membership.DiskSpace, membership.VersionSkew:
		hasCause = h != nil && h.Spoilt != ""
	case membership.NotQualified:
		hasCause = h != nil && (h.Spoilt != "" || h.failsStart())
	case membership.StartWouldFail:
		hasCause = h != nil && h.wouldNotStart()
	case membership.NoTolerance:
		hasCause = h != nil && (h.isShortOfMemory() || h.Bad || h.card || h.loop.crashes != nil)
	case membership.ManyUnfit:
		hasCause = c.countVoters(func(h *Host) bool { return h.Bad }) > 1
	case membership.MembershipChanged:
		op := c.Lease.Open
		hasCause = op != nil && k.foreign && !k.foreignAt.Before(k.opened[op.ID])
	// Suffrage changes the number of voters by itself only to replace a silent one.
	case membership.BelowMinimum:
		hasCause = k.mayCountDiffer() && len(c.Voters()) < 3
	case membership.BelowTarget:
		hasCause = k.mayCountDiffer() && len(c.Voters()) < c.Policy.Target
	case membership.ExtraVoter:
		hasCause = k.mayCountDiffer() && len(c.Voters()) > c.Policy.Target
	case membership.AtCeiling:
		hasCause = k.mayCountDiffer() && len(c.Members)+1 > c.Policy.Maximum
	case membership.EvenTarget:
		hasCause = k.mayCountDiffer() && c.Policy.Target%2 == 0
	}
	if hasCause {
		return ""
	}
	return fmt.Sprintf("the owner is called without a cause: %s", r)
}

func (c *Cluster) countVoters(matches func(*Host) bool) (n int) {
	for _, m := range c.Voters() {
		if matches(c.Host(m.Host)) {
			n++
		}
	}
	return n
}

// mayCountDiffer reports whether the number of voters may differ from the target. Somebody else, the owner or a
// stopped operation has changed one of them, or voters were missing from the start.
func (k *checker) mayCountDiffer() bool {
	stopped := false
	for _, op := range k.c.History {
		stopped = stopped || op.Outcome == membership.Stopped
	}
	return k.foreign || len(k.owner) > 0 || stopped || k.lost || len(k.replaced) > 0
}

// whyShouldHaveEnded returns a complaint if a refusal still calls the owner after all faults are repaired and
// the controllers have had their time. It returns "" if only a person can remove the cause.
func (k *checker) whyShouldHaveEnded(r membership.Refusal) (lacks string) {
	h := k.c.Host(r.Subject)
	switch r.Code {
	case membership.MembershipChanged, membership.BelowMinimum, membership.BelowTarget, membership.ExtraVoter, membership.AtCeiling,
		membership.NoCandidate, membership.Futile, membership.ManyUnfit, membership.GradeNotFull, membership.LearnerPresent:
		// The owner caused these, by a request or by stopping an operation.
		return ""
	case membership.DatastorePresent:
		if h.leftover {
			return ""
		}
	case membership.VoterDown, membership.UnstartedMember:
		if k.foreign {
			return ""
		}
	}
	return fmt.Sprintf("the owner is still called for what no owner has done: %s", r)
}
