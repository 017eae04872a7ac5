package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// canTakeOverLock reports whether the host with the maintenance lock would pass it on.
func (in Inputs) canTakeOverLock() bool {
	return in.Downtime != nil && in.Downtime.Yields(in.Now) && in.View.VoterOn(in.Downtime.Host) == nil
}

// maintenanceRefusal returns the refusal for a host that is in maintenance. Once the host is overdue, the owner
// must act.
func (in Inputs) maintenanceRefusal(host string) Refusal {
	d := in.DowntimeOf(host)
	if d.Overdue(in.Now) {
		return owner(DownOnPurpose, d.Host, d.Host+" is overdue: it was "+d.String(),
			advice.Textf("when it runs again: %s; if it needs more time: %s",
				d.UpCommand(), advice.Run("suffrage host down %s --for 1h --by %s", d.Host, d.By)))
	}
	return hold(DownOnPurpose, d.Host, d.Host+" is "+d.String(), advice.Textf("when it runs again: %s", d.UpCommand()))
}

// guardDowntime requires that no voter is in maintenance, although it may still answer. A host without a vote
// is only reported while nothing else is to be done. But while it has the maintenance lock, no other host may
// go down. Nor may a second person take down the same host: the first one would end the maintenance of both.
func guardDowntime(a *assessment, c change) (refusals []Refusal) {
	for _, d := range a.in.Downtimes() {
		locks := a.in.Downtime != nil && a.in.Downtime.Host == d.Host
		if a.in.View.VoterOn(d.Host) != nil || c.kind == NoChange || c.kind == GoDown && locks {
			refusals = append(refusals, a.in.maintenanceRefusal(d.Host))
		}
	}
	return refusals
}

// needNoMaintenance keeps a host that is in maintenance from getting a vote.
func needNoMaintenance(a *assessment, h *Host, _ vacancy) *Refusal {
	if !a.in.isInMaintenance(h.Name) {
		return nil
	}
	return new(a.in.maintenanceRefusal(h.Name))
}

// guardRemainingQuorum requires that the voters that stay are a quorum.
func guardRemainingQuorum(a *assessment, c change) []Refusal {
	n := len(a.in.View.Voters())
	if c.leaves == nil || !c.leaves.Responding || n-1 >= Quorum(n) {
		return nil
	}
	return []Refusal{owner(NoTolerance, c.leaves.Label(),
		fmt.Sprintf("without %s nothing can be written: the cluster has %s, and %d must answer",
			c.leaves.Label(), formatVoters(n), Quorum(n)),
		a.in.threeVotersAdvice()).withFigure("voters", int64(n-1), int64(Quorum(n)), "1")}
}

// guardOtherAPIServer keeps the last working API server on. A voter of unknown grade counts as one,
// unless its Node says otherwise.
func guardOtherAPIServer(a *assessment, c change) []Refusal {
	if c.leaves == nil || !c.leaves.Responding || a.hosts[c.leaves.Host] == nil || a.hosts[c.leaves.Host].Grade() != fitness.Full {
		return nil
	}
	host, next := c.leaves.Host, secondAPIServer
	var refusals []Refusal
	for _, other := range lists.Without(a.names, []string{host}) {
		switch h := a.hosts[other]; {
		case !a.isVoter(other) && (h.Node == nil || !h.Node.ControlPlane || a.in.isInMaintenance(other)): // a server may run without etcd
		case h.Grade() == fitness.EtcdOnly && h.server().Stepped:
			next = advice.From(advice.Run("suffrage regrade %s full", other))
		case h.Grade() == fitness.EtcdOnly, h.Grade() == "" && h.Node != nil && !h.Node.ControlPlane && h.Reachable:
		case h.checkNodeReady() == nil:
			return nil
		default:
			r := *h.checkNodeReady()
			r = r.withPrefix("another API server must serve while " + host + " is down, but ")
			refusals = append(refusals, r)
		}
	}
	if len(refusals) > 0 || len(a.voters) < 3 { // guardRemainingQuorum refuses with fewer
		return refusals
	}
	return []Refusal{owner(NoTolerance, host, host+" runs the only API server", next)}
}

// guardUpgrades requires that no voter is about to be restarted by system-upgrade-controller, which
// does not take the maintenance lock.
func guardUpgrades(in Inputs) (refusals []Refusal) {
	for _, m := range in.View.Voters() {
		if h := in.View.host(m.Host); h != nil && h.Node != nil && h.Node.Upgrade != "" {
			refusals = append(refusals, hold(VoterNotResponding, h.Name,
				"system-upgrade-controller is upgrading "+h.Name+", with the pod "+h.Node.Upgrade, "wait until that pod has finished"))
		}
	}
	return refusals
}

// StillDown names a host that is in maintenance, or a voter that does not answer. While there is one,
// no other voter may go down.
func StillDown(in Inputs) string {
	if in.Downtime != nil && !in.canTakeOverLock() {
		return in.Downtime.Host
	}
	for _, m := range in.View.Voters() {
		if !m.Responding {
			return m.Label()
		}
	}
	return ""
}

// CanGoDown returns the refusals against taking a host down now. Without any, it may go down. by is the person
// who asks. A host without a vote needs only the maintenance lock, an accepted cluster, and that no operation
// is open.
func CanGoDown(in Inputs, host, by string) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	switch own := in.DowntimeOf(host); {
	case own != nil && own.By != by:
		in.Downtime, in.StandbysDown = own, nil // another person's maintenance refuses, with or without the lock
	case own != nil && in.Downtime != nil && in.Downtime.Host == host:
		in.Downtime = nil // the person who has the lock for this host may take it again
	case in.canTakeOverLock():
		in.Downtime, in.StandbysDown = nil, in.Downtimes()
	}
	voter := in.View.VoterOn(host)
	refusals := assess(in).checkGuards(change{kind: GoDown, leaves: voter}, planning|stopping)
	if voter == nil {
		refusals = only(refusals, func(r Refusal) bool {
			return r.Code == DownOnPurpose || r.Code == ClusterReplaced || r.Code == LeaseHeld
		})
	}
	if in.Open != nil {
		refusals = append(refusals, hold(OperationOpen, "", "an operation is open: "+in.Open.Title(),
			advice.Textf("wait until it has ended: %s", advice.Run("suffrage operations list"))).withDetail(" ("+in.Open.ID+")"))
	}
	return finalizeRefusals(refusals, in)
}

// ClientsOf returns the hosts whose datastore endpoints still send clients to the host that goes down. Its own
// clients count only if it defragments: they keep running then.
func ClientsOf(in Inputs) []string {
	d := in.Downtime
	if d == nil || d.Member == "" {
		return nil
	}
	return in.View.hostsThat(func(h Host) bool {
		return (h.Name != d.Host || d.Task == DefragTask) && h.Reachable && h.sendsClientsTo(d.Member)
	})
}

// Returning returns what a host still lacks after its maintenance: the refusals about it that would keep the
// next host from going down. Without any, it is back, healthy, and has caught up.
func Returning(in Inputs, host string) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	d := in.DowntimeOf(host)
	in.Downtime, in.StandbysDown = nil, nil
	a := assess(in)
	refusals := only(a.checkGuards(change{kind: GoDown}, planning|stopping), func(r Refusal) bool {
		return r.Code == NoLeader || slices.Contains(strings.Split(r.Subject, ","), host)
	})
	if h := a.hosts[host]; h != nil {
		if r := h.checkShutdown(); r != nil {
			refusals = append(refusals, *r)
		}
		if !h.Reachable && in.View.HasAgents() {
			refusals = append(refusals, silentAgentRefusal(NoCandidate, h))
		}
		if r := cmp.Or(h.checkNodeReady(), h.checkStaleNode(d), a.checkVoterServes(h)); r != nil {
			refusals = append(refusals, *r)
		}
	}
	return finalizeRefusals(refusals, in)
}

// CheckHostIsBack says why a host is not back yet. The next host waits until the data were compared (CanGoDown),
// because that can take longer than a host may be away.
func CheckHostIsBack(in Inputs, host string) []Refusal {
	return only(Returning(in, host), func(r Refusal) bool { return r.Code != DataUncompared })
}

// sendsClientsTo reports whether the host's endpoint still sends clients to a member.
func (h Host) sendsClientsTo(member string) bool {
	return h.Facts.Endpoint != nil && slices.Contains(h.Facts.Endpoint.On, member)
}
