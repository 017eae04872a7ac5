package membership

import (
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// MergeZones gives a host without a zone that of its Node, and each zone one name. People type it on several hosts, so
// letter case and spaces make no difference; the first host's spelling stays.
func (v *View) MergeZones() {
	first := map[string]string{}
	for i := range v.Hosts {
		zone := &v.Hosts[i].Facts.Zone
		words := strings.Fields(*zone)
		if node := v.Hosts[i].Node; len(words) == 0 && node != nil {
			words = strings.Fields(node.Zone)
		}
		key := strings.ToLower(strings.Join(words, " "))
		if _, known := first[key]; !known {
			first[key] = strings.Join(words, " ")
		}
		*zone = first[key]
	}
}

// zoneOf returns a host's zone. It is "" if the host has none, or has left the host list.
func (a *assessment) zoneOf(host string) string {
	if h := a.hosts[host]; h != nil {
		return h.Facts.Zone
	}
	return ""
}

// countByZone counts the voters in each zone.
func (a *assessment) countByZone(voters []string) map[string]int {
	zones := map[string]int{}
	for _, v := range voters {
		if zone := a.zoneOf(v); zone != "" {
			zones[zone]++
		}
	}
	return zones
}

// zoneTolerance is how many zones these voters can lose, whichever they are, and keep a quorum. A voter
// without a zone is a zone of its own.
func (a *assessment) zoneTolerance(voters []string) (lost int) {
	spare := Tolerance(len(voters), len(voters))
	for _, size := range slices.Backward(slices.Sorted(maps.Values(a.countByZone(voters)))) {
		if size > spare {
			return lost
		}
		spare, lost = spare-size, lost+1
	}
	return lost + spare
}

// swapKeepsZones reports whether the voters survive the loss of as many zones after a swap as now.
func (a *assessment) swapKeepsZones(x Exchange) bool {
	return a.zoneTolerance(x.applyTo(a.voters)) >= a.zoneTolerance(a.voters)
}

// zoneWarning warns if losing one zone would lose the quorum of these voters. A voter without a
// zone shares with nobody. There is no warning if all hosts that may vote are in one zone: the owner
// knows that.
func (a *assessment) zoneWarning(voters []string) string {
	if len(voters) < 3 { // losing any one of them loses the quorum
		return ""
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
		return ""
	}
	slices.Sort(there)
	return "losing zone " + zone + " would lose the quorum: " + strings.Join(there, ", ") + " vote there"
}

// zoneRiskClause continues a plan's reason with a warning if the plan makes the quorum depend on one zone.
// Otherwise it returns "".
func (a *assessment) zoneRiskClause(p *Plan) string {
	after := lists.Without(a.voters, []string{p.Out})
	if p.Change().Gives() {
		after = append(after, p.In)
	}
	if w := a.zoneWarning(after); w != "" && a.zoneWarning(a.voters) == "" {
		return "; afterwards " + w
	}
	return ""
}

// findZoneKeeper names a standby with which a swap would not make the quorum depend on one zone, and says what that standby
// lacks. It returns nil if the swap has no such risk, or no standby would avoid it.
func (a *assessment) findZoneKeeper(p *Plan) []Caution {
	if p.Change() != Swap || a.zoneRiskClause(p) == "" {
		return nil
	}

	place := a.vacancyOf(p.Out)
	for _, host := range a.possibleCandidates() {
		if a.zoneWarning(append(slices.Clone(place.staying), host)) != "" {
			continue
		}

		keeps := host + " would avoid that"
		if zone := a.hosts[host].Facts.Zone; zone != "" {
			keeps = host + " would keep a vote in zone " + zone
		}
		switch lack := a.checkNeeds(host, place, planning); {
		case lack != nil && lack.Kind == Hold: // the swap does not wait for it
			return []Caution{newCaution("", host, keeps+", but "+lack.Summary, "")}
		case lack != nil:
			return []Caution{newCaution("", host, keeps+", but "+lack.Summary, lack.NextStep())}
		case !a.hosts[host].Mark.IsEligible():
			return []Caution{newCaution("", host, keeps+", but you have not allowed it to vote", advice.Run("suffrage host eligible %s", host))}
		}
	}
	return nil
}
