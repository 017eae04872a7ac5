package memtest

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/control"
)

// firstSilentSeed is the first seed in which the owner has ordered that a silent voter is replaced. All seeds with this bit
// have that order.
const firstSilentSeed = 1 << 39

// silenceLimit is the time of that order.
const silenceLimit = 20 * time.Minute

// orderReplacement lets the owner give that order, in a fleet whose voters are all fit.
func (s *Sim) orderReplacement() {
	s.Policy.ReplaceSilentAfter, s.check.firstTarget = fitness.Duration(silenceLimit), s.Policy.Target
	s.check.answered = map[string]time.Time{}
	for _, h := range s.Hosts {
		h.Bad = false
	}
}

// presetSilence makes a voter silent, as if the controllers had watched that until so little is left of the order's time.
// Either its host has no power, or only its etcd does not start.
func (s *Sim) presetSilence(h *Host, isOff bool, left time.Duration) {
	s.noteFault(h, "it falls silent")
	if h.Running, h.Broken, h.dark = false, !isOff, isOff; isOff {
		s.powerOff(h)
	}
	watched := membership.SilentTime{Member: h.Data, For: fitness.Duration(silenceLimit - left)}
	s.silence = control.SilenceRecord{At: s.Now, Times: []membership.SilentTime{watched}}
	s.check.answered[h.Data] = s.Now.Add(left - silenceLimit)
}

// countSilence does for a round what control.Gatherer does. The model's clock is the monotonic one.
func (p *Controller) countSilence(in *membership.Inputs) {
	c := p.c
	if c.check.answered == nil { // no order was ever given
		return
	}
	if p.silence == nil {
		p.silence = &control.SilenceWatch{}
		p.silence.Resume(c.silence)
	}
	p.silence.Count(in, c.Now.Sub(time.Unix(0, 0)))
	if r, isDue := p.silence.TakeUnsaved(); isDue {
		c.silence = r
	}

	for _, m := range in.View.Members {
		if _, isKnown := c.check.answered[m.ID]; m.Responding || !isKnown {
			c.check.answered[m.ID] = c.Now
		}
	}
}

// noteSilentRemoval records that the outgoing member of an open operation is gone, if that operation replaces a silent voter.
func (k *checker) noteSilentRemoval(op membership.Operation) {
	if op.Dead && op.By == membership.ByController && !k.c.wasReplaced(op.OutMember) {
		k.replaced = append(k.replaced, op.OutMember)
	}
}

// wasReplaced reports whether a member was removed while Suffrage replaced it for its silence.
func (c *Cluster) wasReplaced(member string) bool { return slices.Contains(c.check.replaced, member) }

// wasGivenUp reports whether the operation that started a host's server was to replace a silent voter, and could not clean up.
func (c *Cluster) wasGivenUp(h *Host) bool {
	return h.leftover && c.History[h.told.Op].ReplacedVoter() != ""
}

// retireIfReplaced does what Suffrage's own etcd does when it learns that it was removed.
func (c *Cluster) retireIfReplaced(h *Host) {
	if c.k3s == nil && c.wasReplaced(h.Data) && !h.Gone && !h.Frozen && !h.Broken && !h.Fenced && h.Ails == "" {
		c.Logf("%s retires itself", h.Name)
		h.Aside, h.Data, h.joining = append(h.Aside, h.Data), "", ""
		h.Role, h.Running, h.Fenced, h.starts, h.leftover = "standby", false, true, 0, false
	}
}

// mayReplace reports whether the controller may begin an operation that changes the number of voters.
func (k *checker) mayReplace(op membership.Operation) bool {
	if op.Change() == membership.Grow {
		return len(k.replaced) > 0
	}
	return op.Change() == membership.RemoveDead && k.answered != nil
}

// checkSilentRemoval requires for the controller's own removal of a voter that no controller has seen it answer for the
// order's time, that all other voters answer, and that a standby could take the vote.
func (k *checker) checkSilentRemoval(m *Member, by *Caller) {
	c := k.c
	if silent := c.Now.Sub(k.answered[m.ID]); silent < silenceLimit {
		k.fail("removal of %s is asked for, and it has been silent for only %s", m.ID, silent)
	}
	for _, v := range c.Voters() {
		if v != m && !k.wasHealthy(v, by) {
			k.fail("removal of the silent %s is asked for, and %s is not well", m.ID, v.ID)
		}
	}
	isReady := func(h *Host) bool {
		isUp := h.Reachable() || h.brokeAt.After(by.ViewAt)
		return isUp && !c.votesOn(h) && (h.Mark.IsEligible() || h.Mark.Eligible.At.After(by.ViewAt))
	}
	if !slices.ContainsFunc(c.Hosts, isReady) {
		k.fail("removal of the silent %s is asked for, and no standby is ready", m.ID)
	}
}

// finishesReplacement reports whether a call may be needed to fill the place of a silent voter. No mode forbids that.
func (k *checker) finishesReplacement(by *Caller) bool {
	lacksVoter := len(k.c.Voters()) < max(k.firstTarget, k.c.Policy.Target)
	return len(k.replaced) > 0 && (lacksVoter || k.ops[by.Op].ReplacedVoter() != "")
}
