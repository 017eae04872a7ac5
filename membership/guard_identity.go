package membership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
)

// unusableRefusal returns the refusal for a view from which nothing may be decided, with the given reason.
func (v View) unusableRefusal(why string) Refusal {
	if len(v.Clusters) > 1 {
		return owner(ManyClusters, "", cmp.Or(v.Error, why),
			advice.Textf("stop etcd on the hosts of the wrong cluster, and move its datastore aside%s (docs/reference/refusals.md#many-clusters)",
				advice.Optionalf("; to see their hosts: %s", advice.Run("suffrage status"))))
	}
	return hold(MembershipUnknown, "", why, whoAnswers)
}

// guardOneMember requires that each member belongs to one host. A copied SD card or virtual machine
// gives two processes one identity. They can vote twice in a term, and then acknowledged writes are
// lost.
func guardOneMember(in Inputs) []Refusal {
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
				advice.Textf("find the copy, stop etcd there, and move its datastore aside; to see the member's address: %s (docs/reference/refusals.md#identity-mismatch)",
					advice.Run("etcdctl member list"))))
		}
	}
	return out
}

// isClusterReplaced reports whether a restore or a reset made a cluster that the owner has not accepted.
func (v View) isClusterReplaced() bool {
	return v.RecordedClusterID != "" && v.RecordedClusterID != v.ClusterID
}
