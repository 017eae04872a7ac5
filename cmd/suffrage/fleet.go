package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/address"
	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// fleet is what a command needs to look at the whole fleet from this host.
type fleet struct {
	settings.Settings
	key    *identity.Key
	roster func() *identity.Roster // as it is now; a controller's changes
	client *clientv3.Client
	agents *agent.Client
	shared

	looks  sync.Mutex // the page looks more than once at a time
	holder address.Looker

	splitCheck sync.Once // a command warns of a split once
}

// openFleet reads the settings of this host and makes the clients. Nothing is
// connected yet; close it when done.
func openFleet(c *cobra.Command) (*fleet, error) {
	s, err := settings.Load(configPath(c))
	var key *identity.Key
	var roster *identity.Roster // without agents it has nobody
	if err == nil && !s.Agentless() {
		s, key, roster, err = settings.LoadHost(configPath(c))
	}
	if err != nil {
		return nil, err
	}
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return nil, config.Invalid(fmt.Errorf("%s: %w", configPath(c), err))
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return nil, config.Invalid(fmt.Errorf("%w; suffrage config check looks at all of it", err))
	}
	there, err := openLease(s, client)
	if err != nil {
		return nil, config.Invalid(errors.Join(err, client.Close()))
	}
	f := &fleet{Settings: s, key: key, roster: func() *identity.Roster { return roster }, client: client, shared: there}
	f.agents = agent.NewClient(key, func() *identity.Roster { return f.roster() })
	return f, nil
}

func (f *fleet) close() error {
	f.agents.Close()
	f.shared.close()
	return f.client.Close()
}

// callTimeout bounds one read or write of marks and records. A write forwarded
// to a leader that froze waits for etcd's own request timeout (5 s + 2·E);
// longer than that nothing is to be expected.
func (f *fleet) callTimeout() time.Duration {
	return 5*time.Second + 2*f.Settings.Member.ElectionTimeout.Std()
}

// asking bounds one read or write for a command; where it takes long it says so.
func (f *fleet) asking(c *cobra.Command) (context.Context, context.CancelFunc) {
	f.checkSplit(c)
	ctx, cancel := context.WithTimeout(c.Context(), f.callTimeout())
	stop := noteSlow(c, fmt.Sprintf("Waiting for etcd (timeout %v)", f.callTimeout()))
	return ctx, func() { stop(); cancel() }
}

// checkSplit warns if several clusters answer, because the client then uses any one of them.
// A silent endpoint delays the command by at most the default timeout.
func (f *fleet) checkSplit(c *cobra.Command) {
	f.splitCheck.Do(func() {
		cfg := f.Settings.Etcd
		cfg.Timeout = min(cfg.Timeout, etcd.DefaultConfig().Timeout)
		if split := etcd.NewObserver(cfg, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Split(c.Context()); split != "" {
			warnSplit(c, split)
		}
	})
}

func warnSplit(c *cobra.Command, split string) {
	fmt.Fprintf(c.ErrOrStderr(), "%s\n  → this command may reach any of them: docs/refusals.md#many-clusters\n\n", wrap("warning: "+split, ""))
}

func (f *fleet) book(l *etcd.Leadership) book {
	return book{kv: f.client, nodes: f.nodes, k3s: f.Settings.Distro().RemovesByNode, leader: l, compare: etcd.NewComparer(f.Settings.Etcd), timeout: f.callTimeout(), observe: f.viewEtcd}
}

// viewEtcd observes etcd once, and writes nothing.
func (f *fleet) viewEtcd(ctx context.Context) (v membership.View) {
	etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Observe(ctx).Fill(&v)
	return v
}

// gatherer looks at the fleet; with l it may also write down what it sees.
func (f *fleet) gatherer(l *etcd.Leadership) *control.Gatherer {
	look := cluster{etcd.NewObserver(f.Settings.Etcd, etcd.Options{
		HostOf: f.hostOf,
		// A command that only looks must not even append to etcd's log.
		ReadOnly: l == nil,
	}), nil}
	var agents control.Agents = f.agents
	if f.Settings.Agentless() {
		agents, look.trips = nil, &etcd.Trips{Config: f.Settings.Etcd, Window: f.Settings.Policy().Window()}
	}
	return &control.Gatherer{
		Agents:      agents,
		Cluster:     look,
		Book:        f.book(l),
		Hosts:       f.hosts,
		Policy:      f.Settings.Policy(),
		HostTimeout: f.Settings.Controller.HostTimeout.Std(),
	}
}

func (f *fleet) hosts() []control.Roster {
	var out []control.Roster
	for _, h := range f.roster().Hosts() {
		out = append(out, control.Roster{Name: h.Name, Address: h.Address.String()})
	}
	return out
}

func (f *fleet) hostOf(address string) string { return hostOf(f.roster())(address) }

// hostOf names the host that has a mesh address.
func hostOf(roster *identity.Roster) func(address string) string {
	return func(address string) string {
		a, err := netip.ParseAddr(address)
		if err != nil {
			return "" // a name; members are found by address
		}
		h, _ := roster.ByAddress(a)
		return h.Name
	}
}

// known refuses a host that is not in the fleet, before anything is changed. A name that was typed
// with capitals becomes the fleet's.
func (f *fleet) known(hosts []string) error {
	if f.Settings.Agentless() {
		return nil // the members are the hosts, and only etcd knows them
	}
	for i, host := range hosts {
		if err := f.Settings.CheckHost(f.roster(), strings.ToLower(host)); err != nil {
			return err
		}
		hosts[i] = strings.ToLower(host)
	}
	return nil
}

// askedOf says whom a look at the fleet waits for.
func (f *fleet) askedOf() string {
	if f.Settings.Agentless() {
		return "Waiting for etcd"
	}
	return fmt.Sprintf("Waiting for etcd and %d agents", f.roster().Len())
}

// cluster makes an Observer fill Views. Without agents, trips are etcd's own round trips.
type cluster struct {
	o     *etcd.Observer
	trips *etcd.Trips
}

func (c cluster) Observe(ctx context.Context) (v membership.View) {
	c.o.Observe(ctx).Fill(&v)
	if c.trips != nil {
		etcd.NameHosts(&v)
		c.trips.Fill(ctx, &v)
	}
	return v
}

// look is one look at the fleet and what is decided from it.
type look struct {
	in membership.Inputs
	d  membership.Decision
	// leader is the controller that leads; leaderNote says why it is not known.
	leader     *etcd.Leadership
	leaderNote string
	rollout    *membership.Rollout // nil if there was none, or it is not known
}

func (f *fleet) look(ctx context.Context) (look, error) { return f.lookBy(ctx, f.gatherer(nil)) }

// gather takes a look that is for showing. Without a quorum it asks what can still be
// known: who has a datastore, and since when voters have been silent.
func (f *fleet) gather(ctx context.Context, g *control.Gatherer) (membership.Inputs, error) {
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
	if len(in.View.Members) == 0 {
		f.datastores(ctx, in.View.Hosts)
	} else if in.Previous == nil {
		// A voter that still runs has what a controller wrote while there was a quorum.
		ctx, cancel := context.WithTimeout(ctx, f.Settings.Etcd.Timeout.Std())
		defer cancel()
		in.Previous, _ = etcd.LoadPrevious(ctx, f.client, clientv3.WithSerializable()) // else nobody knows
	}
	return in, ctx.Err()
}

// datastores asks the agents that answered whether an etcd could start on their hosts.
func (f *fleet) datastores(ctx context.Context, hosts []membership.Host) {
	ctx, cancel := context.WithTimeout(ctx, f.Settings.Controller.HostTimeout.Std())
	defer cancel()
	var asked sync.WaitGroup
	for i := range hosts {
		if h := &hosts[i]; h.Reachable {
			asked.Go(func() {
				if s, err := f.agents.Standing(ctx, h.Name); err == nil {
					there := s.Datastore && s.Fence == ""
					h.Datastore = &there
				}
			})
		}
	}
	asked.Wait()
}

// lookBy looks with a gatherer that may have looked before.
func (f *fleet) lookBy(ctx context.Context, g *control.Gatherer) (look, error) {
	in, err := f.gather(ctx, g)
	if err != nil {
		return look{}, err
	}
	if in.View.Error == "" {
		// There is a quorum, and yet the member that the client picks may be one that
		// gives up after its own timeout: time enough to try the next.
		reads, cancel := context.WithTimeout(ctx, 2*f.callTimeout())
		defer cancel()
		open, record, err := f.lease.Open(reads)
		if err != nil {
			return look{}, f.unreachable(err)
		}
		in.Open, in.Term = open, uint64(record.Term)
	}
	l := look{in: in, d: membership.Decide(in)}
	if in.View.Error == "" {
		reads, cancel := context.WithTimeout(ctx, f.callTimeout())
		defer cancel()
		l.rollout, _ = etcd.LoadRollout(reads, f.client)
	}
	patience := f.callTimeout()
	if in.View.Error != "" {
		// Where it is only the API server that is away, etcd answers at once.
		l.leaderNote, patience = "not known without etcd", f.Settings.Etcd.Timeout.Std()
		if len(in.View.Clusters) > 1 {
			l.leaderNote = "not known, because each cluster has its own"
		}
		if s := membership.ServiceOf(in).State; s == membership.ServiceLost || s == membership.ServiceUnknown {
			return l, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	switch leader, err := etcd.Leader(ctx, f.client); {
	case err == nil:
		l.leader, l.leaderNote = &leader, ""
	case errors.Is(err, etcd.ErrNoLeader):
		l.leaderNote = "none leads"
	case l.leaderNote == "":
		l.leaderNote = err.Error()
	}
	return l, nil
}

// sharedAddress is who has the fleet's address. The first time it takes up to a second, and three if its host
// is silent. It is nil if the settings have none, or etcd does not tell.
func (f *fleet) sharedAddress(ctx context.Context) *address.Shown {
	if len(f.Settings.Address.IP) == 0 {
		return nil
	}
	for end := time.Now().Add(3 * time.Second); ctx.Err() == nil; {
		reads, cancel := context.WithTimeout(ctx, f.Settings.Etcd.Timeout.Std())
		seen, _, err := etcd.Address{KV: f.client}.Read(reads)
		cancel()
		if err != nil {
			return nil
		}
		if seen.Revision == 0 { // no host has begun yet
			for _, p := range f.Settings.Address.Addresses() {
				seen.Record.Addresses = append(seen.Record.Addresses, p.Addr())
			}
		}
		f.looks.Lock()
		shown, known := f.holder.Look(seen, time.Now())
		f.looks.Unlock()
		if shown.Silent = !known; known || time.Now().After(end) {
			return &shown
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
	return nil
}

// looking opens the fleet, looks once and hands both on.
func looking(c *cobra.Command, use func(*fleet, look) error) error {
	f, err := openFleet(c)
	if err != nil {
		return err
	}
	defer f.close()
	l, err := f.looked(c)
	if err != nil {
		return err
	}
	return use(f, l)
}

// saying opens the fleet for a command by which a person says something of hosts.
func saying(c *cobra.Command, hosts []string, use func(*fleet, said) error) error {
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	f, err := openFleet(c)
	if err != nil {
		return err
	}
	defer f.close()
	if err := f.known(hosts); err != nil {
		return err
	}
	return use(f, s)
}

// looked is one look for a command; where it takes long it says so.
func (f *fleet) looked(c *cobra.Command) (look, error) {
	stop := noteSlow(c, f.askedOf())
	l, err := f.look(c.Context())
	stop()
	f.splitCheck.Do(func() {
		if len(l.in.View.Clusters) > 1 && c.Name() != "status" { // status begins with it anyway
			warnSplit(c, l.in.View.Error)
		}
	})
	return l, err
}
