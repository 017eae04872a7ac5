package diagnosis

import (
	"cmp"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

const (
	// awayPings are lost in a row if a peer is off or asleep.
	awayPings = 3
	// stuckConnections in a row are no chance.
	stuckConnections = 3
	// resendTime is TCP's shortest timeout, in seconds.
	resendTime fitness.Figure = 0.2
)

// linkBetween returns the worse direction. The agents send so few pings that the other direction may have lost none by chance, and
// would clear a bad link.
func linkBetween(a, b voter) cause.Link {
	there, back := a.linkTo(b), b.linkTo(a)
	if cmp.Or(back.LargeLost-there.LargeLost, back.Lost-there.Lost, len(back.RoundTrips)-len(there.RoundTrips), back.Sent-there.Sent) > 0 {
		return back
	}
	return there
}

func (v voter) linkTo(peer voter) cause.Link {
	l := cause.Link{From: v.member.Label(), To: peer.member.Label()}
	pings, loss := v.reading(fitness.RTT, peer.host.Name), v.lossTo(peer)
	// The agents send a large ping only once a window. The TLS handshake with etcd shows a wrong MTU at once, unless small packets
	// are lost too.
	losesSmall := loss.Lost > 0 || pings.Figure < fitness.Inf && pings.Figure-pings.P50 >= resendTime
	isStuck := peer.member.Connection == membership.ConnectionStuck && v.answers() && !losesSmall
	switch {
	case isStuck || loss.LargeLost >= stuckConnections:
		l.LargeLost = max(loss.LargeLost, 1)
		l.LargeSent, l.Sent, l.Lost = l.LargeLost, loss.Sent+l.LargeLost, loss.Lost // small packets have opened each connection
	case v.host.Reachable && pings.LostNow < awayPings:
		l.Sent, l.Lost = cmp.Or(loss.Sent, pings.Count, 1), loss.Lost
		if pings.Count == fitness.WindowSize && pings.P50 < fitness.Inf {
			l.RoundTrips.Add(duration(pings.P50), 1)
		}
	}
	return l
}

func (v voter) lossTo(peer voter) fitness.PacketLoss {
	for _, l := range v.symptoms.Losses {
		if l.Peer == peer.host.Name {
			return l
		}
	}
	return fitness.PacketLoss{}
}
