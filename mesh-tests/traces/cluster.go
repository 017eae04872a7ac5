package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

const (
	leaseTerm = 1
	// catchUp is the seconds that a learner needs for the database.
	catchUp = 15
)

// cluster is a model of etcd and the agents, in which every order to a host that answers succeeds.
// membership/memtest has the model in which orders fail.
type cluster struct {
	*world
	raft     raft
	policy   membership.Policy
	nodes    []node
	removals []membership.Removal
	lastID   int
	drained  string // the last operation whose drain has ended

	votersSince    int
	membersChanged time.Time

	probes       []*probe
	sampled      int
	lastReadings []fitness.Reading
}

// node is the state of a host.
type node struct {
	member   string // its ID; empty on a standby
	server   fitness.ServerFacts
	started  int // when its etcd last started
	silent   bool
	since    int // when silent last changed
	ran      int // when its agent last ran
	absences []fitness.Absence
	// standstills follow from its stalls.
	stalls      *probe
	standstills []fitness.Standstill
}

func newCluster(w *world) *cluster {
	c := &cluster{world: w, raft: w.firstVoters(), nodes: make([]node, len(w.hosts)), lastID: 100000}
	c.policy = membership.Policy{Mode: membership.Active, Placement: w.placement, Flavour: w.flavour,
		Target: w.voters, Maximum: w.voters + 1, Period: seconds(period), StallTime: seconds(5 * minute), Soak: seconds(30),
		Limits: fitness.DefaultLimits()}
	if d := w.distro(); d.Embedded {
		c.policy.RegradeHeadroom, c.policy.Drain, c.policy.DrainTimeout = d.RegradeHeadroom, true, seconds(5*minute)
	}
	c.policy.Limits.ElectionTimeout = seconds(w.timeout)
	for i := range c.nodes {
		n := &c.nodes[i]
		n.retire()
		if i < w.voters {
			c.start(n, 0)
		}
		n.started = -day
		c.addProbes(i)
	}
	c.membersChanged = time.Time{}
	return c
}

func (n *node) retire() {
	n.server = fitness.ServerFacts{Role: "standby", Fenced: true, Term: leaseTerm}
}

func (c *cluster) addMember(n *node, t int) {
	if n.member == "" {
		c.lastID++
		n.member, c.membersChanged = strconv.Itoa(c.lastID), clock(t)
	}
}

func (c *cluster) start(n *node, t int) {
	c.addMember(n, t)
	n.server, n.started = fitness.ServerFacts{Role: "voter", Running: true, Datastore: true, Member: n.member, Term: leaseTerm}, t
	if c.flavour == membership.K3s {
		n.server.Grade, n.server.Kubelet, n.server.Checks = fitness.Full, true, &fitness.ServerChecks{}
	}
}

func (c *cluster) votes(host int) bool { return slices.Contains(c.raft.voters, host) }

// promote gives a host its vote if it is a learner that has caught up.
func (c *cluster) promote(host, t int) {
	if n := &c.nodes[host]; n.server.Running && !n.silent && !c.votes(host) && t >= n.started+catchUp {
		c.raft.voters = append(slices.Clone(c.raft.voters), host)
		slices.Sort(c.raft.voters)
		c.votersSince, c.membersChanged = t, clock(t)
	}
}

func (c *cluster) remove(host, t int) {
	if c.votes(host) {
		c.raft.voters, c.votersSince = without(c.raft.voters, host), t
	}
	if c.raft.leader == host {
		c.raft.leader = c.raft.voters[0]
	}
	c.nodes[host].member, c.nodes[host].server.Running, c.membersChanged = "", false, clock(t)
}

func without(hosts []int, others ...int) []int {
	return slices.DeleteFunc(slices.Clone(hosts), func(h int) bool { return slices.Contains(others, h) })
}

// apply carries out a step that concerns a host.
func (c *cluster) apply(a membership.Act, operation string, t int) error {
	host := c.index(a.Host)
	if host < 0 {
		return fmt.Errorf("the step %q names no host", a)
	}
	switch n := &c.nodes[host]; a.Verb {
	case membership.Drain:
		c.drained = operation
	case membership.SaveSnapshot:
		n.server.Snapshots = []fitness.SnapshotFacts{{Operation: operation, File: operation + ".db", Size: databaseSize * mib}}
	case membership.AddLearner:
		c.addMember(n, t)
	case membership.StartMember:
		c.start(n, t)
	case membership.Promote:
		c.promote(host, t)
	case membership.MoveLeader:
		c.raft.leader, c.raft.electAt = host, 0
	case membership.Fence, membership.Unfence:
		n.server.Fenced = a.Verb == membership.Fence
	case membership.RequestRemoval:
		c.removals = []membership.Removal{{Host: a.Host, Member: a.Member, Operation: operation, At: clock(t), Term: leaseTerm}}
		c.remove(host, t)
	case membership.WithdrawRemoval:
		c.removals = nil
	case membership.RemoveMember:
		c.remove(host, t)
	case membership.Retire:
		n.retire()
	case membership.Regrade:
		n.server.Grade, n.server.Stepped, n.started = a.To, a.To == fitness.EtcdOnly, t
	default:
		return fmt.Errorf("the model cannot carry out %q; add it to cluster.apply", a)
	}
	return nil
}

func peerURL(host string) string { return "https://" + host + ":2380" }

// view is what a controller with a perfect link sees.
func (c *cluster) view(t int) membership.View {
	v := membership.View{At: clock(t), ClusterID: "c1", MembershipSince: clock(c.votersSince), MembershipChanged: c.membersChanged, Removals: c.removals}
	var opinion []string
	answering := 0
	for i, n := range c.nodes {
		v.Hosts = append(v.Hosts, c.viewHost(i, t))
		if c.votes(i) {
			opinion = append(opinion, n.member)
			if !n.silent {
				answering++
			}
		} else if n.member != "" {
			opinion = append(opinion, n.member+"?")
		}
	}
	slices.Sort(opinion)
	slices.SortFunc(v.Hosts, func(a, b membership.Host) int { return strings.Compare(a.Name, b.Name) })
	if answering <= len(c.raft.voters)/2 || c.nodes[c.raft.leader].silent {
		v.Error = "timeout"
		return v
	}
	for i, n := range c.nodes {
		if n.member != "" {
			v.Members = append(v.Members, c.viewMember(i, opinion))
		}
	}
	slices.SortFunc(v.Members, func(a, b membership.Member) int { return strings.Compare(a.ID, b.ID) })
	return v
}

func (c *cluster) viewMember(host int, opinion []string) membership.Member {
	n, name := &c.nodes[host], c.hosts[host].name
	m := membership.Member{ID: n.member, Host: name, PeerURLs: []string{peerURL(name)}, Learner: !c.votes(host), Since: clock(max(n.since, n.started))}
	if n.server.Datastore {
		m.Name, m.ClientURLs = name, []string{"https://" + name + ":2379"}
	}
	if n.silent || !n.server.Running {
		m.Error = "timeout"
		return m
	}
	m.Responding, m.Leader, m.Opinion, m.Version = true, c.nodes[c.raft.leader].member, opinion, "3.6.12"
	m.RaftTerm, m.RaftIndex, m.AppliedIndex = 2, 1000, 1000
	m.DBSize, m.DBInUse, m.Quota = databaseSize*mib, databaseSize*mib, c.policy.Limits.StorageQuota
	return m
}

var eligible = membership.Mark{Eligible: &membership.Say{Value: true, By: "owner", At: clock(-day)}}

// viewHost calls every link wired, so that only measurements tell the hosts apart.
func (c *cluster) viewHost(host, t int) membership.Host {
	n, name := &c.nodes[host], c.hosts[host].name
	h := membership.Host{Name: name, Address: name, Mark: eligible, Reachable: !n.silent, Since: clock(n.since), Software: "model",
		Absences: fitness.ReadAbsences(n.absences, fitness.Context{Now: clock(t), Period: period * time.Second}, nil),
		Facts: fitness.Facts{Link: fitness.Link{Class: fitness.Wired}, Disk: "ext4", DiskFree: 50 << 30,
			MemoryTotal: int64(c.hosts[host].memory.total) * mib, Server: new(n.server)}}
	if n.server.Running {
		h.Facts.Member = &fitness.MemberFacts{Started: micros(n.started), ElectionTimeout: seconds(c.timeout)}
	}
	if c.flavour == membership.K3s {
		h.Node = &membership.Node{Kubelet: "model", ControlPlane: n.server.Running && !n.server.Stepped}
	}
	if n.silent {
		h.Error = "timeout"
	}
	return h
}
