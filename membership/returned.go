package membership

import (
	"fmt"
	"slices"
)

// planReturnedCleanUp plans the clean-up of a host whose member was removed while it was away. K3s continues
// there without etcd, and its next start would make it a member again. Suffrage's own etcd finds
// out that it was removed, and ends.
//
// The plan is the end of a removal: it is a RemoveDead without a member.
func (a *assessment) planReturnedCleanUp() *Plan {
	if !a.in.Policy.Distro().JoinsItself {
		return nil
	}
	for _, name := range a.names {
		s := a.hosts[name].server()
		if s == nil || a.listed[name] || !a.wasMember(s.Member) {
			continue
		}
		return &Plan{Out: name, Dead: true, Figures: figuresOf(nil), Ranked: []string{},
			Why: fmt.Sprintf("%s came back after its member %s was removed, and its K3s would join again at its next start", name, s.Member),
			Steps: []Step{
				{1, "lease", takeLease},
				{2, "clean-up", fmt.Sprintf("fence %s, stop its K3s server, move its datastore aside and keep the host as a standby", name)},
				{3, "record", "record the operation and release the Lease"},
			}}
	}
	return nil
}

// wasMember reports whether the ID belongs to a removed member of this cluster. etcd never gives an
// ID twice.
func (a *assessment) wasMember(id string) bool {
	return id != "" && a.in.View.member(id) == nil && slices.ContainsFunc(a.in.Operations, func(o Operation) bool {
		return o.ClusterID == a.in.View.ClusterID && slices.Contains(o.MembersBefore, id)
	})
}

// isCleanUpOnly reports whether the operation only cleans up a host whose member is already removed.
func (o Operation) isCleanUpOnly() bool { return o.Dead && o.OutMember == "" }
