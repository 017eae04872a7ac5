package member

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

var peerErrorDesc = prometheus.NewDesc("suffrage_member_peer_certificate_error",
	"1 while TLS with another member fails because of a certificate. The labels have its ID, and who rejects: self or peer. Run suffrage status.",
	[]string{"peer", "rejected_by"}, nil)

// registerMetrics adds what etcd's page lacks. etcd serves the default registry,
// so that is the Registerer to pass. unregister takes them out again.
func registerMetrics(r prometheus.Registerer, c Config, peers *peerErrors) (unregister func(), err error) {
	gauge := func(name, help string, v float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return v })
	}
	all := []prometheus.Collector{
		gauge("suffrage_member_election_timeout_seconds",
			"The member's election timeout. If members differ, make member.election_timeout equal.", c.ElectionTimeout.Seconds()),
		gauge("suffrage_member_heartbeat_seconds",
			"The member's heartbeat. Make it equal too.", c.Heartbeat.Seconds()),
		peers,
	}
	var done []prometheus.Collector
	unregister = func() {
		for _, c := range done {
			r.Unregister(c)
		}
	}
	for _, c := range all {
		if err := r.Register(c); err != nil {
			unregister()
			return nil, fmt.Errorf("member: register metrics: %w", err)
		}
		done = append(done, c)
	}
	return unregister, nil
}
