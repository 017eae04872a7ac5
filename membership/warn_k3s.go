package membership

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// registerTime is how long after K3s's start its Node may still be missing.
const registerTime = time.Minute

// findK3sProblems returns the problems of all hosts. Those that agents report need no quorum.
func (a *assessment) findK3sProblems(d Decision) (all []HostProblem) {
	voters := a.listSettingsOfVoters()
	for _, name := range a.names {
		h := a.hosts[name]
		if !h.Reachable { // its facts are old
			continue
		}
		failsStart := false
		for _, p := range h.Facts.K3sProblems {
			if p.Code == unitConditionCode && !h.Mark.IsEligible() { // its role does not change
				continue
			}
			if p.Code == restartPendingCode && a.isBeingChanged(name, d) { // its restart is under way
				continue
			}
			if p.Code == k3sOffCode && a.needsNoStart(h, d) {
				continue
			}
			if p.Code == k3sOffCode && h.isK3sServer() && a.in.View.QuorumState() != QuorumServing {
				p.Next = unlessReset + p.Next
			}
			all = append(all, HostProblem{Host: name, Code: p.Code, Degrades: p.FailsStart, Text: p.Text, Next: p.Next})
			failsStart = failsStart || p.FailsStart
		}
		if !a.in.Policy.Distro().Embedded || !a.in.View.IsUsable() || a.isBeingChanged(name, d) {
			continue
		}
		add := func(code, text string, next advice.Text) {
			all = append(all, HostProblem{name, code, true, text, next.Plain(), next})
		}
		switch {
		case a.lacksNode(h):
			add(nodeMissing, name+" votes but has no Node, so it runs no pods, and K3s cannot remove its member",
				a.registerAdvice(name, failsStart))
		case a.lacksMember(h):
			add(memberMissing, name+" is a K3s server, but no member of etcd, as after the deletion of its Node or a cluster reset",
				a.rejoinAdvice(h))
		}
		all = append(all, findSettingsProblems(h, voters)...)
	}
	if a.in.View.IsUsable() {
		all = append(all, a.in.findReturnedProblems()...)
	}
	return all
}

// isBeingChanged reports whether the owner or the controller is at work on a host.
func (a *assessment) isBeingChanged(host string, d Decision) bool {
	if op := a.in.Open; op != nil && a.in.View.ClusterID != "" && op.ClusterID != a.in.View.ClusterID { // a restore has ended it
		return a.in.isInMaintenance(host)
	}
	return a.in.isInMaintenance(host) || a.in.Open != nil && slices.Contains(a.in.Open.About(), host) || d.MayAct() && d.takesOut(host)
}

// needsNoStart reports whether it would be wrong to advise a start of a host's K3s. A server without a member would run
// the old cluster.
func (a *assessment) needsNoStart(h *Host, d Decision) bool {
	isRemoved := a.in.View.IsUsable() && a.in.View.isServerWithoutMember(h)
	if h.isK3sServer() && a.in.View.findPendingReset() != nil {
		isRemoved = true
	}
	hasStarted := h.server() != nil && h.server().Running // the problem is some seconds older
	return isRemoved || hasStarted || a.isBeingChanged(h.Name, d)
}

// lacksNode reports whether a voter runs a kubelet, but has no Node. If no host has one, the Nodes were not read.
func (a *assessment) lacksNode(h *Host) bool {
	isStarting := a.in.Now.Sub(time.UnixMicro(h.Facts.K3sStarted)) < registerTime
	return h.Node == nil && h.runsKubelet() && !isStarting && a.in.View.voterAnswers(h.Name) &&
		slices.ContainsFunc(a.in.View.Hosts, func(other Host) bool { return other.Node != nil })
}

// registerAdvice brings a Node back. A kubelet registers its Node only once after each start.
func (a *assessment) registerAdvice(host string, failsStart bool) advice.Text {
	first := ""
	switch voters := len(a.in.View.Voters()); {
	case failsStart:
		first = "first repair its start; "
	case len(respondingVoters(a.in.View)) < voters:
		first = "first bring back all voters; "
	case voters < 3:
		first = "writes stop meanwhile, but "
	}
	return advice.Textf("%sa restart brings the Node back, one server at a time; %s", first, advice.Sudo("systemctl restart k3s").On(host))
}

// rejoinAdvice makes such a server a voter again. A mere restart works only if its etcd has noticed the removal. After a
// reset it has not, and two restarted servers would run the old cluster.
func (a *assessment) rejoinAdvice(h *Host) advice.Text {
	// K3s's documentation removes server/db, the directory above the datastore.
	s := h.server()
	db := cmp.Or(s.DatastoreDir, defaultK3sDatastore)
	if strings.HasSuffix(db, "/server/db/etcd") {
		db = strings.TrimSuffix(db, "/etcd")
	}

	steps := advice.EmptiesDatastore.Stepf("if it should vote again, %s%s; then %s; then %s", a.serverFlagAdvice(h),
		advice.Sudo("systemctl stop k3s").On(h.Name),
		advice.Sudo("mv %s %s.removed-%s", db, db, s.Member).On(h.Name),
		advice.Sudo("systemctl start k3s").On(h.Name))

	target := a.in.Policy.Target
	if len(a.voters) < target || !isValidTarget(target) {
		return steps
	}
	return advice.EmptiesDatastore.Stepf("%s; that makes one voter too many, so then: %s", steps, advice.Run("suffrage target %d", target))
}

// serverFlagAdvice is the first step for a server whose --server names a host that does not vote. K3s could not join there.
// It is empty for any other address, such as that of a load balancer.
func (a *assessment) serverFlagAdvice(h *Host) advice.Text {
	colon := strings.LastIndex(h.Facts.K3sJoinsAt, ":")
	if colon < 0 {
		return nil
	}
	address, port := strings.Trim(h.Facts.K3sJoinsAt[:colon], "[]"), h.Facts.K3sJoinsAt[colon+1:]

	v := a.in.View
	named := lists.Find(v.Hosts, func(other Host) bool {
		return other.Address == address || strings.HasPrefix(address+".", other.Name+".")
	})
	voter := lists.Find(v.Hosts, func(other Host) bool { return v.voterAnswers(other.Name) })
	if named == nil || voter == nil || v.voterAnswers(named.Name) {
		return nil
	}

	server := "https://" + voter.Address + ":" + port
	if strings.Contains(voter.Address, ":") {
		server = "https://[" + voter.Address + "]:" + port
	}
	return advice.Textf("set the server %s in the unit of %s, because K3s cannot join at %s; then %s; then ",
		server, h.Name, named.Name, advice.Sudo("systemctl daemon-reload").On(h.Name))
}

// defaultK3sDatastore stands in for the directory that some recorded inputs lack.
const defaultK3sDatastore = "/var/lib/rancher/k3s/server/db/etcd"

func (h *Host) lacksK3s() bool {
	return slices.ContainsFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool { return p.Code == k3sMissingCode })
}
