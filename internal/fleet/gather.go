package fleet

import (
	"context"
	"log/slog"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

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
	limits := f.Limits
	if limits == nil {
		limits = sync.OnceValue(func() control.LimitHistory { return f.Settings.LimitHistory(time.Now()) })
	}
	return &control.Gatherer{
		Agents:      agents,
		Cluster:     look,
		Book:        f.newStore(l),
		Hosts:       f.hosts,
		Policy:      f.Settings.Policy(),
		Limits:      limits,
		AddHostList: f.addHostList,
		HostTimeout: f.Settings.Controller.HostTimeout.Std(),
	}
}

// NewWatchingGatherer is NewGatherer(nil) for a caller that looks again and again, and changes nothing. It takes the Nodes
// from a watch, which stop ends.
func (f *Client) NewWatchingGatherer() (g *control.Gatherer, stop func()) {
	book := watchedStore{store: f.newStore(nil)}
	book.readWatched, book.reset = book.WatchNodes(slog.New(slog.DiscardHandler)) // the controller reports a missing permission

	g = f.NewGatherer(nil)
	g.Book = book
	return g, book.reset
}

// watchedStore is a store whose Nodes may be out of date.
type watchedStore struct {
	store
	readWatched func(context.Context) (control.Entries, error)
	reset       func()
}

func (b watchedStore) Read(ctx context.Context) (control.Entries, error) {
	e, err := b.readWatched(ctx)
	if err != nil { // a restore may follow
		b.reset()
	}
	return e, err
}

// Gather collects inputs for display. Without a quorum it finds out which hosts have a datastore, and
// since when voters are silent.
func (f *Client) Gather(ctx context.Context, g *control.Gatherer) (membership.Inputs, error) {
	if f.Model != nil {
		return *f.Model, nil
	}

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

// findDatastores asks the agents that answered whether an etcd could start on their hosts, whether one runs, and who voted
// beside it.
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
					if there {
						h.OtherVoters = namesOf(f.Roster(), s.OtherVoters)
					}
					if f.Settings.Distro().MovesVotes { // otherwise the agent may not know where etcd keeps its data
						h.EtcdRuns = &s.Running
					}
				}
			})
		}
	}
	asked.Wait()
}

// namesOf returns the listed hosts that have these addresses.
func namesOf(roster *identity.Roster, addresses []string) (names []string) {
	for _, address := range addresses {
		if name := HostOf(roster)(address); name != "" {
			names = append(names, name)
		}
	}
	return names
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
