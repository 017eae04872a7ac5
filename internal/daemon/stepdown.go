package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

const (
	// virtualIPTime is how long the agent waits for the virtual IP to leave. The address service looks
	// every second. Once the settings say etcd-only, it gives requests two seconds to finish.
	virtualIPTime = 5 * time.Second
	// kubeProxyTime is how long the nodes get to apply a change of a Service. kube-proxy writes its rules
	// at most once a second.
	kubeProxyTime = 1500 * time.Millisecond
	// clientsTime limits all waiting for clients, and stepDownTime that and the last check together. A
	// controller, also the next holder of the Lease, expects an order to take effect within 30 s or never.
	clientsTime, stepDownTime = 15 * time.Second, 27 * time.Second
	// k3sUnitTimeout limits the address service's look at K3s's unit.
	k3sUnitTimeout = 5 * time.Second
	// leaseTime limits the last look at the Lease on a LAN.
	leaseTime = 2 * time.Second
	// checksTime is what the waiting leaves of the order's time for the last checks, on a LAN.
	checksTime = leaseTime + time.Second
)

// prepareStepDown takes the virtual IP and the Service kubernetes away from this host's API server, as
// far as that works. It takes seconds, so it ends with a new check that etcd can spare the voter, and that
// the order's sender still holds the Lease.
func prepareStepDown(ctx context.Context, s settings.Settings, k3s host.Settings, term lease.Term, log *slog.Logger) error {
	s = s.Refreshed()
	roster, err := s.HostList().Load()
	if err != nil {
		return err
	}
	f, unopened := fleet.New(s, nil, roster, nil)
	right := etcd.Right(func(context.Context) (clientv3.Cmp, error) { return clientv3.Cmp{}, unopened })
	if unopened == nil {
		defer f.Close()
		right = f.Lease.Right(term)
	}
	// K3s must stop before its API server puts itself back into the Service, so the check has to be quick.
	var recheck *etcd.Recheck
	defer func() { recheck.Close() }()
	moveClients := func(moving context.Context) {
		var beside sync.WaitGroup
		defer beside.Wait()
		beside.Go(func() { // the check needs it, so it goes on when the clients' time is over
			recheck = etcd.NewObserver(s.Etcd, etcd.Options{HostOf: fleet.HostOf(roster), ReadOnly: true}).PrepareRecheck(ctx)
		})
		beside.Go(func() { _, _ = right(moving) }) // opens the connection
		beside.Go(func() { awaitVirtualIP(moving, s, k3s) })
		if err := leaveService(moving, s, k3s); err != nil {
			log.Warn("pods may still be sent to this API server after it stops", "err", err)
		}
	}
	return moveThenCheck(ctx, moveClients, func(ctx context.Context) error {
		held := make(chan error, 1)
		go func() { held <- checkLease(ctx, right, log) }()
		return cmp.Or(checkSpare(recheck.Members(ctx), s.Host), <-held)
	})
}

// checkLease fails if the sender of an order has lost the Lease: the next holder may be stopping another
// voter. A Lease that cannot be read stops nothing, because a starved API server is a reason to step down.
func checkLease(ctx context.Context, right etcd.Right, log *slog.Logger) error {
	ctx, cancel := rtt.WithTimeout(ctx, leaseTime, rtt.Quorum)
	defer cancel()
	_, err := right(ctx)
	if err != nil && !errors.Is(err, lease.ErrLost) {
		log.Warn("stepping down without a last look at the Lease", "err", err)
		return nil
	}
	return err
}

// moveThenCheck returns the result of the check. It fails if the restart would come too late.
func moveThenCheck(ctx context.Context, move func(context.Context), check func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepDownTime, fmt.Errorf("its clients and etcd took more than %s", stepDownTime))
	defer cancel()
	limit := clientsTime
	if left, known := host.TimeLeft(ctx); known {
		limit = min(limit, left-checksTime-rtt.Quorum.Duration())
	}
	moving, stop := context.WithTimeout(ctx, limit)
	defer stop()
	move(moving)
	err := check(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// leaveService takes this host's API server out of the Service kubernetes.
func leaveService(ctx context.Context, s settings.Settings, k3s host.Settings) error {
	client, err := s.Etcd.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	err = etcd.WithdrawAPIServer(ctx, client, func(a netip.Addr) bool { return hasAddress(a) || k3s.Advertises(a) })
	poll.Sleep(ctx, kubeProxyTime)
	return err
}

// checkSpare says why the other voters need the member of a host now, or returns nil.
func checkSpare(members []membership.Member, name string) error {
	i := slices.IndexFunc(members, func(m membership.Member) bool { return m.Host == name })
	if i < 0 {
		return errors.New("etcd's members cannot be listed")
	}
	// A missing answer does not prove that this member is down: only the connection may have failed.
	members = slices.Clone(members)
	members[i].Responding = true
	switch leads, silent := membership.Spare(members, members[i].ID); {
	case leads:
		return errors.New("it leads etcd")
	case len(silent) > 0:
		return fmt.Errorf("the voter %s does not answer", silent[0].Label())
	}
	return nil
}

// losesAPIServer reports whether this host must give the virtual IP away, because that serves K3s's API and the host
// steps down.
func losesAPIServer(s settings.Settings, k3s host.Settings) bool {
	apiPort := cmp.Or(k3s.Last("https-listen-port").Value, host.K3sPort)
	servesAPI := slices.ContainsFunc(s.Address.Serves, func(port int) bool {
		return strconv.Itoa(port) == apiPort || strconv.Itoa(port) == k3s.Port()
	})
	return s.Distro().Regrades && servesAPI && host.SteppedDown(s.K3s.ConfigDir)
}

// followK3sSettings returns a function that gives the settings of K3s's server as they were last read. It reads them
// again in the background, because the holder of the virtual IP must not wait for systemd.
func followK3sSettings(ctx context.Context, s settings.Settings) (last func() host.Settings) {
	var newest atomic.Pointer[host.Settings]
	newest.Store(&host.Settings{})
	read := func() {
		ctx, cancel := context.WithTimeout(ctx, k3sUnitTimeout)
		defer cancel()
		unit, err := services.ReadK3sUnit(ctx, services.LocalManager(), s.Agent.Unit)
		if err != nil && len(*newest.Load()) > 0 {
			return // the earlier settings are better than the files alone
		}
		if k3s, err := unit.Settings(s.K3s.ConfigDir); err == nil { // if they cannot be read, nobody steps down
			newest.Store(&k3s)
		}
	}
	if s.Distro().Regrades {
		read()
		go func() {
			for poll.Sleep(ctx, time.Minute) {
				read()
			}
		}()
	}
	return func() host.Settings { return *newest.Load() }
}

// awaitVirtualIP waits until this host has given the virtual IP away, if it has to.
func awaitVirtualIP(ctx context.Context, s settings.Settings, k3s host.Settings) {
	ctx, cancel := context.WithTimeout(ctx, virtualIPTime)
	defer cancel()
	for losesAPIServer(s, k3s) && slices.ContainsFunc(s.Address.Addresses(), func(p netip.Prefix) bool { return hasAddress(p.Addr()) }) {
		if !poll.Sleep(ctx, 100*time.Millisecond) {
			return
		}
	}
}

// hasAddress reports whether an interface of this host has the address.
func hasAddress(addr netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // without them there is nothing to wait for
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		p, err := netip.ParsePrefix(a.String())
		return err == nil && p.Addr() == addr
	})
}
