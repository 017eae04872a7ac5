package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/internal/service/symptoms"
	"suffrage/probes"
)

// MaxPeers is how many other hosts an agent pings: the first ones by name.
const MaxPeers = reportcheck.MaxPeers

// peer is another host that is pinged.
type peer struct {
	host    identity.RosterHost
	store   *store
	period  time.Duration
	overdue func() time.Duration
	log     *slog.Logger
	pinger  *probes.Pinger
	watcher *symptoms.Watcher
	link    *symptoms.Link
	rtt     *ring
	clock   *ring
	away    atomic.Bool
	stop    context.CancelFunc
	ended   chan struct{}
}

// awayAfter is how many pings must be lost in a row for a log line.
const awayAfter = 3

// startPinging starts to ping a host.
func (a *Agent) startPinging(ctx context.Context, h identity.RosterHost) *peer {
	p := &peer{
		host: h, store: a.store, period: a.recordPeriod(), overdue: a.schedule.overdue, log: a.log.With("peer", h.Name),
		rtt: a.store.addRing(fitness.RTT, h.Name), clock: a.store.addRing(fitness.Clock, h.Name),
		watcher: a.symptoms, link: a.symptoms.AddLink(h.Name), ended: make(chan struct{}),
	}
	ctx, p.stop = context.WithCancel(ctx)
	dialer := pingDialer{key: a.o.Key, self: a.self(), host: h, link: p.link}
	p.pinger = probes.NewPinger(a.askOnWrongKey(ctx, h, dialer.dial), a.pace.PingTimeout, p.recordPing)
	go func() {
		defer close(p.ended)
		defer a.symptoms.DropLink(h.Name)
		_ = p.pinger.Run(ctx) // always nil
	}()
	return p
}

// stopPinging ends the pings and forgets what they measured.
func (p *peer) stopPinging() {
	p.stop()
	<-p.ended
	p.store.dropPeer(p.host.Name)
}

// recordPing records the outcome of one ping. A lost ping has no clock offset, so it counts only as a
// round trip.
func (p *peer) recordPing(o probes.Outcome) {
	late := max(o.Late, p.overdue())
	if !o.Lost() {
		p.link.RecordAnswer()
		p.watcher.AddLostTime(p.host.Name, o.Paused)
		rtt.Record(p.host.Address, o.RTT) // for the timeouts of this agent's own calls
		p.store.addSample(p.rtt, o.RTT.Seconds(), late, fitness.Measured, "")
		p.store.addSample(p.clock, o.Offset.Seconds(), late, fitness.Measured, "")
		p.store.recordAnswer(p.host.Name, o.Paused, p.period)
		if p.away.CompareAndSwap(true, false) {
			p.log.Info("peer answers again")
		}
		return
	}
	lost := p.store.addSample(p.rtt, o.RTT.Seconds(), late, fitness.Lost, o.Err.Error())
	if lost >= awayAfter && p.away.CompareAndSwap(false, true) {
		p.log.Warn("peer does not answer pings", "err", o.Err)
	}
}

// pingDialer makes the connection that pings go over.
type pingDialer struct {
	key        *identity.Key
	self, host identity.RosterHost
	link       *symptoms.Link // may be nil
}

// dial opens the TLS connection for pings, from this host's own mesh address. So the pings take the path of
// the mesh, as etcd's connections do, and not a shorter one.
func (d pingDialer) dial(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(d.self.Address, 0))}
	raw, err := dialer.DialContext(ctx, "tcp", d.host.AddrPort().String())
	if d.link != nil {
		raw = d.link.Follow(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("agent: ping host %s: %w", d.host.Name, err)
	}
	conn := tls.Client(raw, identity.ClientTLS(d.key, d.host, probes.PingProtocol))
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		if errors.Is(err, context.DeadlineExceeded) { // small packets get through, but its larger hello does not
			return nil, fmt.Errorf("agent: ping host %s at %s: it takes the connection and says nothing: is its agent frozen, or %s %s", d.host.Name, d.host.AddrPort(), probes.AskMTU, d.host.Address)
		}
		return nil, fmt.Errorf("agent: ping host %s at %s: %w", d.host.Name, d.host.AddrPort(), identity.Explain(err, d.key, d.host))
	}
	if got := conn.ConnectionState().NegotiatedProtocol; got != probes.PingProtocol {
		raw.Close()
		return nil, fmt.Errorf("agent: ping host %s at %s: it speaks %q, not %s: is the port an agent's?", d.host.Name, d.host.AddrPort(), got, probes.PingProtocol)
	}
	return explainingConn{conn, d}, nil
}

// explainingConn adds the next step to the error with which a peer refuses this host's key.
// That error comes only with the first read.
type explainingConn struct {
	net.Conn
	d pingDialer
}

// NetConn is the connection itself, as that of *tls.Conn is.
func (c explainingConn) NetConn() net.Conn { return c.Conn }

func (c explainingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		err = identity.Explain(err, c.d.key, c.d.host)
	}
	return n, err
}

// watchRoster reads a changed roster. It runs as a probe, because reading a file can hang, and
// because the report has to show a roster that cannot be read.
func (a *Agent) watchRoster(context.Context, time.Duration) error {
	taken, err := a.roster.Look()
	if taken {
		a.log.Info("using the changed host list", "hosts", a.roster.Load().Len())
	}
	if errors.Is(err, identity.ErrRemoved) {
		a.stop(err)
	}
	return err
}

// syncPeers starts and stops pings after a change of the roster, or of the controller's choice. A host with a new address or key
// counts as another host, so its old samples are dropped.
func (a *Agent) syncPeers(ctx context.Context) {
	hosts := a.pingedHosts()
	if a.pinged != nil && slices.Equal(hosts, a.pinged) {
		return
	}
	a.pinged = hosts
	wanted := map[string]identity.RosterHost{}
	for _, h := range hosts {
		wanted[h.Name] = h
	}
	for name, p := range a.peers {
		if wanted[name] != p.host {
			p.stopPinging()
			delete(a.peers, name)
		}
	}
	for name, h := range wanted {
		if a.peers[name] == nil {
			a.peers[name] = a.startPinging(ctx, h)
		}
	}
	a.store.keepPeers(a.peers)
}
