package founding

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Codes of refusals, besides those that packages membership and host have.
const (
	// Fenced: this host lost its vote and must not start.
	Fenced membership.Code = "fenced"
	// WasMember: this host has been, or is to be, a member of a cluster.
	WasMember membership.Code = "was-member"
	// ClusterRecorded: another founding was begun here.
	ClusterRecorded membership.Code = "cluster-recorded"
	// ClusterExists: another host has something of a cluster.
	ClusterExists membership.Code = "cluster-exists"
	// NotFirst: another host has to create first.
	NotFirst membership.Code = "not-first"
	// ClusterAlive: another host runs a member of the cluster that is to be reset.
	ClusterAlive membership.Code = "cluster-alive"
)

// newRefusal returns a refusal of the kind Reject. next is what the owner should do.
func newRefusal[S advice.Step](c membership.Code, subject string, next S, format string, args ...any) membership.Refusal {
	r := membership.Refusal{Code: c, Kind: membership.Reject, Subject: subject, Detail: fmt.Sprintf(format, args...)}
	r.SetNext(advice.From(next))
	return r
}

// First returns the host that comes first by name. It chooses the token.
func First(initial map[string]string) string {
	return slices.Min(slices.Collect(maps.Keys(initial)))
}

// Silent returns the other hosts on which neither the agent nor etcd answered. Their state is unknown.
func (s Sight) Silent() []string {
	var out []string
	for _, o := range s.Others {
		if o.Standing == nil && o.Etcd == "" {
			out = append(out, o.Host)
		}
	}
	return out
}

// findInterrupted returns the host's cluster record if the command by began it and did not finish.
// Otherwise it returns nil.
func findInterrupted(s host.Standing, by string) *host.Cluster {
	if s.Record != nil && !s.Record.Made && s.Record.By == by {
		return s.Record
	}
	return nil
}

// CreateRefusals returns the reasons not to create this host's member of a new cluster. It also returns
// the record to continue with, which is this host's own or the first host's. That is nil on a first host
// that has not begun yet.
func CreateRefusals(s Sight, initial map[string]string) (*host.Cluster, []membership.Refusal) {
	out := localCreateRefusals(s.Here, s.Local, initial)
	record := findInterrupted(s.Local, host.ByCreate)
	first := First(initial)
	if record == nil && first != s.Here {
		i := slices.IndexFunc(s.Others, func(o Seen) bool { return o.Host == first })
		switch {
		case i < 0 || s.Others[i].Standing == nil:
			why := "it is not in the host list"
			if i >= 0 {
				why = s.Others[i].Silence
			}
			return nil, append(out, newRefusal(NotFirst, first, "start the agent of "+first, "%s comes first, and its agent has to tell of the cluster that was created there: %s", first, why))
		case s.Others[i].Standing.Record == nil && s.Others[i].Standing.Clean():
			return nil, append(out, newRefusal(NotFirst, first,
				advice.Textf("%s, on %s", advice.Run("suffrage cluster create"), first), "%s comes first by name, and nothing was created there yet", first))
		}
		record = s.Others[i].Standing.Record
		if record == nil || record.By != host.ByCreate || !maps.Equal(record.Members, initial) {
			return nil, append(out, newRefusal(ClusterExists, first, "make member.initial_cluster the same on all of them, or look at what "+first+" has", "%s", describeOtherCluster(s.Others[i], record)))
		}
	}
	for _, o := range s.Others {
		out = append(out, remoteCreateRefusals(o, record, initial)...)
	}
	return record, out
}

// describeOtherCluster says what the first host has in place of the expected cluster.
func describeOtherCluster(o Seen, record *host.Cluster) string {
	if record == nil {
		return fmt.Sprintf("%s has %s, and no record of what was created", o.Host, describeStanding(*o.Standing))
	}
	return fmt.Sprintf("on %s cluster %s was made by %s of %s", o.Host, record.ID, record.By, strings.Join(slices.Sorted(maps.Keys(record.Members)), ", "))
}

// localCreateRefusals returns the reasons on this host not to create a cluster: any sign of an earlier
// membership. An interrupted create of the same cluster may continue.
func localCreateRefusals(here string, l host.Standing, initial map[string]string) []membership.Refusal {
	switch r := l.Record; {
	case l.Running:
		return []membership.Refusal{newRefusal(host.ServerRuns, here, advice.Run("suffrage status"), "a member runs here")}
	case l.Prepared:
		return []membership.Refusal{newRefusal(Fenced, here, "remove fence.json under data, then give this command again", "this host was prepared as a standby, before member.initial_cluster named it: its member would not start")}
	case l.Fence != "":
		return []membership.Refusal{newRefusal(Fenced, here, "if that cluster is gone for good: remove fence.json, role.json and term.json under data", "this host was a member, and is fenced %s", l.Fence)}
	case r != nil && !r.Made && r.By == host.ByCreate && maps.Equal(r.Members, initial):
		return refuseForeignDatastore(here, l) // it goes on
	case r != nil && !r.Made:
		return []membership.Refusal{newRefusal(ClusterRecorded, here, "give cluster "+r.By+" again as it was given; if it is not wanted and no host of it was started: remove cluster.json under data",
			"cluster %s of %s was begun here by %s and is not complete", r.ID, strings.Join(slices.Sorted(maps.Keys(r.Members)), ", "), r.By)}
	case l.Datastore:
		return []membership.Refusal{newRefusal(membership.DatastorePresent, here, "start it; or, if nobody needs that cluster, move the datastore and cluster.json aside", "there is a datastore%s", formatClusterSuffix(l))}
	case r != nil:
		return []membership.Refusal{newRefusal(WasMember, here,
			advice.Textf("if its disk is not mounted, mount it; else bring this host back as a new member of its cluster; without quorum: %s",
				advice.Run("suffrage cluster reset")),
			"this host is a member of cluster %s, made here by %s, and its datastore is gone: made anew it would be a member that forgot what it acknowledged", r.ID, r.By)}
	case l.Join != "":
		return []membership.Refusal{newRefusal(WasMember, here,
			advice.Textf("%s, which joins", advice.Run("suffrage member")), "this host was told to join a cluster (operation %s)", l.Join)}
	case l.Role != "":
		return []membership.Refusal{newRefusal(WasMember, here, "if that cluster is gone for good: remove role.json and term.json under data", "this host has taken part in a cluster, as %s", l.Role)}
	}
	return nil
}

// refuseForeignDatastore refuses to continue an interrupted command if the host has a datastore that the
// command did not make. That datastore would be marked as the new cluster's. The command's own datastore
// always shows its cluster ID, because it is complete before it is moved into place.
func refuseForeignDatastore(here string, l host.Standing) []membership.Refusal {
	r := l.Record
	if !l.Datastore || l.Cluster == r.ID {
		return nil
	}
	return []membership.Refusal{newRefusal(membership.DatastorePresent, here, "to keep it: remove cluster.json under data; to go on: move it aside, then give cluster "+r.By+" again",
		"cluster %s was begun here by %s and is not complete, and in its place there is another datastore%s", r.ID, r.By, formatClusterSuffix(l))}
}

// formatClusterSuffix returns " of cluster ID" for a message about a datastore, or "" if the ID is
// unknown.
func formatClusterSuffix(l host.Standing) string {
	if l.Cluster == "" {
		return ""
	}
	return " of cluster " + l.Cluster
}

// remoteCreateRefusals returns the reasons on one other host not to create a cluster. That host may have
// nothing of a cluster but its own member of the new one. If that member runs, it has to confirm that
// this host's member has never started.
func remoteCreateRefusals(o Seen, record *host.Cluster, initial map[string]string) []membership.Refusal {
	refuse := func(next, format string, args ...any) []membership.Refusal {
		return []membership.Refusal{newRefusal(ClusterExists, o.Host, next, format, args...)}
	}
	st := o.Standing
	if o.Etcd != "" && (st == nil || st.Clean()) {
		return refuse("stop it, if it is nobody's; else bring this host into that cluster", "something is at its etcd port: %s", o.Etcd)
	}
	if st == nil || st.Clean() {
		return nil
	}
	if initial[o.Host] == "" || !belongsToCluster(*st, record) {
		return refuse("bring this host into that cluster; if nobody needs it, move what is there aside", "%s has %s", o.Host, describeStanding(*st))
	}
	if !st.Running && o.Etcd == "" {
		return nil
	}
	switch o.Starting {
	case NeverStarted:
		return nil
	case HasStarted:
		return refuse("bring this host back as a new member of its cluster", "its etcd knows this host as a member that has started: made anew it would have forgotten what it acknowledged")
	}
	return refuse("stop the member there, create on every host, then start them all", "its member runs, and cannot be asked whether this host's has ever started")
}

// belongsToCluster reports whether a host has the record of this cluster, no fence, and no datastore that
// names another cluster.
func belongsToCluster(s host.Standing, record *host.Cluster) bool {
	if record == nil || s.Record == nil || s.Record.ID != record.ID {
		return false
	}
	return s.Fence == "" && (s.Cluster == "" || s.Cluster == record.ID)
}

// describeStanding lists what a host has of a cluster, such as a datastore or a fence, for a message.
func describeStanding(s host.Standing) string {
	var out []string
	if s.Datastore {
		out = append(out, "a datastore"+formatClusterSuffix(s))
	}
	if s.Running {
		out = append(out, "a member that runs")
	}
	if s.Fence != "" {
		out = append(out, "a fence")
	}
	if s.Join != "" {
		out = append(out, "the order to join a cluster")
	}
	if s.Role != "" {
		out = append(out, "the role "+s.Role)
	}
	if s.Record != nil {
		out = append(out, fmt.Sprintf("the record of cluster %s, made by %s", s.Record.ID, s.Record.By))
	}
	return strings.Join(out, ", ")
}

// ResetRefusals returns the reasons not to make a new cluster of this host alone. movesAside is set if
// this host's datastore may be moved aside.
func ResetRefusals(s Sight, movesAside bool) []membership.Refusal {
	out := localResetRefusals(s.Here, s.Local, movesAside)
	for _, o := range s.Others {
		st := o.Standing
		switch {
		case o.Etcd != "":
			out = append(out, clusterAliveRefusal(o.Host, o.Etcd))
		case st == nil:
		case st.Running:
			out = append(out, clusterAliveRefusal(o.Host, "its agent says that the member runs"))
		case hasDatastoreFromReset(*st) && !slices.Contains(replacedByInterruptedReset(s.Local), st.Record.ID):
			out = append(out, newRefusal(ClusterExists, o.Host, "start that one; if it is not wanted, move its datastore aside there", "%s has cluster %s, which a reset made there at %s", o.Host, st.Record.ID, st.Record.At.UTC().Format(time.RFC3339)))
		}
	}
	return out
}

// hasDatastoreFromReset reports whether a reset on that host made its present datastore.
func hasDatastoreFromReset(s host.Standing) bool {
	return s.Record != nil && s.Record.By == host.ByReset && s.Datastore && s.Cluster == s.Record.ID
}

// replacedByInterruptedReset returns the IDs of the clusters that an interrupted reset on this host
// replaces.
func replacedByInterruptedReset(l host.Standing) []string {
	if r := findInterrupted(l, host.ByReset); r != nil {
		return r.Replaces
	}
	return nil
}

// clusterAliveRefusal returns the refusal of a reset while etcd still runs on another host.
func clusterAliveRefusal(name, why string) membership.Refusal {
	return newRefusal(ClusterAlive, name, advice.Textf("while a majority of the voters runs, nothing is lost: %s; else stop it there for good: %s",
		advice.Run("suffrage status"), advice.Sudo("systemctl disable --now suffrage-member").There()),
		"etcd runs on %s (%s): a new cluster would be a second one", name, why)
}

// localResetRefusals returns the reasons on this host not to reset: a running member, a fence, an
// unfinished create, or a datastore in the way.
func localResetRefusals(here string, l host.Standing, movesAside bool) []membership.Refusal {
	switch r := l.Record; {
	case l.Running:
		return []membership.Refusal{newRefusal(host.ServerRuns, here, advice.Textf("save what it has: %s; then stop it: %s",
			advice.Run("suffrage snapshot save"), advice.Sudo("systemctl stop suffrage-member")), "the member of this host runs")}
	case l.Fence != "":
		return []membership.Refusal{newRefusal(Fenced, here, "reset on another host; if this is the only one left: remove fence.json under data", "this host is fenced %s: it lost its vote, and what it has may be old", l.Fence)}
	case r != nil && !r.Made && r.By == host.ByReset:
		return refuseForeignDatastore(here, l) // it goes on
	case r != nil && !r.Made:
		return []membership.Refusal{newRefusal(ClusterRecorded, here,
			advice.Run("suffrage cluster create"), "cluster %s was begun to be created here and never started: there is nothing to reset", r.ID)}
	case l.Datastore && !movesAside:
		return []membership.Refusal{newRefusal(membership.DatastorePresent, here, "--aside, which moves it and keeps it", "there is a datastore%s", formatClusterSuffix(l))}
	}
	return nil
}

// Replaced returns the IDs of all clusters of which any host has a trace, except the new cluster id.
func (s Sight) Replaced(id string) []string {
	seen := map[string]bool{}
	add := func(st host.Standing) {
		seen[st.Cluster] = true
		for _, a := range st.Aside {
			seen[a.Cluster] = true
		}
		if st.Record != nil {
			seen[st.Record.ID] = true
			for _, id := range st.Record.Replaces {
				seen[id] = true
			}
		}
	}
	add(s.Local)
	for _, o := range s.Others {
		if o.Standing != nil {
			add(*o.Standing)
		}
	}
	delete(seen, "")
	delete(seen, id)
	return slices.Sorted(maps.Keys(seen))
}
