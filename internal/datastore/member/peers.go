package member

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// unhealthyPeer is what etcd logs every five seconds about a peer that it cannot reach
// (server/etcdserver/api/rafthttp/probing_status.go). Only this message has the reason.
const unhealthyPeer = "prober detected unhealthy status"

// peerErrorTime is how long an error counts. It spans several messages, because a rejected
// certificate sometimes shows only as a closed connection.
const peerErrorTime = 30 * time.Second

// peerErrors are the recent certificate errors between this member and its peers.
type peerErrors struct {
	mu   sync.Mutex
	seen map[peerError]time.Time
}

type peerError struct{ peer, rejectedBy string }

// note records why a peer is unreachable, if a certificate is the reason.
func (p *peerErrors) note(peer, reason string) {
	e := peerError{peer: peer}
	switch {
	case strings.Contains(reason, "tls: failed to verify certificate"):
		e.rejectedBy = "self"
	case strings.Contains(reason, "remote error: tls: ") && strings.Contains(reason, "certificate"):
		e.rejectedBy = "peer"
	default:
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen == nil {
		p.seen = map[peerError]time.Time{}
	}
	p.seen[e] = time.Now()
}

// Describe is prometheus.Collector's.
func (p *peerErrors) Describe(to chan<- *prometheus.Desc) { to <- peerErrorDesc }

// Collect is prometheus.Collector's.
func (p *peerErrors) Collect(to chan<- prometheus.Metric) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.seen, func(_ peerError, at time.Time) bool { return time.Since(at) > peerErrorTime })
	for e := range p.seen {
		to <- prometheus.MustNewConstMetric(peerErrorDesc, prometheus.GaugeValue, 1, e.peer, e.rejectedBy)
	}
}
