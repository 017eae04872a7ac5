package memtest

import (
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// k3s models what K3s does by itself (pkg/etcd in K3s's source). A server without a datastore keeps trying to
// add itself as a learner. A loop on the leader promotes a learner that has caught up, and removes one that
// makes no progress. A removed server that starts again joins as a new member. K3s checks no guard and no Term.
type k3s struct {
	looked   time.Time
	progress uint64
	learner  string
	moved    time.Time
}

// useK3s turns the fleet into one of full K3s servers, with automatic regrades.
func (s *Sim) useK3s() {
	s.k3s, s.Policy.Flavour, s.Policy.RegradeHeadroom = &k3s{}, membership.K3s, 1<<30
	for _, h := range s.Hosts {
		h.settings, h.runs = fitness.Full, fitness.Full
	}
}

// presetStepDown makes a voter etcd-only, as if the controller had stepped it down some time ago.
func (s *Sim) presetStepDown(h *Host, ago time.Duration) {
	h.settings, h.runs, h.stepped = fitness.EtcdOnly, fitness.EtcdOnly, true
	op := membership.Operation{ID: "before", Regrade: h.Name, To: fitness.EtcdOnly, Member: h.Data, By: membership.ByController,
		Outcome: membership.Completed, Begun: s.Now.Add(-ago), Ended: s.Now.Add(-ago)}
	s.History[op.ID] = op
}

const (
	// apiTime is how long an API server and a kubelet need after their etcd answers. It is longer
	// than the soak.
	apiTime = 20 * time.Second
	// endpointTime is how long the address of a stopped API server stays among those of the others.
	endpointTime = 25 * time.Second
)

// isK3sReady reports whether K3s on a host has had the time to start all that it runs.
func (c *Cluster) isK3sReady(h *Host) bool {
	m := c.Member(h.Data)
	return m != nil && !m.Learner && c.answers(m) && c.Now.Sub(h.portAt) >= apiTime
}

// servesAPI reports whether the host's API server is ready.
func (c *Cluster) servesAPI(h *Host) bool { return c.isK3sReady(h) && h.runs == fitness.Full }

// serverChecks returns what a K3s server's agent finds out about its API server and kubelet.
func (c *Cluster) serverChecks(h *Host) *fitness.ServerChecks {
	if c.k3s == nil || h.older || h.Role != "voter" {
		return nil
	}
	found := &fitness.ServerChecks{Misrouted: h.Running && h.misrouted}
	if !c.servesAPI(h) {
		found.APIServer = "it answers with 503"
	}
	if !c.isK3sReady(h) || h.misrouted {
		found.Kubelet = "it has not renewed its Node's Lease"
	}
	return found
}

// k3sCaller is the caller's name for the changes that K3s makes by itself.
const k3sCaller = "K3s"

const (
	loopTime = 15 * time.Second
	// giveUpTime is K3s's five minutes, shorter so that it comes before Suffrage
	// gives up as well as after.
	giveUpTime = 70 * time.Second
)

// step lets new servers join, and looks after the learner once in each loopTime.
func (k *k3s) step(c *Cluster) {
	if k == nil || !c.Serves() {
		return
	}
	for _, h := range c.Hosts {
		if h.Up && h.Running && h.Data == "" && !h.Gone && !h.Frozen && !h.Stuck {
			k.joinAsLearner(c, h)
		}
	}
	if c.Now.Sub(k.looked) < loopTime {
		return
	}
	k.looked = c.Now
	for _, m := range c.Members {
		if m.Learner {
			k.promoteOrDropLearner(c, m)
			return
		}
	}
}

// joinAsLearner lets a server without a datastore add itself to the cluster.
func (k *k3s) joinAsLearner(c *Cluster, h *Host) {
	if h.unfenced {
		c.check.fail("%s was removed in its sleep, and joins again", h.Name)
	}
	if c.addLearner(Peer(h.Name), k.callerFor(c, h)) != nil {
		return
	}
	for _, m := range c.Members {
		if m.Host == h.Name {
			h.Data = m.ID
			h.stores++
		}
	}
	// To fill a silent voter's place, Suffrage gives up on a host that is gone.
	if h.told != nil && c.History[h.told.Op].Outcome == membership.Undone && !c.wasGivenUp(h) {
		c.check.fail("%s joins by itself, and operation %s, which started it, is undone", h.Name, h.told.Op)
	}
}

// callerFor describes K3s to the checker. It gets the view of the controller that ordered the host to start. If
// no open operation ordered that, the change counts as somebody else's.
func (k *k3s) callerFor(c *Cluster, h *Host) *Caller {
	if op := c.Lease.Open; h.told == nil || op == nil || op.ID != h.told.Op {
		return &Caller{Name: k3sCaller, Weak: true, Foreign: true, ViewAt: c.justAfterNow()}
	}
	return &Caller{Name: k3sCaller, Weak: true, ViewAt: h.told.ViewAt, Op: h.told.Op, Blind: h.told.Blind}
}

// promoteOrDropLearner promotes a learner that has caught up, and removes one that has made no progress for
// giveUpTime.
func (k *k3s) promoteOrDropLearner(c *Cluster, m *Member) {
	by := k.callerFor(c, c.Host(m.Host))
	if c.promoteLearner(m.ID, by) == nil {
		return
	}
	if k.learner != m.ID || m.Index > k.progress {
		k.learner, k.progress, k.moved = m.ID, m.Index, c.Now
	}
	if c.Now.Sub(k.moved) > giveUpTime {
		_ = c.removeMember(m.ID, by)
	}
}
