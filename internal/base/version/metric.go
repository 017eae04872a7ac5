package version

import "github.com/prometheus/client_golang/prometheus"

// Metric returns suffrage_build_info, which each service exposes.
func (b Build) Metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "suffrage_build_info",
		Help:        "Always 1. Its labels say which Suffrage the service runs. If they differ between hosts, an upgrade is not complete.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Commit},
	}, func() float64 { return 1 })
}
