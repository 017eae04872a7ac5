package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/rules/address"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// State is the fleet at one moment. The status, top and the web UI are projections of it.
type State struct {
	Inputs   membership.Inputs
	Decision membership.Decision
	// Controller is the leading controller. If it is nil, ControllerNote says why.
	Controller     *etcd.Leadership
	ControllerNote string
	// Rollout is the newest rollout, or nil.
	Rollout *membership.Rollout
	// Address is the holder of the virtual IP. Client.VirtualIP reads it separately, because that takes a second.
	Address *address.Shown
	// Authority is where the CA is. Only the web UI sets it, because it takes a call to each holder of a copy.
	Authority *Authority
	// FormerServers still run pods. Only the web UI sets them, because listing pods is expensive.
	FormerServers FormerServers
	// OtherCluster is set if this cluster was replaced by a restore, or if the one that it replaced runs.
	OtherCluster *OtherCluster
	// Repaired is the newest unattended repair of a full database, or nil.
	Repaired *membership.UnattendedRepair
	// Leads is set if this is a round of the leading controller itself.
	Leads bool
	// Series returns copies of a host's samples, or nil.
	Series func(host string) []fitness.Series
}

// noneLeads is the ControllerNote if etcd says that no controller leads. Servers send it to K3s agents.
const noneLeads = "none leads"

// StartControllers is the next step if no controller leads.
var StartControllers = advice.Sudo("systemctl enable --now suffrage-controller").On("each voter")

// LacksController reports whether etcd says that no controller leads. It is false if that is unknown.
func (l State) LacksController() bool { return l.ControllerNote == noneLeads }

// State reads the fleet and decides. It needs no controller. Without a quorum it returns what is known.
func (f *Client) State(ctx context.Context) (State, error) {
	if f.Delegates() {
		return f.delegatedState(ctx)
	}
	return f.StateFrom(ctx, f.NewGatherer(nil))
}

// Inspect is State for a person who waits. It reports a slow answer and a split cluster.
func (f *Client) Inspect(ctx context.Context) (State, error) {
	stop := f.ReportSlowGather()
	l, err := f.State(ctx)
	stop()
	f.splitCheck.Do(func() {
		if len(l.Inputs.View.Clusters) > 1 {
			f.warnSplit(l.Inputs.View.Error)
		}
	})
	return l, err
}

// ReportSlowGather reports a wait for etcd and the agents, unless stop is called soon.
func (f *Client) ReportSlowGather() (stop func() bool) {
	if f.Settings.Agentless() {
		return f.Progress.IfSlow("Waiting for etcd")
	}
	return f.Progress.IfSlow(fmt.Sprintf("Waiting for etcd and %d agents", f.Roster().Len()))
}

// StateFrom is State with a reused gatherer, which pulls only new samples.
func (f *Client) StateFrom(ctx context.Context, g *control.Gatherer) (State, error) {
	ctx, stop := f.Preload(ctx)
	defer stop()
	var record lease.Record
	readOpen := Begin(func() (open *membership.Operation, err error) {
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		open, record, err = f.Lease.Open(ctx)
		return open, err
	})
	in, err := f.Gather(ctx, g)
	if err != nil {
		return State{}, err
	}
	if in.View.Error == "" {
		open, err := readOpen()
		if err != nil { // there is a quorum, but the client may have picked a member that is cut off
			reads, cancel := f.Limit(ctx)
			defer cancel()
			open, record, err = f.Lease.Open(reads)
		}
		if err != nil {
			return State{}, f.Explain(err)
		}
		in.Open, in.Term = open, uint64(record.Term)
	}
	d := g.Decide(ctx, &in)
	l := State{Inputs: in, Decision: d, Series: g.Series}
	f.addRecords(ctx, &l)
	patience := f.requestTimeout()
	if in.View.Error != "" {
		// Where it is only the API server that is away, etcd answers at once.
		l.ControllerNote, patience = "not known without etcd", f.Settings.Etcd.Timeout.Std()
		if len(in.View.Clusters) > 1 {
			l.ControllerNote = "not known, because each cluster has its own"
		}
		if s := membership.ServiceOf(in).State; s == membership.ServiceLost || s == membership.ServiceUnknown {
			return l, nil
		}
	}
	ctx, cancel := rtt.WithTimeout(ctx, patience, rtt.Quorum)
	defer cancel()
	switch leader, err := etcd.Leader(ctx, f.KV); {
	case err == nil:
		l.Controller, l.ControllerNote = &leader, ""
	case errors.Is(err, etcd.ErrNoLeader):
		l.ControllerNote = noneLeads
	case l.ControllerNote == "":
		l.ControllerNote = err.Error()
	}
	return l, nil
}

// StateOfRound is State for the leading controller, which has gathered and decided already. It waits
// only briefly for etcd, because the quorum may have gone since the round.
func (f *Client) StateOfRound(ctx context.Context, round *control.State, leader *etcd.Leadership) State {
	ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
	defer cancel()
	ctx, stop := f.Preload(ctx)
	defer stop()
	l := State{Inputs: round.Inputs, Decision: round.Decision, Series: round.Series, Controller: leader, Leads: true}
	f.addRecords(ctx, &l)
	return l
}

// addRecords reads the facts that the inputs of a decision lack. The state is of use without those that fail.
func (f *Client) addRecords(ctx context.Context, l *State) {
	recordHostsForAdvice(l.Inputs.View)
	l.OtherCluster = f.otherCluster(ctx, l.Inputs.View)
	if l.Inputs.View.Error != "" {
		return
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	l.Rollout, _ = etcd.LoadRollout(ctx, f.KV)
	l.Repaired, _ = etcd.LoadRepair(ctx, f.KV)
}

// recordHostsForAdvice notes which hosts use Docker, so that a command fits the host that it names. A Node also tells
// that while the host's agent is silent.
func recordHostsForAdvice(v membership.View) {
	for _, h := range v.Hosts {
		if system := h.Facts.System.OS; system != "" {
			advice.RecordHost(h.Name, system == container.OS)
		} else if h.Node != nil && h.Node.Kubelet != "" {
			advice.RecordHost(h.Name, h.Node.InDocker)
		}
	}
}

// Preload reads in one step what State, Bundle and others need from etcd. They use it in the returned
// context. Cancel that after one look, because its values never change.
func (f *Client) Preload(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.Delegates() {
		return context.WithCancel(ctx)
	}
	return etcd.Preload(ctx, f.KV)
}

// NewGatherer returns a gatherer. It writes to etcd only if l is set.
func (f *Client) NewGatherer(l *etcd.Leadership) *control.Gatherer {
	look := observer{etcd.NewObserver(f.Settings.Etcd, etcd.Options{
		HostOf: f.hostOf,
		// A command that only looks must not even append to etcd's log.
		ReadOnly: l == nil,
		Pool:     f.Pool,
	}), nil}
	var agents control.Agents = f.Agents
	if f.Settings.Agentless() {
		agents, look.trips = nil, &etcd.Trips{Config: f.Settings.Etcd, Window: f.Settings.Policy().Window()}
	}
	return &control.Gatherer{
		Agents:      agents,
		Cluster:     look,
		Book:        f.newStore(l),
		Hosts:       f.hosts,
		Policy:      f.Settings.Policy(),
		ReplacingCA: f.isReplacingCA,
		HostTimeout: f.Settings.Controller.HostTimeout.Std(),
	}
}

// Gather collects inputs for display. Without a quorum it finds out which hosts have a datastore, and
// since when voters are silent.
func (f *Client) Gather(ctx context.Context, g *control.Gatherer) (membership.Inputs, error) {
	ctx, stop := f.Preload(ctx)
	defer stop()
	began := time.Now()
	in, err := g.Gather(ctx)
	for i := range in.View.Members { // what this very look saw first may have begun long ago
		if m := &in.View.Members[i]; !m.Since.Before(began) {
			m.Since = time.Time{}
		}
	}
	if err != nil || in.View.Error == "" {
		return in, err
	}
	if len(in.View.Members) == 0 || in.View.QuorumState() == membership.QuorumUnknown {
		f.findDatastores(ctx, in.View.Hosts)
	}
	if len(in.View.Members) > 0 && in.Previous == nil {
		// A voter that still runs has what a controller wrote while there was a quorum.
		ctx, cancel := rtt.WithTimeout(ctx, f.Settings.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
		defer cancel()
		in.Previous, _ = etcd.LoadPrevious(ctx, f.KV, clientv3.WithSerializable()) // else nobody knows
	}
	return in, ctx.Err()
}

// findDatastores asks the agents that answered whether an etcd could start on their hosts, and whether one runs.
func (f *Client) findDatastores(ctx context.Context, hosts []membership.Host) {
	ctx, cancel := f.Settings.WithHostTimeout(ctx)
	defer cancel()
	var asked sync.WaitGroup
	for i := range hosts {
		if h := &hosts[i]; h.Reachable {
			asked.Go(func() {
				if s, err := f.Agents.Standing(ctx, h.Name); err == nil {
					there := s.Datastore && s.Fence == ""
					h.Datastore = &there
					if f.Settings.Distro().MovesVotes { // otherwise the agent may not know where etcd keeps its data
						h.EtcdRuns = &s.Running
					}
				}
			})
		}
	}
	asked.Wait()
}

func (f *Client) hosts() []control.Roster {
	var out []control.Roster
	for _, h := range f.Roster().Hosts() {
		out = append(out, control.Roster{Name: h.Name, Address: h.Address.String()})
	}
	return out
}

// observer makes an Observer fill Views. Without agents, trips are etcd's own round trips.
type observer struct {
	o     *etcd.Observer
	trips *etcd.Trips
}

func (c observer) Observe(ctx context.Context) (v membership.View) {
	c.o.Observe(ctx).Fill(&v)
	if c.trips != nil {
		etcd.NameHosts(&v)
		c.trips.Fill(ctx, &v)
	}
	return v
}

// Observe queries all members of etcd once. It writes nothing. Without a roster, hosts have their members' names.
func Observe(ctx context.Context, cfg etcd.Config, roster *identity.Roster) etcd.Observation {
	ob := etcd.NewObserver(cfg, etcd.Options{HostOf: HostOf(roster), ReadOnly: true}).Observe(ctx)
	if roster == nil {
		etcd.NameHosts(&membership.View{Members: ob.Members})
	}
	return ob
}

// ViewEtcd observes etcd once, and writes nothing.
func (f *Client) ViewEtcd(ctx context.Context) (v membership.View) {
	Observe(ctx, f.Settings.Etcd, f.Roster()).Fill(&v)
	return v
}

// Rollout reads the newest rollout. It returns nil if there was none.
func (f *Client) Rollout(ctx context.Context) (r *membership.Rollout, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		r, err = etcd.LoadRollout(ctx, f.KV)
		return err
	})
	return r, err
}

// OpenOperation reads the open operation. It returns nil if there is none.
func (f *Client) OpenOperation(ctx context.Context) (op *membership.Operation, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		op, _, err = f.Lease.Open(ctx)
		return err
	})
	return op, err
}

// VirtualIP returns the holder of the virtual IP. The first call takes up to a second, or three if the
// holder is silent, on a LAN. It returns nil if no IP is configured or etcd does not answer.
func (f *Client) VirtualIP(ctx context.Context) *address.Shown {
	if len(f.Settings.Address.IP) == 0 || f.Delegates() {
		return nil
	}
	patience, stop := rtt.WithTimeout(ctx, 3*time.Second, rtt.Connect+2*rtt.Quorum)
	defer stop()
	for ctx.Err() == nil {
		reads, cancel := f.Settings.WithEtcdTimeout(ctx)
		seen, _, err := etcd.Address{KV: f.KV, Lease: f.KV}.Read(reads)
		cancel()
		if err != nil {
			return nil
		}
		if seen.Revision == 0 && f.isFull(ctx) { // a holder deletes its record then
			return nil
		}
		if seen.Revision == 0 { // no host has begun yet
			for _, p := range f.Settings.Address.Addresses() {
				seen.Record.Addresses = append(seen.Record.Addresses, p.Addr())
			}
		}
		f.mu.Lock()
		shown, known := f.holder.Look(seen, time.Now())
		f.mu.Unlock()
		if shown.Silent = !known; known || patience.Err() != nil {
			return &shown
		}
		poll.Sleep(ctx, 200*time.Millisecond)
	}
	return nil
}

// memberListTimeout bounds the read of the member list.
const memberListTimeout = 15 * time.Second

// MemberRole returns this host's role in etcd, or "" if it is not a member.
func MemberRole(ctx context.Context, s settings.Settings) (string, error) {
	ctx, cancel := rtt.WithTimeout(ctx, memberListTimeout, callTrips)
	defer cancel()
	roster, err := s.HostList().Load()
	if err != nil {
		return "", err
	}
	if _, listed := roster.ByName(s.Host); !listed && s.RosterFile() == s.HostList().List {
		return "", nil // a voter cannot be removed from the signed list, and etcd may refuse this host now
	}
	if len(s.Etcd.Endpoints) == 0 {
		return "", errors.New("etcd.endpoints are not set, so there is nobody to ask")
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return "", err
	}
	client, err := s.Etcd.Client()
	if err != nil && s.Distro().Embedded {
		return memberRoleOnNode(ctx, s)
	}
	if err != nil {
		return "", err
	}
	defer client.Close()
	list, err := client.MemberList(ctx) // linearizable: a quorum has it
	if err != nil {
		return "", fmt.Errorf("read the member list of %v: %w", s.Etcd.Endpoints, errors.Join(err, s.ExplainTimeout()))
	}
	name := HostOf(roster)
	for _, m := range list.Members {
		mine := m.Name == s.Host
		for _, peer := range m.PeerURLs {
			u, err := url.Parse(peer)
			mine = mine || err == nil && name(u.Hostname()) == s.Host
		}
		switch {
		case mine && m.IsLearner:
			return "learner", nil
		case mine:
			return "voter", nil
		}
	}
	return "", nil
}

// memberRoleOnNode reads the role from the Node, for a K3s host without etcd's certificates.
func memberRoleOnNode(ctx context.Context, s settings.Settings) (string, error) {
	server, err := s.Kubernetes.Server()
	if err != nil {
		return "", fmt.Errorf("kubernetes: %w", err)
	}
	nodes, err := kube.New(server)
	if err != nil {
		return "", err
	}
	defer nodes.Close()
	member, err := nodes.Member(ctx, s.Host)
	if err != nil || member == "" {
		return "", err
	}
	return "member (" + member + ", by its Node)", nil
}
