package endpoint

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the endpoint's metrics. docs/reference/metrics.md says what to do when they change.
type Metrics struct {
	listening          prometheus.Gauge
	connections        prometheus.Gauge
	connectionsRefused prometheus.Counter
	requests           *prometheus.CounterVec
	repeated           prometheus.Counter
	votersLeft         prometheus.Counter

	mu       sync.Mutex
	routedTo *prometheus.GaugeVec
}

// NewMetrics creates the metrics and registers them.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "suffrage", Subsystem: "endpoint", Name: name, Help: help}
	}
	m := &Metrics{
		listening:          prometheus.NewGauge(prometheus.GaugeOpts(opts("listening", "1 while the endpoint listens. 0 with an address set: another program uses it, and the agent's log names it."))),
		connections:        prometheus.NewGauge(prometheus.GaugeOpts(opts("connections", "Connections of clients. If they grow without end, a client does not close them."))),
		connectionsRefused: prometheus.NewCounter(prometheus.CounterOpts(opts("connections_refused_total", "Connections that were refused because there were 4096. A client does not close them, or a program that is no client opens them."))),
		requests:           prometheus.NewCounterVec(prometheus.CounterOpts(opts("requests_total", "Requests by outcome: answered; unavailable (no voter, or it went away); refused (not allowed). If unavailable grows, check the voters and the path.")), []string{"outcome"}),
		repeated:           prometheus.NewCounter(prometheus.CounterOpts(opts("requests_repeated_total", "Requests that were sent again because they certainly had no effect. Some are normal when the leader moves."))),
		votersLeft:         prometheus.NewCounter(prometheus.CounterOpts(opts("voters_left_total", "Changes to another voter. If there are many in an hour, check the path."))),
		routedTo:           prometheus.NewGaugeVec(prometheus.GaugeOpts(opts("leads_to", "1 for the voter that gets the reads or writes. If there is none, no voter is reachable: run suffrage explain HOST.")), []string{"voter", "what"}),
	}
	for _, outcome := range []string{"answered", "unavailable", "refused"} {
		m.requests.WithLabelValues(outcome)
	}
	for _, c := range []prometheus.Collector{m.listening, m.connections, m.connectionsRefused, m.requests, m.repeated, m.votersLeft, m.routedTo} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// setRoute shows which voters get the reads and the writes. With empty names it shows none.
func (m *Metrics) setRoute(reads, writes string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.routedTo.Reset()
	if reads != "" {
		m.routedTo.WithLabelValues(reads, "reads").Set(1)
		m.routedTo.WithLabelValues(writes, "writes").Set(1)
	}
}
