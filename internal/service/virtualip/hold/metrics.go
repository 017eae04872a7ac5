package hold

import "github.com/prometheus/client_golang/prometheus"

// Metrics are the metrics of one Holder. docs/reference/metrics.md says what to do when they change.
type Metrics struct{ held, able, others prometheus.Gauge }

// NewMetrics creates the metrics and registers them.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "suffrage", Subsystem: "address", Name: name, Help: help})
	}
	m := &Metrics{
		held:   gauge("held", "1 while this host has the virtual IP. One host must have it. If none does, run suffrage status."),
		able:   gauge("able", "1 while this host may have the virtual IP. 0: the log of suffrage-address says why not."),
		others: gauge("others", "1 if a machine outside the fleet answers for the virtual IP. The log of suffrage-address names its MAC address."),
	}
	for _, c := range []prometheus.Collector{m.held, m.able, m.others} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// setGauge sets a gauge to 1 for true, and to 0 for false.
func setGauge(g prometheus.Gauge, is bool) {
	if is {
		g.Set(1)
	} else {
		g.Set(0)
	}
}
