package stop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

const (
	// virtualIPTime is how long a stop waits for the virtual IP to leave. The address service looks
	// every second, and gives requests two seconds to finish.
	virtualIPTime = 5 * time.Second
	// clientsTime limits the first look at the Lease and all waiting for clients. Leaving the Service takes up to 18.5 s.
	clientsTime = 19 * time.Second
	// plannedTime limits that and the last check together. A controller, also the next holder of the Lease, expects
	// an order to take effect within 30 s or never.
	plannedTime = 27 * time.Second
	// leaseTime limits each look at the Lease on a LAN.
	leaseTime = 2 * time.Second
	// checksTime is what the waiting leaves of the order's time for the last checks, on a LAN.
	checksTime = leaseTime + time.Second
)

// Plan describes a planned stop, which the guards have allowed a moment ago.
type Plan struct {
	// Host is this host. Member is the ID of its member, or empty if the caller does not know it.
	Host, Member string
	Etcd         etcd.Config
	// HostOf names the host at an address.
	HostOf func(address string) string
	// Lease fails once the Lease is lost under which the guards were checked. It is nil if the caller has released the
	// Lease, and relies on the maintenance lock.
	Lease etcd.Right
	// HandOverLeader moves etcd's leader away, if this host leads.
	HandOverLeader func(context.Context) error
	// VirtualIPs are those that the address service gives away for this stop.
	VirtualIPs []netip.Prefix
	// K3s has the settings of K3s's server. It is nil if no API server stops.
	K3s k3sconfig.Settings
	// IsPending is set if the server stops some time after the call, as in a reboot. It reports whether that may
	// still happen.
	IsPending func(context.Context) bool
	Log       *slog.Logger
}

// run moves the clients away, as far as that works in clientsTime. Then it checks that etcd can still spare the voter,
// and stops the server. If a first look finds the Lease lost, it moves nothing: the next holder may be stopping another
// server. If that look is slow, the clients move anyway, and only the last look protects the stop.
func (p Plan) run(ctx context.Context, stop func(context.Context) error) error {
	// K3s should stop before its API server puts itself back into the Service, so the check has to be quick.
	var recheck *etcd.Recheck
	defer func() { recheck.Close() }()
	staysOut, letReturn := context.WithTimeout(context.WithoutCancel(ctx), pendingTime)
	var lost error
	moveClients := func(moving context.Context) {
		var beside sync.WaitGroup
		defer beside.Wait()
		beside.Go(func() { // the check needs it, so it goes on when the clients' time is over
			recheck = etcd.NewObserver(p.Etcd, etcd.Options{HostOf: p.HostOf, ReadOnly: true}).PrepareRecheck(ctx)
		})
		awaitLease := sync.OnceValue(func() error { return peekAtLease(moving, p.Lease, &beside) })
		beside.Go(func() {
			if err := p.leaveService(moving, staysOut, awaitLease); err != nil {
				p.Log.Warn("pods may still be sent to this API server after it stops", "err", err)
			}
		})
		if lost = awaitLease(); lost != nil {
			return
		}
		beside.Go(func() { awaitVirtualIP(moving, p.VirtualIPs) })
		beside.Go(func() {
			if err := p.HandOverLeader(moving); err != nil {
				p.Log.Warn("etcd's leader may still be on this host", "err", err)
			}
		})
	}
	err := moveThenCheck(ctx, moveClients, func(ctx context.Context) error {
		if lost != nil {
			return lost
		}
		held := make(chan error, 1)
		go func() { held <- checkLease(ctx, p.Lease, p.Log) }()
		return cmp.Or(checkSpare(recheck.Members(ctx), p.Host, p.Member), <-held)
	})
	if err == nil {
		err = stop(ctx)
	} else {
		err = notStopped(err)
	}
	if err != nil || p.K3s == nil || p.IsPending == nil {
		letReturn()
		return err
	}
	go func() {
		defer letReturn()
		for poll.Sleep(staysOut, time.Second) && p.IsPending(staysOut) {
		}
	}()
	return nil
}

// moveThenCheck returns the result of the check. It fails if the stop would come too late.
func moveThenCheck(ctx context.Context, move func(context.Context), check func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, plannedTime, fmt.Errorf("its clients and etcd took more than %s", plannedTime))
	defer cancel()
	limit := clientsTime
	left, isOrder := host.TimeLeft(ctx)
	if isOrder {
		limit = min(limit, left-checksTime-rtt.Quorum.Duration())
	}
	moving, stop := context.WithTimeout(ctx, limit)
	defer stop()
	move(moving)
	err := check(ctx)
	if err == nil && isOrder {
		err = checkOrder(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// peekAtLease fails if the Lease is soon found to be lost. A slow read goes on in reads, because it opens the
// connection that checkLease needs.
func peekAtLease(ctx context.Context, right etcd.Right, reads *sync.WaitGroup) error {
	if right == nil {
		return nil
	}
	answer := make(chan error, 1)
	reads.Go(func() {
		_, err := right(ctx)
		answer <- err
	})
	soon, cancel := rtt.WithTimeout(ctx, leaseTime, rtt.Quorum)
	defer cancel()
	select {
	case err := <-answer:
		if errors.Is(err, lease.ErrLost) {
			return err
		}
	case <-soon.Done():
	}
	return nil
}

// checkLease fails if the Lease is lost: the next holder may be stopping another voter. A Lease that cannot be read
// refuses nothing, because a starved API server is a reason to step down.
func checkLease(ctx context.Context, right etcd.Right, log *slog.Logger) error {
	if right == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, leaseTime, rtt.Quorum)
	defer cancel()
	_, err := right(ctx)
	if err != nil && !errors.Is(err, lease.ErrLost) {
		log.Warn("stopping the server without a last look at the Lease", "err", err)
		return nil
	}
	return err
}

// checkSpare says why the other voters need a host's member now. It returns nil for a host without a member.
func checkSpare(members []membership.Member, name, id string) error {
	if len(members) == 0 {
		return errors.New("etcd's members cannot be listed")
	}
	i := slices.IndexFunc(members, func(m membership.Member) bool { return m.Host == name || m.ID == id })
	if i < 0 {
		return nil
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

// awaitVirtualIP waits until this host has none of the addresses.
func awaitVirtualIP(ctx context.Context, addresses []netip.Prefix) {
	ctx, cancel := context.WithTimeout(ctx, virtualIPTime)
	defer cancel()
	isHere := func(p netip.Prefix) bool { return hasAddress(p.Addr()) }
	for slices.ContainsFunc(addresses, isHere) && poll.Sleep(ctx, 100*time.Millisecond) {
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
