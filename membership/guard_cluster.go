package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// maxViewAge is the age from which nothing is decided on a view. The controller takes a new
// view in each round.
const maxViewAge = time.Minute

// checkView refuses if nothing can be decided from the view: it is unusable, too old, or has no hosts.
// `suffrage observe` has no hosts and no rounds, so it asks only Guards.
func checkView(in Inputs) []Refusal {
	next := advice.Textf("see the controller's log: %s", advice.Run("journalctl -u suffrage-controller"))
	switch age := in.Now.Sub(in.View.At); {
	case !in.View.IsUsable():
		return []Refusal{in.View.unusableRefusal(in.View.WhyUnusable())}
	case age > maxViewAge:
		return []Refusal{hold(MembershipUnknown, "",
			fmt.Sprintf("the cluster was last read at %s, %s ago; the limit is %s",
				text.ShortUTC(in.View.At), age.Round(time.Second), maxViewAge), next)}
	case len(in.View.Hosts) == 0:
		return []Refusal{hold(MembershipUnknown, "", "no hosts are known", next)}
	}
	return nil
}

// guardClusterID refuses if a restore or a reset has made a new cluster that the owner has not accepted.
func guardClusterID(in Inputs) []Refusal {
	v := in.View
	if !v.IsClusterReplaced() {
		return nil
	}
	return []Refusal{owner(ClusterReplaced, "",
		fmt.Sprintf("this is cluster %s, but the recorded one is %s; a restore or a reset made a new cluster",
			v.ClusterID, v.RecordedClusterID),
		advice.Textf("check the members; if this is the right cluster: %s", advice.Run("suffrage cluster accept %s", v.ClusterID)))}
}

// unusableRefusal returns the refusal for a view from which nothing may be decided, with the given reason.
func (v View) unusableRefusal(why string) Refusal {
	if len(v.Clusters) > 1 {
		return owner(ManyClusters, "", cmp.Or(v.Error, why),
			advice.EmptiesDatastore.Stepf(
				"stop etcd on the hosts of the wrong cluster, and move its datastore aside%s (docs/reference/refusals.md#many-clusters)",
				advice.Optionalf("; to see their hosts: %s", advice.Run("suffrage status"))))
	}
	return hold(MembershipUnknown, "", why, whoAnswers)
}

// guardMemberIdentity requires that each member belongs to one host. A copied SD card or virtual machine
// gives two processes one identity. They can vote twice in a term, and then acknowledged writes are
// lost.
func guardMemberIdentity(in Inputs) []Refusal {
	on, why := map[string][]string{}, map[string][]string{} // by member ID
	addClaim := func(id, what string, hosts ...string) {
		on[id] = append(on[id], hosts...)
		why[id] = append(why[id], what+" "+strings.Join(hosts, " and "))
	}
	for _, m := range in.View.Members {
		if m.Host != "" {
			addClaim(m.ID, "its peer address is that of", m.Host)
		}
		if m.ClientHost != "" {
			addClaim(m.ID, "its client address is that of", m.ClientHost)
		}
	}
	stores := map[string][]string{}
	for _, h := range in.View.Hosts {
		if s := h.Facts.Server; s != nil && s.Datastore && s.Member != "" && h.Reachable {
			stores[s.Member] = append(stores[s.Member], h.Name)
		}
	}
	for id, hosts := range stores {
		slices.Sort(hosts)
		addClaim(id, "its datastore is on", hosts...)
	}
	var out []Refusal
	for _, id := range slices.Sorted(maps.Keys(on)) {
		if hosts := slices.Compact(slices.Sorted(slices.Values(on[id]))); len(hosts) > 1 {
			out = append(out, owner(IdentityMismatch, strings.Join(hosts, ","),
				fmt.Sprintf("member %s belongs to more than one host: %s", id, strings.Join(why[id], ", ")),
				advice.EmptiesDatastore.Stepf("find the copy, stop etcd there, and move its datastore aside; "+
					"to see the member's address: %s (docs/reference/refusals.md#identity-mismatch)", advice.Run("etcdctl member list"))))
		}
	}
	return out
}

// guardMinimum refuses with fewer than three voters, unless the owner asked for one.
func guardMinimum(in Inputs) []Refusal {
	if in.Policy.Target == 1 && len(in.View.Voters()) == 1 {
		return nil
	}
	return guardCount(in)
}

// guardCount checks the number of voters against the minimum, the target and the maximum. The target must be
// odd.
func guardCount(in Inputs) []Refusal {
	n, p := len(in.View.Voters()), in.Policy
	var out []Refusal
	refuse := func(c Code, limit int, next advice.Text, format string, args ...any) {
		out = append(out, owner(c, "", fmt.Sprintf(format, args...), next).withFigure("voters", int64(n), int64(limit), "1"))
	}
	target := askTarget
	if n < 3 && (p.Target <= 3 || len(in.View.Hosts) < p.Target) {
		target = in.threeVotersAdvice()
	} else if isValidTarget(p.Target) {
		target = advice.From(advice.Run("suffrage target %d", p.Target))
		if rejoin := in.rejoinOrGrowAdvice(p.Target); rejoin != nil && n < p.Target {
			target = rejoin
		}
	}
	switch {
	case n < 3:
		refuse(BelowMinimum, 3, target,
			"the cluster has only %s; with fewer than 3, losing one loses the quorum, so no vote moves", formatVoters(n))
	case n > fitness.MaxVoters:
		refuse(TooManyVoters, fitness.MaxVoters,
			advice.Textf("remove voters by hand; etcd recommends at most %d; to see their IDs: %s",
				MaxTarget, advice.Run("etcdctl member list")),
			"the cluster has %d voters, but Suffrage judges at most %d", n, fitness.MaxVoters)
	case n > p.Target:
		if isValidTarget(n) && n < p.Maximum { // as with five servers that K3s had before Suffrage came
			target = advice.Textf("%s; or to keep %s: %s", target, formatVoters(n), advice.Run("suffrage target %d", n))
		}
		if m := in.findUnlistedReturnedVoter(); m != nil { // a lower target could take only a listed host's vote
			target = in.ReturnedVoterAdvice(*m)
		}
		refuse(ExtraVoter, p.Target, target, "the cluster has %s, but the target is %d", formatVoters(n), p.Target)
	case n < p.Target:
		if hosts := len(in.View.Hosts); hosts < p.Target && isValidTarget(n) { // as after a restore onto fewer hosts
			target = advice.Textf("the fleet has only %d hosts; to stay at %s: %s; or add a host: %s",
				hosts, formatVoters(n), advice.Run("suffrage target %d", n), advice.Sudo("suffrage host invite"))
		}
		if in.Open != nil && in.Open.Change().Regrades() { // the request would wait for it, and it waits for this refusal
			target = advice.Textf("%s%s", in.Open.stopFirstAdvice(), target)
		}
		refuse(BelowTarget, p.Target, target, "the cluster has %s, but the target is %d", formatVoters(n), p.Target)
	}
	if p.Target%2 == 0 {
		refuse(EvenTarget, p.Target, askTarget,
			"the target is %d, but an even number of voters tolerates no more failures than one fewer", p.Target)
	}
	if all := len(in.View.Members); all+1 > p.Maximum && n <= p.Target {
		out = append(out, owner(AtCeiling, "", fmt.Sprintf("a change adds one member to these %d, but the maximum is %d", all, p.Maximum),
			raiseMaximumAdvice(max(all, p.Target)+1)).
			withFigure("members", int64(all), int64(p.Maximum), "1"))
	}
	return out
}

// raiseMaximumAdvice returns the step that allows so many members.
func raiseMaximumAdvice(members int) advice.Text {
	return advice.Textf("if you want that many, %s",
		advice.Sudo("suffrage config set --local controller.maximum %d", members).On("each voter"))
}

// guardRemovals finds requests to remove a member that do not belong to the open operation. An
// ended operation or a restored snapshot left them, and they may still be carried out.
func guardRemovals(in Inputs) []Refusal {
	var out []Refusal
	for _, r := range in.View.Removals {
		if in.Open == nil || r.Operation != in.Open.ID {
			out = append(out, owner(StaleRemoval, r.Host,
				fmt.Sprintf("an earlier operation left a request to remove %s's member %s, made at %s", r.Host, r.Member, text.ShortUTC(r.At)),
				advice.Run("suffrage operations withdraw %s", r.Host)).withDetail(" ("+r.Operation+")"))
		}
	}
	return out
}

// guardDeletedNodes finds the voters whose Node is being deleted. K3s removes such a member as soon as it can, as it does for
// its annotation.
func guardDeletedNodes(in Inputs) (out []Refusal) {
	if !in.Policy.Distro().RemovesByNode {
		return nil
	}
	for _, m := range in.View.Voters() {
		if in.View.host(m.Host).isNodeDeleting() {
			out = append(out, owner(NodeDeleted, m.Host, m.Host+"'s Node is being deleted, so K3s may remove its vote at any moment",
				advice.Textf("that cannot be undone, so keep the other voters up; to see what holds that Node: %s (%s)",
					advice.Run("kubectl get node %s -o yaml", m.Host), "docs/reference/refusals.md#node-deleted")))
		}
	}
	return out
}

// guardLearners refuses while the cluster has a learner, because etcd allows only one.
func guardLearners(in Inputs) []Refusal {
	var out []Refusal
	for _, m := range in.View.Members {
		if !m.Learner {
			continue
		}
		r := hold(LearnerPresent, m.Label(), "etcd already has the learner "+m.Label()+", and allows only one",
			"wait until it is promoted or removed")
		left := slices.IndexFunc(in.Operations, func(o Operation) bool { return o.Outcome == Stopped && o.InMember == m.ID })
		if left >= 0 && !in.Policy.Distro().JoinsItself { // K3s would promote it by itself
			r = owner(LearnerPresent, m.Label(),
				"an operation added the learner "+m.Label()+" and was stopped, so nobody will promote it",
				removeMemberAdvice(m.ID)).withDetail(" (" + in.Operations[left].ID + ")")
		}
		out = append(out, r)
	}
	return out
}

// guardAlarms returns one refusal for each kind of alarm, because each has its own remedy. The
// owner must act: an etcd alarm stays until somebody clears it.
func guardAlarms(in Inputs) []Refusal {
	var out []Refusal
	named := map[string][]string{}
	for _, a := range in.View.Alarms {
		named[a.Kind] = append(named[a.Kind], a.Member)
	}
	for kind, members := range named {
		// The member in a CORRUPT alarm may be the wrong one: no host is named.
		next := repairAdvice
		if kind != "NOSPACE" {
			next = compareHashes
		}
		slices.Sort(members)
		out = append(out, owner(AlarmRaised, kind,
			"etcd raised the alarm "+kind+" for member "+strings.Join(slices.Compact(members), ", "), next))
	}
	return out
}

// guardDowngrade refuses while a downgrade of etcd is open.
func guardDowngrade(in Inputs) []Refusal {
	if in.View.Downgrade == "" {
		return nil
	}
	return []Refusal{hold(DowngradeOpen, "", "an etcd downgrade to "+in.View.Downgrade+" is open",
		advice.Textf("finish it, or: %s (if Suffrage is not installed: %s)",
			advice.Run("suffrage cluster cancel-downgrade"), advice.Run("etcdctl downgrade cancel")))}
}
