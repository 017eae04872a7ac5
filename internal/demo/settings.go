package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	leaseetcd "suffrage/lease/etcd"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// The demo's limits. Five hosts share one disk and a few cores with whatever
// else runs there, so the limits of etcd's guidance would judge the machine and
// not the demo. Measured on two cores with a Go build beside the demo: p99 of
// wal_fsync up to 50 ms, of backend_commit up to 59 ms; the rest is for disks
// that are slower than that one. Round trips keep etcd's limits.
const (
	walFsyncLimit      = 200 * time.Millisecond
	backendCommitLimit = 500 * time.Millisecond
	// A learner is given up, and nothing new is started, for this long: five
	// minutes on real hosts, of which nobody would wait for the second swap here.
	DefaultStallTime = 30 * time.Second
	leaseDuration    = 15 * time.Second
	quota            = 256 << 20 // bytes, of each member's database and of memory to be left
	minHeartbeats    = 5         // that etcd wants in an election timeout
)

// UseRealFleet sets the hooks for hosts that run the real program.
func UseRealFleet(o *Options) {
	o.Configure = func(f *Fleet, h Host) (any, error) { return HostSettings(f, h, *o) }
	o.Mark, o.Ended = markAllEligible, lastOperation
	o.measure = measureCore
}

// HostSettings is the settings file of one host, the same as on a real one but
// for addresses, limits and speed.
func HostSettings(f *Fleet, h Host, o Options) (settings.Settings, error) {
	s, period := settings.Default(), o.Period
	if o.Active {
		s.Controller.Mode = membership.Active
	}
	s.Controller.Soak = fitness.Duration(3 * time.Second)
	if o.StallTime > 0 { // a client of the demo's has no need of it
		s.Controller.StallTime = fitness.Duration(o.StallTime)
	}
	s.Controller.Lease = lease.Config{Duration: fitness.Duration(leaseDuration), Renew: fitness.Duration(time.Second)}
	s.Host, s.Dir, s.Data = h.Name, h.Dir, h.Path(DataDir)

	s.Agent.Listen = fmt.Sprintf("%s:%d", h.Real, AgentPort)
	s.Agent.Metrics = fmt.Sprintf("%s:%d", h.Real, AgentMetricsPort)
	s.Agent.MemberMetrics = fmt.Sprintf("http://%s:%d/metrics", h.Real, MemberMetricsPort)
	s.Agent.Zone = h.Zone
	s.Agent.Unit = h.Path(UnitSocket)
	s.Agent.Period = fitness.Duration(period)
	s.Agent.PingTimeout = fitness.Duration(min(20*period, o.Timing(time.Second)))

	s.Etcd.Endpoints = f.ClientURLs()
	s.Etcd.CA, s.Etcd.Cert, s.Etcd.Key = h.Path(CAFile), h.Path(CertFile), h.Path(KeyFile)

	s.Member.Name, s.Member.DataDir = h.Name, h.Path("data/etcd")
	s.Member.CA, s.Member.Cert, s.Member.Key = s.Etcd.CA, s.Etcd.Cert, s.Etcd.Key
	s.Member.ListenPeer = fmt.Sprintf("https://%s:%d", h.Real, PeerPort)
	s.Member.AdvertisePeer = fmt.Sprintf("https://%s:%d", h.Mesh, PeerPort)
	s.Member.ListenClient = fmt.Sprintf("https://%s:%d", h.Mesh, ClientPort)
	s.Member.AdvertiseClient = s.Member.ListenClient
	s.Member.InitialCluster = f.InitialCluster()
	s.Member.Metrics = fmt.Sprintf("http://%s:%d", h.Real, MemberMetricsPort)
	s.Member.Quota = quota
	if o.slowdown > 0 { // the demo sets its own pace, and each heartbeat wakes all members and the relay
		s.Member.Heartbeat = s.Member.ElectionTimeout / minHeartbeats
	}

	// The demo goes the same way at any hour.
	s.Snapshots.At = []string{}

	s.Controller.Metrics = fmt.Sprintf("%s:%d", h.Real, ControllerMetricsPort)
	s.Controller.Page.Listen = fmt.Sprintf("%s:%d", h.Real, PagePort)
	s.Controller.Page.Writes = true // a fleet to try things on
	s.Controller.Round = fitness.Duration(max(period, min(10*period, time.Second)))
	s.Controller.Limits.WALFsync = fitness.Duration(walFsyncLimit)
	s.Controller.Limits.BackendCommit = fitness.Duration(backendCommitLimit)
	s.Controller.Limits.StorageQuota = quota
	s.Controller.Limits.MemoryUsedMax = 1
	for _, d := range []*fitness.Duration{
		&s.Member.ElectionTimeout, &s.Member.Heartbeat, &s.Etcd.Timeout, &s.Controller.Lease.Duration, &s.Controller.StallTime,
		&s.Controller.Limits.ElectionTimeout, &s.Controller.Limits.WALFsync, &s.Controller.Limits.BackendCommit,
	} {
		*d = fitness.Duration(o.Timing(d.Std()))
	}
	return s, s.Validate()
}

// markAllEligible makes every host eligible, as an owner would with
// `suffrage host eligible`.
func markAllEligible(ctx context.Context, f *Fleet) error {
	client, err := newEtcdClient(f)
	if err != nil {
		return err
	}
	defer client.Close()
	const timeout = 5 * time.Second // for each write: on a busy machine all together take longer
	for _, h := range f.Hosts {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		_, err := etcd.UpdateMark(ctx, client, h.Name, func(m membership.Mark) (membership.Mark, error) {
			m.Eligible = &membership.Say{Value: true, By: "demo", At: time.Now().UTC(), Reason: "all hosts of the demo may vote"}
			return m, nil
		})
		cancel()
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// The Lease of a new cluster is free from the start.
	if err := lease.Create(ctx, leaseetcd.New(client), fitness.Duration(leaseDuration)); err != nil && !errors.Is(err, lease.ErrConflict) {
		return err
	}
	return nil
}

// newEtcdClient is a client of the demo's etcd, as any program on h1 would have it.
func newEtcdClient(f *Fleet) (*clientv3.Client, error) {
	s, err := HostSettings(f, f.Hosts[0], Options{Period: 50 * time.Millisecond})
	if err != nil {
		return nil, err
	}
	return s.Etcd.Client()
}

// lastOperation gives the newest operation that ended.
func lastOperation(ctx context.Context, f *Fleet) (*membership.Operation, error) {
	return readFirst(ctx, f, func(ctx context.Context, kv clientv3.KV) ([]membership.Operation, error) {
		return etcd.Operations(ctx, kv, 1)
	})
}

// makeLeader hands leadership to a host's member.
func makeLeader(ctx context.Context, f *Fleet, h Host) error {
	s, err := HostSettings(f, f.Hosts[0], Options{Period: 50 * time.Millisecond})
	if err != nil {
		return err
	}
	return ForceLeader(ctx, s, h.Name)
}

// ForceLeader makes a voter the leader as an election may, without asking any guard.
func ForceLeader(ctx context.Context, s settings.Settings, host string) error {
	ob := etcd.NewObserver(s.Etcd, etcd.Options{}).Observe(ctx)
	for _, m := range ob.Members {
		if m.Name == host {
			_, err := etcd.NewChanger(s.Etcd, s.Member.ElectionTimeout.Std()).MoveLeader(ctx, m.ID)
			return err
		}
	}
	return fmt.Errorf("it has no member: %s", ob.Error)
}

// readFirst reads a list from the demo's etcd. It returns the first entry, or nil.
func readFirst[T any](ctx context.Context, f *Fleet, read func(context.Context, clientv3.KV) ([]T, error)) (*T, error) {
	if f.reader == nil {
		client, err := newEtcdClient(f)
		if err != nil {
			return nil, err
		}
		f.reader = client
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, err := read(ctx, f.reader)
	if err != nil {
		f.closeReader() // the voters may have changed
	}
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return &all[0], nil
}
