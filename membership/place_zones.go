package membership

import (
	"maps"
	"slices"
	"strings"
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
