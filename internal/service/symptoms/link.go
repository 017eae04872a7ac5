package symptoms

import (
	"cmp"
	"net"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/tcpinfo"
)

// maxLosses is the largest number of links in one report.
const maxLosses = 8

// Link follows the connections over which the agent pings one peer. It sends nothing itself. The Watcher's mutex guards it.
type Link struct {
	w    *Watcher
	conn *linkConn
	// pings has 1 for each answered ping that needed a retransmission, and 0 for each other one.
	pings     timeline[int]
	largeLost int
}

type linkConn struct {
	*net.TCPConn
	link        *Link
	hasAnswered bool
	// resent is the kernel's count at the previous answer, and lost how many of those are counted.
	resent, lost int
}

// AddLink begins to follow a peer.
func (w *Watcher) AddLink(peer string) *Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[peer] = &Link{w: w}
	return w.links[peer]
}

// DropLink forgets a peer.
func (w *Watcher) DropLink(peer string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.links, peer)
}

// Follow takes the result of each dial, which is nil after a failure. It returns the connection to use.
func (l *Link) Follow(conn net.Conn) net.Conn {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	tcp, ok := conn.(*net.TCPConn)
	if !ok { // not even small packets arrive
		l.conn, l.largeLost = nil, 0
		return conn
	}
	l.conn = &linkConn{TCPConn: tcp, link: l}
	return l.conn
}

// Close notes whether the connection has failed at its start. The TLS handshake and the first ping have full-sized packets.
func (c *linkConn) Close() error {
	if info, isOpen := tcpinfo.Read(c.TCPConn); isOpen {
		c.link.recordEnd(c, info)
	}
	return c.TCPConn.Close()
}

func (l *Link) recordEnd(c *linkConn, info tcpinfo.Info) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if l.largeLost++; c.hasAnswered || !info.IsStuck() {
		l.largeLost = 0
	}
}

// RecordAnswer takes each ping that was answered.
func (l *Link) RecordAnswer() {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if l.conn == nil {
		return
	}
	if info, isOpen := tcpinfo.Read(l.conn.TCPConn); isOpen {
		l.largeLost = 0
		l.pings.add(l.w.o.Now(), l.conn.countLoss(info))
	}
}

// countLoss returns at most 1, so that a peer's short absence is one loss. It lags by one ping, because only the next answer
// tells that a retransmission was needless.
func (c *linkConn) countLoss(info tcpinfo.Info) int {
	before := c.lost
	c.hasAnswered, c.lost, c.resent = true, max(c.lost, c.resent-info.Needless), info.Resent
	return min(c.lost-before, 1)
}

// listLosses returns the worst links first.
func (w *Watcher) listLosses(oldest time.Time) (out []fitness.PacketLoss) {
	for peer, l := range w.links {
		if lost := sum(l.pings.keepFrom(oldest)); lost+l.largeLost > 0 {
			out = append(out, fitness.PacketLoss{Peer: peer, Sent: len(l.pings), Lost: lost, LargeLost: min(l.largeLost, fitness.WindowSize)})
		}
	}
	slices.SortFunc(out, func(a, b fitness.PacketLoss) int {
		return cmp.Or(b.LargeLost-a.LargeLost, b.Lost-a.Lost, cmp.Compare(a.Peer, b.Peer))
	})
	return out[:min(len(out), maxLosses)]
}
