package membership

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// View is one observation of the cluster and its hosts. Lists are sorted: members by ID, hosts
// by name.
type View struct {
	// At is when the cluster was observed. Nothing is decided on a view that is older than a
	// minute.
	At time.Time `json:"at"`
	// ClusterID is in hexadecimal, as etcdctl prints it. So are the IDs of members.
	ClusterID string `json:"cluster_id"`
	// RecordedClusterID is the cluster that Suffrage knows. It differs from ClusterID after a
	// restore from a snapshot, and then the old records do not count.
	RecordedClusterID string `json:"recorded_cluster_id,omitempty"`
	// Error is why the member list could not be read through a quorum. Nothing is decided then.
	Error string `json:"error,omitempty"`
	// Unanswered: no endpoint of etcd answered.
	Unanswered bool `json:"unanswered,omitempty"`
	// Clusters are those that answer, if there is more than one. Then there is an Error, and there
	// are no Members.
	Clusters []Cluster `json:"clusters,omitempty"`
	// Strays are the hosts or endpoints whose etcd answers, but is no member and has no quorum.
	Strays []string `json:"strays,omitempty"`
	// Members are those of etcd's member list.
	Members []Member `json:"members"`
	Alarms  []Alarm  `json:"alarms,omitempty"`
	// Downgrade is the target version of an open etcd downgrade.
	Downgrade string `json:"downgrade,omitempty"`
	// MembershipSince is when the present voters were first seen together. Older samples do not
	// count.
	MembershipSince time.Time `json:"membership_since"`
	// MembershipChanged is when a change of the members was last seen.
	MembershipChanged time.Time `json:"membership_changed,omitzero"`
	Hosts             []Host    `json:"hosts"`
	// Removals are the requests to remove members.
	Removals []Removal `json:"removals,omitempty"`
	// Foreign are signs of another program that changes members.
	Foreign []Foreign `json:"foreign,omitempty"`
	// Leases are the Kubernetes Leases named fleet-regrade that other programs use.
	Leases []ForeignLease `json:"leases,omitempty"`
	// Neighbours has a line for each thing of the owner's that the plan would break. It is read only if there is a plan.
	Neighbours []string `json:"neighbours,omitempty"`
	// UpgradePlans is what the Plans of system-upgrade-controller would do after a change of roles. It is read only if a
	// change is wanted, and is absent if no Plan would drain a host.
	UpgradePlans *UpgradePlans `json:"upgrade_plans,omitempty"`
	// Trips are etcd's own round trips, only if no host runs an agent.
	Trips *Trips `json:"trips,omitempty"`
	// Data is the last comparison of the voters' data; absent if nobody compares.
	Data *Data `json:"data,omitempty"`
}

// Cluster is one of several that answer.
type Cluster struct {
	ID string `json:"id"`
	// Leader is the ID of the member that leads it.
	Leader string `json:"leader"`
	// Hosts are the hosts whose etcd answers for this cluster, sorted. If an endpoint belongs
	// to no host, its address is here.
	Hosts []string `json:"hosts"`
}

// Foreign is a sign of another program that adds and removes members, on a host's Node.
type Foreign struct {
	Host string `json:"host"`
	// Who is the name of that program, Sign what was seen, such as "annotation a/b is C".
	Who  string `json:"who"`
	Sign string `json:"sign"`
}

// Removal is a request to remove a host's member.
type Removal struct {
	Host string `json:"host"`
	// Member is the ID of that member.
	Member    string    `json:"member"`
	Operation string    `json:"operation"`
	At        time.Time `json:"at"`
	// Term is the term of the Lease under which it was requested.
	Term uint64 `json:"term,omitempty"`
	// Held: the removal is only announced. The endpoints move their clients away first.
	Held bool `json:"held,omitempty"`
	// Refused is why it will not be carried out.
	Refused string `json:"refused,omitempty"`
}

// Member is one etcd member: as the cluster lists it, and as it answers.
type Member struct {
	ID string `json:"id"`
	// Name is absent if the member never started.
	Name string `json:"name,omitempty"`
	// Host is the host that has its peer address; absent if there is none.
	Host       string   `json:"host,omitempty"`
	PeerURLs   []string `json:"peer_urls,omitempty"`
	ClientURLs []string `json:"client_urls,omitempty"`
	// ClientHost is the host that has its client address, if that is not Host.
	ClientHost string `json:"client_host,omitempty"`
	// Learner: it does not vote yet.
	Learner bool `json:"learner,omitempty"`
	// Responding: it answered a request that needs a quorum. Its status alone does not prove
	// that it has one: an isolated member names the old leader for up to two election timeouts.
	Responding bool `json:"responding"`
	// Error is why it does not respond.
	Error string `json:"error,omitempty"`
	// Connection is "refused" if its host refused the connection, and "stuck" if the network did not carry the TLS handshake.
	Connection string `json:"connection,omitempty"`
	// Since is when Responding last changed. The silence of a new voter counts from its promotion.
	Since time.Time `json:"since,omitzero"`
	// Leader is the ID of the member that it follows. RaftTerm is the term of that leader.
	Leader   string `json:"leader,omitempty"`
	RaftTerm uint64 `json:"raft_term,omitempty"`
	// RaftIndex is how far its log is committed, AppliedIndex how far it is applied, in entries.
	RaftIndex    uint64 `json:"raft_index,omitempty"`
	AppliedIndex uint64 `json:"applied_index,omitempty"`
	// Version is that of its etcd.
	Version string `json:"version,omitempty"`
	// DBSize is the size of its database file, DBInUse the part in use, and Quota the size from
	// which etcd refuses writes, in bytes.
	DBSize  int64 `json:"db_size,omitempty"`
	DBInUse int64 `json:"db_in_use,omitempty"`
	Quota   int64 `json:"quota,omitempty"`
	// StatusErrors are the errors in its status.
	StatusErrors []string `json:"status_errors,omitempty"`
	// Opinion is the member list as this member has it: IDs, sorted. A learner has a "?" behind
	// its ID.
	Opinion []string `json:"opinion,omitempty"`
}

// The values of Member.Connection. They only explain a silence.
const (
	ConnectionRefused = "refused"
	ConnectionStuck   = "stuck"
)

// Started reports whether the member has ever started. Until then it counts for the quorum, but
// is never healthy.
func (m Member) Started() bool { return m.Name != "" || len(m.ClientURLs) > 0 }

// Label is how the member is called in texts: its host, else its name, else its ID.
func (m Member) Label() string { return cmp.Or(m.Host, m.Name, m.ID) }

// embeddedMember is how K3s and RKE2 name a member: after its Node, with a random suffix.
var embeddedMember = regexp.MustCompile(`^(.+)-[0-9a-f]{8}$`)

// NodeOfMember returns the Node after which K3s or RKE2 has named a member of its etcd. It returns any other name as it is.
func NodeOfMember(name string) string {
	if m := embeddedMember.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return name
}

// Alarm is an alarm of etcd. For CORRUPT it may name the wrong member, so nothing is decided
// by the name.
type Alarm struct {
	Member string `json:"member"`
	// Kind is "NOSPACE" or "CORRUPT".
	Kind string `json:"kind"`
}

// Host is a machine of the fleet.
type Host struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Mark    Mark   `json:"mark"`
	// Reachable: its agent answered in this round, with the right key.
	Reachable bool `json:"reachable"`
	// Error is why its agent did not answer.
	Error string `json:"error,omitempty"`
	// Since is when Reachable last changed.
	Since time.Time `json:"since,omitzero"`
	// Software is the version of its agent.
	Software string `json:"software,omitempty"`
	// LastSoftware is the version that it last reported to a controller. It is set only if Software is absent.
	LastSoftware string        `json:"last_software,omitempty"`
	Facts        fitness.Facts `json:"facts"`
	// Datastore: there is a datastore with which an etcd could start. Agents are asked for this
	// only while no voter serves.
	Datastore *bool `json:"datastore,omitempty"`
	// EtcdRuns: a process has that datastore open. Agents are asked for this at the same time.
	EtcdRuns *bool `json:"etcd_runs,omitempty"`
	// OtherVoters are the hosts that its agent has last seen vote beside that datastore. It is asked for this at the same time.
	OtherVoters []string `json:"other_voters,omitempty"`
	// Node is what Kubernetes says about the host.
	Node *Node `json:"node,omitempty"`
	// Obstacles says what in Kubernetes would undo a change of this host. It is read only if a plan takes its
	// API server.
	Obstacles string `json:"obstacles,omitempty"`
	// Absences are those of the last two days, without maintenance and Suffrage's own restarts.
	Absences []fitness.Absence `json:"absences,omitempty"`
	// Crashes are the newest times at which its K3s server or its etcd exited by itself. They are absent if its agent cannot
	// tell a crash from a restart that somebody asked for.
	Crashes []time.Time `json:"crashes,omitzero"`
}

// Grade is how much of a server the host runs. It is empty if its agent does not report that.
func (h Host) Grade() fitness.Grade {
	if s := h.server(); s != nil {
		return s.Grade
	}
	return ""
}

// isGuest reports whether the host is a virtual machine or a container.
func (h Host) isGuest() bool { return h.Facts.System.Guest != "" }

// server is what the host's agent reports about its etcd server, or nil.
func (h *Host) server() *fitness.ServerFacts {
	if h == nil || !h.Reachable {
		return nil
	}
	return h.Facts.Server
}

// Voters are the members that vote, sorted by ID. Do not change the slice: it may be the view's
// own list.
func (v View) Voters() []Member {
	byID := func(a, b Member) int { return cmp.Compare(a.ID, b.ID) }
	learner := func(m Member) bool { return m.Learner }
	if !slices.ContainsFunc(v.Members, learner) && slices.IsSortedFunc(v.Members, byID) {
		return slices.Clip(v.Members)
	}
	out := slices.DeleteFunc(slices.Clone(v.Members), learner)
	slices.SortFunc(out, byID)
	return out
}

// respondingVoters returns the voters that answer. Do not change the slice.
func respondingVoters(v View) []Member {
	voters, silent := v.Voters(), func(m Member) bool { return !m.Responding }
	if !slices.ContainsFunc(voters, silent) {
		return voters
	}
	return slices.DeleteFunc(slices.Clone(voters), silent)
}

// voterAnswers reports whether a voter on the host answers.
func (v View) voterAnswers(host string) bool {
	return slices.ContainsFunc(v.Members, func(m Member) bool { return m.Host == host && !m.Learner && m.Responding })
}

// member is the member with the ID, or nil.
func (v View) member(id string) *Member {
	return lists.Find(v.Members, func(m Member) bool { return m.ID == id })
}

// memberIDs are the IDs of all members, sorted.
func (v View) memberIDs() []string {
	return slices.Sorted(slices.Values(each(v.Members, func(m Member) string { return m.ID })))
}

// VoterOn returns the voting member on a host, or nil.
func (v View) VoterOn(host string) *Member {
	return lists.Find(v.Members, func(m Member) bool { return m.Host == host && !m.Learner })
}

// IsUsable reports whether anything may be decided from the view. It is false if the members
// could not be read, or if the view contradicts itself.
func (v View) IsUsable() bool { return v.Error == "" && v.findDuplicate() == "" }

// WhyUnusable says why the view is not usable, or returns "".
func (v View) WhyUnusable() string {
	switch {
	case v.IsUsable():
		return ""
	case v.Error != "":
		return "the membership could not be read: " + v.Error
	}
	return v.findDuplicate() + " is listed twice"
}

// findDuplicate names a member or a host that the view lists twice, or returns "".
func (v View) findDuplicate() string {
	members := each(v.Members, func(m Member) string { return "member " + m.ID })
	hosts := each(v.Hosts, func(h Host) string { return "host " + h.Name })
	seen := map[string]bool{}
	for _, name := range append(members, hosts...) {
		if seen[name] {
			return name
		}
		seen[name] = true
	}
	return ""
}

// IsClusterReplaced reports whether a restore or a reset made a cluster that the owner has not accepted.
func (v View) IsClusterReplaced() bool {
	return v.RecordedClusterID != "" && v.RecordedClusterID != v.ClusterID
}

// Leader is the ID of the leader that all responding voters name. It is empty if they do not
// agree.
func (v View) Leader() string {
	voters := respondingVoters(v)
	if len(voters) == 0 || slices.ContainsFunc(voters, func(m Member) bool { return m.Leader != voters[0].Leader }) {
		return ""
	}
	return voters[0].Leader
}

// HasAgents reports whether the hosts run Suffrage's agents. Without them only etcd's own round trips are known.
func (v View) HasAgents() bool { return v.Trips == nil }

// HostNamed finds a host by its name.
func (v View) HostNamed(name string) (h Host, ok bool) {
	if h := v.host(name); h != nil {
		return *h, true
	}
	return Host{}, false
}

// host is the host with the name, or nil.
func (v View) host(name string) *Host {
	return lists.Find(v.Hosts, func(h Host) bool { return h.Name == name })
}

// hostsThat are the names of the hosts that match, sorted.
func (v View) hostsThat(match func(Host) bool) []string {
	names := each(only(v.Hosts, match), func(h Host) string { return h.Name })
	slices.Sort(names)
	return names
}

// IsSilent reports whether a host's agent, or its voter, does not answer.
func (v View) IsSilent(host string) bool {
	h, m := v.host(host), v.VoterOn(host)
	return h != nil && !h.Reachable || m != nil && !m.Responding
}

// UnknownRole is the role of a host while the member list cannot be read. Without the list,
// nobody knows which hosts are standbys.
const UnknownRole = "unknown"

// Role is what a host is to etcd: leader, voter, learner, standby or unknown.
func (v View) Role(host string) string {
	switch m := lists.Find(v.Members, func(m Member) bool { return m.Host == host }); {
	case m == nil && v.Error != "":
		return UnknownRole
	case m == nil:
		return "standby"
	case m.Learner:
		return "learner"
	case m.ID == v.Leader():
		return "leader"
	}
	return "voter"
}

// ForeignLease is a Kubernetes Lease named fleet-regrade that another program holds, or has in
// another namespace.
type ForeignLease struct {
	Namespace string `json:"namespace"`
	// Elsewhere: Suffrage's own Lease is in another namespace, so that program does not see it.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Holder is its holderIdentity; absent if it is free.
	Holder string `json:"holder,omitempty"`
	// Until is when it expires, by the holder's clock; absent if it has no duration.
	Until time.Time `json:"until,omitzero"`
}

// isHeld reports whether the Lease has a holder and has not expired. It compares two hosts' clocks, which is
// safe here. Before Suffrage takes an expired Lease, it also has to see it unchanged for the whole duration.
func (l ForeignLease) isHeld(now time.Time) bool {
	return l.Holder != "" && (l.Until.IsZero() || now.Before(l.Until))
}

func (l ForeignLease) name() string { return l.Namespace + "/fleet-regrade" }

// UpgradePlans says which hosts system-upgrade-controller would drain if their roles changed. Its Plans usually select by the
// role, and its drain deletes the emptyDir data that Suffrage's own drain spares.
type UpgradePlans struct {
	Drains []UpgradeDrain `json:"drains,omitempty"`
	// Error is why the Plans could not be read.
	Error string `json:"error,omitempty"`
	// Forbidden: the cluster has system-upgrade-controller, but Suffrage lacks the permission to read its Plans.
	Forbidden bool `json:"forbidden,omitempty"`
}

// UpgradeDrain is a Plan that would drain a host.
type UpgradeDrain struct {
	Host string `json:"host"`
	// Plan is its namespace and its name, such as "system-upgrade/agents".
	Plan string `json:"plan"`
}
