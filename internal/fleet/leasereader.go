package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/lease/kubernetes"
	"suffrage/membership/etcd"
)

const (
	// leaseReadTimeout is for one read on a LAN.
	leaseReadTimeout = 10 * time.Second
	// leaseIdleTime keeps the connections from one order of an operation to the next.
	leaseIdleTime = 5 * time.Minute
)

// LeaseReader is the host.Fleet of an agent: it reads what the agent checks its orders against. It connects when it
// is first used, and only needs permission to read.
//
// A Lease in Kubernetes is read from etcd and from the API servers at once, and the first answer counts. A K3s
// standby has no certificate for etcd, and a server that steps down may have no API server that answers.
type LeaseReader struct {
	Settings settings.Settings

	mu   sync.Mutex
	open *leaseSources
	idle *time.Timer
}

// leaseSources are the connections of a LeaseReader.
type leaseSources struct {
	kv         *clientv3.Client // nil if this host cannot use etcd
	apiServers []*kubernetes.Store
	unusable   error // why a source is missing
}

// Lease returns the Lease's record as it is now.
func (r *LeaseReader) Lease(ctx context.Context) (record lease.Record, err error) {
	err = r.read(ctx, func(ctx context.Context, s *leaseSources) error {
		var reads []leaseRead
		if s.kv != nil {
			reads = append(reads, r.fromEtcd(s.kv))
		}
		for _, store := range s.apiServers {
			reads = append(reads, fromStore(store))
		}
		if len(reads) == 0 {
			return s.unusable
		}
		if record, err = firstAnswer(ctx, reads); err != nil {
			return errors.Join(err, s.unusable)
		}
		return nil
	})
	return record, err
}

// Members returns the peer URL of each member that a quorum of etcd lists, by its ID.
func (r *LeaseReader) Members(ctx context.Context) (peers map[string]string, err error) {
	err = r.read(ctx, func(ctx context.Context, s *leaseSources) error {
		if s.kv == nil {
			return errors.Join(errors.New("this host cannot connect to etcd"), s.unusable)
		}
		list, err := s.kv.MemberList(ctx)
		if err != nil {
			return fmt.Errorf("list etcd's members: %w", err)
		}
		peers = map[string]string{}
		for _, m := range list.Members {
			peers[etcd.ID(m.ID)] = cmp.Or(m.PeerURLs...)
		}
		return nil
	})
	return peers, err
}

// Addresses returns the address of each host on the host list.
func (r *LeaseReader) Addresses() (all []netip.Addr, err error) {
	roster, err := r.Settings.HostList().Load()
	if err != nil {
		return nil, err
	}
	for _, h := range roster.Hosts() {
		all = append(all, h.Address)
	}
	return all, nil
}

// Close closes the connections. The next read opens them again.
func (r *LeaseReader) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		return
	}
	r.idle.Stop()
	if r.open.kv != nil {
		_ = r.open.kv.Close() // it only read
	}
	for _, store := range r.open.apiServers {
		store.Close()
	}
	r.open = nil
}

// read tries once more with new connections. The old ones may lead to a host that sleeps, or have a
// certificate or token that was replaced.
func (r *LeaseReader) read(ctx context.Context, do func(context.Context, *leaseSources) error) error {
	for {
		sources, reused := r.connect()
		attempt, cancel := rtt.WithTimeout(ctx, leaseReadTimeout, rtt.Connect+rtt.Quorum)
		err := do(attempt, sources)
		cancel()
		if err == nil {
			return nil
		}
		r.Close()
		if !reused || ctx.Err() != nil {
			return err
		}
	}
}

func (r *LeaseReader) connect() (s *leaseSources, reused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open != nil {
		r.idle.Reset(leaseIdleTime)
		return r.open, true
	}
	s = &leaseSources{}
	if current := r.Settings.Refreshed(); !current.LacksEtcdCertificates() {
		if s.unusable = config.Under("etcd", current.Etcd.Validate()); s.unusable == nil {
			s.kv, s.unusable = current.Etcd.Client()
		}
	}
	for _, api := range r.apiServers() {
		store, err := openLeaseStore(api)
		if s.unusable = errors.Join(s.unusable, err); err != nil {
			break // they all have the same kubeconfig
		}
		s.apiServers = append(s.apiServers, store)
	}
	r.open, r.idle = s, time.AfterFunc(leaseIdleTime, r.Close)
	return s, false
}

// apiServers returns the ways to reach an API server that has the Lease. An owner's own kubeconfig often names
// 127.0.0.1, where a K3s standby has no API server. So the other hosts are asked too.
func (r *LeaseReader) apiServers() []apiserver.Config {
	named := r.Settings.Kubernetes
	switch {
	case r.Settings.Controller.LeaseStore == settings.LeaseInEtcd:
		return nil
	case named.Servers != nil || !r.Settings.LacksEtcdCertificates():
		return []apiserver.Config{named}
	}
	listed := named
	listed.Servers = func() (out []string) {
		all, _ := r.Addresses() // without them the named server remains
		for _, a := range all {
			out = append(out, a.String())
		}
		return out
	}
	return []apiserver.Config{named, listed}
}

func openLeaseStore(api apiserver.Config) (*kubernetes.Store, error) {
	server, err := api.Server()
	if err != nil {
		return nil, err
	}
	return kubernetes.New(server, api.Namespace)
}

// leaseRead is one way to read the Lease's record. Each reads through a quorum.
type leaseRead func(context.Context) (lease.Record, error)

func fromStore(store lease.Store) leaseRead {
	return func(ctx context.Context) (lease.Record, error) {
		seen, err := store.Get(ctx)
		return seen.Current(), err
	}
}

func (r *LeaseReader) fromEtcd(kv clientv3.KV) leaseRead {
	if r.Settings.Controller.LeaseStore == settings.LeaseInEtcd {
		return fromStore(etcd.OwnLease(kv))
	}
	key := kubernetes.StoredKey(r.Settings.Kubernetes.Namespace)
	return func(ctx context.Context) (lease.Record, error) {
		got, err := kv.Get(ctx, key)
		switch {
		case err != nil:
			return lease.Record{}, fmt.Errorf("read %s from etcd: %w", key, err)
		case len(got.Kvs) == 0: // nobody has held the Lease yet, or it was deleted
			return lease.Record{}, nil
		}
		return kubernetes.DecodeStored(got.Kvs[0].Value)
	}
}

// firstAnswer runs the reads side by side, and returns the first record. It fails if all of them do.
func firstAnswer(ctx context.Context, reads []leaseRead) (lease.Record, error) {
	type answer struct {
		record lease.Record
		err    error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(reads))
	for _, read := range reads {
		go func() {
			record, err := read(ctx)
			answers <- answer{record, err}
		}()
	}
	var errs []error
	for range reads {
		a := <-answers
		if a.err == nil {
			return a.record, nil
		}
		errs = append(errs, a.err)
	}
	return lease.Record{}, errors.Join(errs...)
}
