package observe

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/host/pressure"
	"suffrage/internal/host/sockets"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// watchLoad returns what this host's kernel counts until ctx ends. It keeps the worst minute, because a long run would average
// the trouble away. The limits are those of the etcd behind the endpoint.
func (o Options) watchLoad(ctx context.Context, endpoint string) cause.Load {
	etcd := o.findEtcd(ctx, endpoint)
	var worst cause.Load
	var kills, limitKills int

	older := pressure.Read("/", etcd, time.Now())
	for last, running := older, true; running; { // the windows overlap, so that the last one is not just a moment
		running = poll.Sleep(ctx, time.Minute/2)
		now := pressure.Read("/", etcd, time.Now())
		worst = worseLoad(worst, now.Since(older))

		lately := now.Since(last)
		kills, limitKills = kills+lately.OOMKills, limitKills+lately.LimitKills
		older, last = last, now
	}

	worst.OOMKills, worst.LimitKills = kills, limitKills
	return worst
}

// findEtcd looks for etcd's process. If that has ended, or belongs to another user, its unit has the limits.
func (o Options) findEtcd(ctx context.Context, endpoint string) pressure.Scope {
	u, err := url.Parse(endpoint)
	if err != nil || !isOwnAddress(u.Hostname()) {
		return pressure.Scope{}
	}

	if at, err := netip.ParseAddrPort(u.Host); err == nil {
		if pid := sockets.Root("").FindProcess(at); pid != 0 {
			return pressure.ScopeOfProcess("/", pid)
		}
	}

	if o.K3s {
		return pressure.ScopeOfUnit(ctx, distro.K3s.ServerUnit)
	}
	return pressure.ScopeOfUnit(ctx, distro.Etcd.ServerUnit)
}

func worseLoad(a, b cause.Load) cause.Load {
	return cause.Load{
		CPU: max(a.CPU, b.CPU), Busy: max(a.Busy, b.Busy), Queued: max(a.Queued, b.Queued), Steal: max(a.Steal, b.Steal),
		Throttled: max(a.Throttled, b.Throttled), IO: max(a.IO, b.IO),
		Memory: max(a.Memory, b.Memory), MemoryUsed: max(a.MemoryUsed, b.MemoryUsed), SwapIns: max(a.SwapIns, b.SwapIns),
		MajorFaults: max(a.MajorFaults, b.MajorFaults), MemoryLimit: max(a.MemoryLimit, b.MemoryLimit),
	}
}

// watchOwnPauses measures how late this process wakes up. Its requests take that much longer, even with fast voters.
func (o Options) watchOwnPauses(ctx context.Context) (pauses cause.Times) {
	for begun := time.Now(); ctx.Err() == nil; begun = time.Now() {
		poll.Sleep(ctx, o.pingInterval())
		pauses.Add(time.Since(begun)-o.pingInterval(), 1)
	}
	return pauses
}

// runsHere reports whether a member that answered at url runs on this host.
// The URL alone does not tell, because it may be the near end of a tunnel.
func runsHere(m membership.Member, url, metrics string) bool {
	if metrics == loopbackPage(url) {
		return true
	}
	return isOwnAddress(hostOf(url)) && isOwnAddress(peerHost(m))
}

func isOwnAddress(host string) bool {
	address, err := netip.ParseAddr(host)
	if err != nil || address.IsLoopback() {
		return err == nil || host == "localhost"
	}
	own, _ := net.InterfaceAddrs() // without them the member counts as a remote one
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == address
	})
}
