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
	// resendTime is TCP's shortest timeout, in seconds.
	resendTime fitness.Figure = 0.2
)

// linkBetween returns the worse direction. The agents send so few pings that the other direction may have lost none by chance, and
// would clear a bad link.
func linkBetween(a, b voter) cause.Link {
	there, back := a.linkTo(b), b.linkTo(a)
	if there.HandshakesHang != back.HandshakesHang {
		if back.HandshakesHang {
			return back
		}
		return there
	}

	if cmp.Or(back.Lost-there.Lost, back.Sent-there.Sent) > 0 {
		return back
	}
	return there
}

func (v voter) linkTo(peer voter) cause.Link {
	l := cause.Link{From: v.member.Label(), To: peer.member.Label()}
	pings, loss := v.reading(fitness.RTT, peer.host.Name), v.lossTo(peer)

	// The agents send a large ping only once a window. The TLS handshake with etcd shows a wrong MTU at once, unless small packets
	// are lost too.
	wasResent := pings.Figure < fitness.Inf && pings.Figure-pings.P50 >= resendTime
	losesSmall := loss.Lost > 0 || wasResent
	isEtcdStuck := peer.member.Connection == membership.ConnectionStuck && v.answers() && !losesSmall
	if isEtcdStuck || loss.LargeLost >= cause.MinLost {
		l.HandshakesHang, l.Sent, l.Lost = true, loss.Sent, loss.Lost
		return l
	}

	// A host that is away says nothing about its link.
	if !v.host.Reachable || pings.LostNow >= awayPings {
		return l
	}

	l.Sent, l.Lost = cmp.Or(loss.Sent, pings.Count), loss.Lost
	if pings.Count == fitness.WindowSize && pings.P50 < fitness.Inf {
		l.MedianTrip = cause.MillisOf(duration(pings.P50))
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
