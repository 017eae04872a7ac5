package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// This file tells the owner what else a plan does: to other hosts, to pods, to zones and to K3s's settings.

// blindSpotsClause continues the reason of a plan that gives a vote, with what the expected cost leaves out. That cost covers only
// the writes among the voters. The clause concerns all new voters of the destination.
func (a *assessment) blindSpotsClause(p *Plan) string {
	if a.hosts[p.In] == nil {
		return ""
	}

	ins, outs := []string{p.In}, []string{p.Out}
	switch {
	case p.Goal != nil:
		ins, outs = lists.Without(p.Goal.Voters, a.voters), lists.Without(a.voters, p.Goal.Voters)
	case p.Out == "": // the fleet grows
		outs = a.voters
	}
	return a.distanceClause(ins, outs) + a.fsyncClause(ins)
}

// distanceClause warns if a plan makes the voters distant. Otherwise it returns "".
func (a *assessment) distanceClause(ins, outs []string) string {
	if !a.makesVotersDistant(ins, outs) {
		return ""
	}
	farther, measured := a.findFartherHosts(ins, outs)
	slices.SortFunc(farther, func(x, y distance) int { return cmp.Or(cmp.Compare(x.after, y.after), cmp.Compare(x.before, y.before)) })
	median := farther[len(farther)/2]
	return fmt.Sprintf("; %d of %d other hosts are much farther from %s than from %s: a round trip takes %s instead of %s, "+
		"and the time of a write does not include that", len(farther), measured, text.JoinNames(ins), text.JoinNames(outs),
		median.after.Text("s"), median.before.Text("s"))
}

// fsyncClause warns if the fsyncs of new voters may be too fast to have reached a disk. Otherwise it returns "".
// needRealFsync says when such a host can get a vote.
func (a *assessment) fsyncClause(ins []string) (clause string) {
	for _, host := range ins {
		var doubt string
		switch {
		case a.hosts[host] != nil && a.hasFsyncBelow(host, shortestRealFsync):
			doubt = "too fast to have reached most disks"
		case a.isTooFastGuest(host):
			doubt = "several times faster than the voters', although it is a virtual machine or a container"
		default:
			continue
		}
		clause += fmt.Sprintf("; an fsync on %s takes %s, which is %s, so check that no cache there loses writes in a power cut",
			host, a.describeFsync(host), doubt)
	}
	return clause
}

// podsClause continues a plan's reason. It names what would undo the change of the host that loses its API
// server, and the pods that need that host.
func (in Inputs) podsClause(host string) (clause string) {
	h := in.View.host(host)
	if h != nil && h.Obstacles != "" {
		clause = fmt.Sprintf("; the change of %s will be undone unless you fix this: %s", host, h.Obstacles)
	}
	if c := h.unitCondition(); c != nil {
		clause += fmt.Sprintf("; %s, so first %s", c.Text, c.Next)
	}
	if h == nil || h.Node == nil {
		return clause
	}
	if pods := h.Node.PinnedPods; pods != "" && in.shouldDrain(host) {
		clause += fmt.Sprintf("; these pods keep running on %s, but none can restart until its K3s is back: %s", host, pods)
	}
	if why := h.Node.PodsError; why != "" && in.shouldDrain(host) {
		clause += fmt.Sprintf("; the pods on %s could not be read, and the change is undone if the controller cannot drain them: %s",
			host, why)
	}
	if pods := h.Node.ControlPlanePods; pods != "" {
		clause += fmt.Sprintf("; these pods select control-plane nodes and would lose %s: %s", host, pods)
	}
	return clause
}

// warnEviction says whose pods a plan evicts. It returns nil if it evicts none.
func (in Inputs) warnEviction(p Plan) []Caution {
	host := p.LosesAPIServer()
	if host == "" || !in.shouldDrain(host) {
		return nil
	}
	return []Caution{newCaution("pods-evicted", host, "the pods on "+host+" are evicted on the way", "")}
}

// workloadNotes say what pods and kubectl see of a plan. With an etcd outside Kubernetes they see nothing.
func (in Inputs) workloadNotes(p Plan) (notes []string) {
	if !in.Policy.Distro().Embedded || p.Dead {
		return nil
	}
	restarted := only([]string{p.In, p.Out, p.Regrade}, func(host string) bool { return in.View.host(host).runsKubelet() })
	if len(restarted) > 0 {
		notes = append(notes, fmt.Sprintf(
			"K3s restarts on %s. On slow links a host then has no kubelet for minutes. Its pods keep running "+
				"and stay in their Services, but none starts or restarts there (docs/7-background/k3s.md#while-k3s-restarts).",
			strings.Join(restarted, " and then on ")))
	}
	if carry, _ := in.View.PlanCarry(p.In, p.Out); len(carry.Lacking) > 0 {
		notes = append(notes, fmt.Sprintf(
			"%s will not get these K3s settings, which a server has: %s (docs/7-background/k3s.md#settings-that-stay-on-their-host).",
			p.In, joinAtMost(carry.Lacking, 10)))
	}
	if h := in.View.host(p.LosesAPIServer()); h != nil && h.Grade() != fitness.EtcdOnly {
		notes = append(notes, fmt.Sprintf("%s stops its API server, so a kubeconfig that points to %[1]s stops working. "+
			"Use an address that lasts (docs/7-background/k3s.md#an-address-for-kubectl).", h.Name))
	}
	return append(notes, in.View.Neighbours...)
}

// zoneRiskClause continues a plan's reason with a warning if the plan makes the quorum depend on one zone.
// Otherwise it returns "".
func (a *assessment) zoneRiskClause(p *Plan) string {
	if zone := a.findNewCriticalZone(p); zone != nil {
		return "; afterwards " + zone.String()
	}
	return ""
}

// findNewCriticalZone returns the zone that the quorum would depend on after a plan, unless it depends on one already.
func (a *assessment) findNewCriticalZone(p *Plan) *criticalZone {
	if a.findCriticalZone(a.voters) != nil {
		return nil
	}
	after := lists.Without(a.voters, []string{p.Out})
	if p.Change().Gives() {
		after = append(after, p.In)
	}
	return a.findCriticalZone(after)
}

// criticalZone is a zone whose loss would lose the quorum.
type criticalZone struct {
	name   string
	voters []string
}

func (z criticalZone) String() string {
	return "losing zone " + z.name + " would lose the quorum: " + strings.Join(z.voters, ", ") + " vote there"
}

// findCriticalZone returns the zone that the quorum of these voters depends on, or nil. A voter without a
// zone shares with nobody. It is nil too if all hosts that may vote are in one zone: the owner
// knows that.
func (a *assessment) findCriticalZone(voters []string) *criticalZone {
	if len(voters) < 3 { // losing any one of them loses the quorum
		return nil
	}
	in, all := map[string][]string{}, map[string]bool{}
	for _, h := range a.in.View.Hosts {
		if !a.isRuledOut(h.Name) {
			all[h.Facts.Zone] = true
		}
	}
	for _, v := range voters {
		in[a.hosts[v].Facts.Zone] = append(in[a.hosts[v].Facts.Zone], v)
	}
	var zone string
	var there []string
	for _, z := range slices.Sorted(maps.Keys(in)) {
		losesQuorum := len(voters)-len(in[z]) < Quorum(len(voters))
		if z != "" && len(all) > 1 && len(in[z]) > len(there) && losesQuorum {
			zone, there = z, in[z]
		}
	}
	if zone == "" {
		return nil
	}
	slices.Sort(there)
	return &criticalZone{zone, there}
}

// findZoneKeeper names a standby with which a swap would not make the quorum depend on one zone, and says what that standby
// lacks. It returns nil if the swap has no such risk, or no standby would avoid it.
func (a *assessment) findZoneKeeper(p *Plan) []Caution {
	if p.Change() != Swap || a.findNewCriticalZone(p) == nil {
		return nil
	}

	place := a.vacancyOf(p.Out)
	for _, host := range a.possibleCandidates() {
		if a.findCriticalZone(append(slices.Clone(place.staying), host)) != nil {
			continue
		}

		keeps := host + " would avoid that"
		if zone := a.hosts[host].Facts.Zone; zone != "" {
			keeps = host + " would keep a vote in zone " + zone
		}
		switch lack := a.checkNeeds(host, place, planning); {
		case lack != nil && lack.Kind == Hold: // the swap does not wait for it
			return []Caution{newCaution("zone-keeper", host, keeps+", but "+lack.Summary, "")}
		case lack != nil:
			return []Caution{newCaution("zone-keeper", host, keeps+", but "+lack.Summary, lack.NextStep())}
		case !a.hosts[host].Mark.IsEligible():
			return []Caution{newCaution("zone-keeper", host, keeps+", but you have not allowed it to vote",
				advice.Run("suffrage host eligible %s", host))}
		}
	}
	return nil
}

// unsteadyClause continues the reason of a plan that leaves out its step down, because another voter may crash meanwhile.
// Otherwise it returns "".
func (a *assessment) unsteadyClause(p *Plan) string {
	threats := a.findQuorumThreats(p.Out)
	if threats == nil || p.Dead || !a.in.mayStepDown(p.Out, len(a.voters)) {
		return ""
	}
	return "; " + p.Out + " does not step down first, so requests to its API server may hang until it stops: " + threats[0].describe()
}

// failedStartClause continues the reason of a plan whose outgoing server would not start again. Otherwise it returns "".
func (in Inputs) failedStartClause(p *Plan) string {
	problem := in.View.restartProblem(p.Out)
	if problem == nil || p.Dead {
		return ""
	}
	if asAgent := in.View.agentProblem(p.Out); asAgent != nil {
		return "; " + p.Out + " does not step down first, and runs no K3s afterwards until you repair this: " + asAgent.Text
	}
	return "; " + p.Out + " does not step down first, so requests to its API server may hang until it stops: " + problem.Text
}

// unknownFlagsClause continues a plan's reason with the flags of the servers that Suffrage does not know, and that the new
// server lacks. All servers may need such a flag. The reason also reaches the log, the history and the notification, and so
// an owner who reads no preview.
func (a *assessment) unknownFlagsClause(p *Plan) string {
	incoming := a.in.View.host(p.In)
	if incoming == nil || incoming.Facts.K3sCarry == nil {
		return ""
	}

	var flags []string
	for _, voter := range a.voters {
		if carry := a.hosts[voter].Facts.K3sCarry; carry != nil {
			flags = append(flags, lists.Without(carry.Unknown, incoming.Facts.K3sCarry.Unknown)...)
		}
	}
	if len(flags) == 0 {
		return ""
	}

	slices.Sort(flags)
	return "; " + p.In + " will not get K3s settings that Suffrage does not know, so set them there if it needs them: " +
		joinAtMost(slices.Compact(flags), 10)
}

// sharedMachineClause warns if a plan gives a vote to a guest that may share a machine with a voter. Otherwise it returns "".
func (a *assessment) sharedMachineClause(p *Plan) string {
	mates := a.findMachineMates(a.voters, Exchange{p.Out, p.In})
	if mates == nil {
		return ""
	}
	summary, _ := AskAboutMachines(mates)
	return fmt.Sprintf("; %s, so their votes could fail together", summary)
}

// upgradePlansClause warns if system-upgrade-controller would drain a host after a plan. Otherwise it returns "".
func (in Inputs) upgradePlansClause(p *Plan) string {
	if p.Dead || p.Change() == StepUp {
		return ""
	}
	if r := in.View.UpgradePlans.Check(p.In, p.LosesAPIServer()); r != nil {
		return "; " + r.Summary
	}
	return ""
}
