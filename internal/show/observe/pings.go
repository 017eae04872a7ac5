package observe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"sync"
	"syscall"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/rules/cause"
)

const (
	// pingsWanted in a run show a loss of one packet in a hundred.
	pingsWanted     = 3000
	minPingInterval = 15 * time.Millisecond
	// connectionsWanted in a run take different ports, and so different queues and paths. Each gives one round trip of the kernel.
	connectionsWanted     = 16
	minPingsPerConnection = 10
	// greetingTrips is how many round trips TLS and HTTP/2 take at most.
	greetingTrips  = 4
	redialInterval = 100 * time.Millisecond
)

// pings is what the pings of one voter have shown.
type pings struct {
	voter cause.Voter
	link  cause.Link
	// answers is true if etcd still answered at the end.
	answers bool
}

// pinger pings one voter.
type pinger struct {
	pings
	endpoint           *url.URL
	tls                *tls.Config
	interval, lifetime time.Duration
	// wasRefused is true from a refused connection to the next answer.
	wasRefused bool
	lastAnswer time.Time
	// fastest is the shortest round trip of all connections. One that opens during a spike takes the spike for normal.
	fastest time.Duration
}

func (o Options) pingInterval() time.Duration {
	return min(max(o.For/pingsWanted, minPingInterval), redialInterval)
}

// newPinger returns false for a wrong URL or certificate. Observe reports these.
func (o Options) newPinger(endpoint string) (*pinger, bool) {
	u, urlErr := url.Parse(endpoint)
	config, tlsErr := o.Etcd.TLS()
	if urlErr != nil || tlsErr != nil || u.Port() == "" {
		return nil, false
	}
	return &pinger{endpoint: u, tls: config, interval: o.pingInterval(), lifetime: o.For / connectionsWanted}, true
}

// watchPings pings an endpoint until ctx ends.
func (o Options) watchPings(ctx context.Context, endpoint string) pings {
	p, ok := o.newPinger(endpoint)
	if !ok {
		return pings{}
	}
	var large sync.WaitGroup
	large.Go(func() { repeat(ctx, max(p.lifetime, time.Second), func() { p.sendLarge(ctx) }) })
	for ctx.Err() == nil {
		p.connectAndPing(ctx)
	}
	p.answers = !p.wasRefused && time.Since(p.lastAnswer) < networkTimeout
	large.Wait()
	return p.pings
}

func (p *pinger) connectAndPing(ctx context.Context) {
	begun := time.Now()
	c, err := dialPing(ctx, p.endpoint.Host, smallSegment)
	if err == nil {
		if err := p.useConnection(ctx, c); err != nil {
			poll.Sleep(ctx, redialInterval)
		}
		return
	}
	poll.Sleep(ctx, redialInterval)
	_, isLookup := errors.AsType[*net.DNSError](err)
	switch took := cause.MillisOf(time.Since(begun)); {
	case errors.Is(err, syscall.ECONNREFUSED):
		p.voter.Refused += took
		p.wasRefused = true
	case !isLookup && (ctx.Err() == nil || !p.link.IsMeasured()):
		p.voter.Unreachable += took
	}
}

// useConnection pings for the lifetime of one connection, and closes it.
func (p *pinger) useConnection(ctx context.Context, c *pingConn) error {
	defer c.close()
	end, last, lost := time.Now().Add(p.lifetime), c.info(), 0
	p.link.RoundTrips.Add(last.RoundTrip, 1) // TCP's handshake is a fair sample. Later the kernel keeps only the best one.
	p.fastest = min(cmp.Or(p.fastest, last.RoundTrip), last.RoundTrip)
	x, err := c.greet(ctx, p.endpoint, p.tls)
	x.inNetwork -= (greetingTrips - 1) * (p.fastest + delayedAck)
	p.record(x, err)
	greeted := c.info() // the greeting's packets can overtake each other, which looks like loss
	for n := 0; err == nil && (n < minPingsPerConnection || time.Now().Before(end)) && poll.Sleep(ctx, p.interval); n++ {
		resent := c.info().Resent - greeted.Resent
		x, err = c.timeRequest(ctx, c.ping)
		p.record(x, err)
		if err == nil {
			p.voter.Pings.Add(x.took, 1)
			last = c.info()
			lost = resent - (last.Needless - greeted.Needless) // only the next answer tells that a retransmission was needless
		}
	}
	p.link.Sent += last.Sent
	p.link.Lost += max(lost, 0)
	return err
}

func (p *pinger) record(x exchange, err error) {
	if x.pause > 0 {
		p.voter.Pauses.Add(x.pause, 1)
	}
	if errors.Is(err, errNotDelivered) {
		p.voter.Unreachable += cause.MillisOf(x.inNetwork)
	}
	if err != nil {
		return
	}
	if delay := x.inNetwork - p.fastest; delay > delayedAck {
		p.link.Delays.Add(delay, 1)
	}
	if p.wasRefused {
		p.voter.Restarts++
	}
	p.wasRefused, p.lastAnswer = false, time.Now()
}

// sendLarge sends one request in packets of the full size.
func (p *pinger) sendLarge(ctx context.Context) {
	c, err := dialPing(ctx, p.endpoint.Host, 0)
	if err != nil {
		return // the small pings tell why
	}
	defer c.close()
	if _, err = c.greet(ctx, p.endpoint, p.tls); err == nil {
		_, err = c.timeRequest(ctx, c.pingLarge)
	}
	switch {
	case err == nil:
		p.link.LargeSent++
		p.link.LargeLost = 0
	case errors.Is(err, errNotDelivered):
		p.link.LargeSent++
		p.link.LargeLost++
	}
}

// repeat calls do at once, and again after each interval, until ctx ends.
func repeat(ctx context.Context, interval time.Duration, do func()) {
	for again := ctx.Err() == nil; again; again = poll.Sleep(ctx, interval) {
		do()
	}
}
