package agent

import (
	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
)

// newDesc describes a metric with the agent's prefix.
func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("suffrage_agent_"+name, help, labels, nil)
}

// figureDesc describes the figure that a signal is judged by.
func figureDesc(s *fitness.Spec) *prometheus.Desc {
	if s.Pair {
		return newDesc(s.Metric, s.Help, "peer")
	}
	return newDesc(s.Metric, s.Help)
}

var (
	coverageDesc = newDesc("window_samples", "Samples in the newest window, 0 to 100. Below 100 the host is unknown. If that lasts, see suffrage_agent_probe_success.", "signal", "peer")
	ageDesc      = newDesc("sample_age_seconds", "Age of the newest sample. Above three periods it does not count: read the agent's log.", "signal", "peer")
	lostDesc     = newDesc("pings_lost_total", "Pings without an answer. If they grow, check the path and the peer's agent.", "peer")
	relayedDesc  = newDesc("path_relayed", "1 if Tailscale uses a relay to the peer, 0 if not; absent if it does not say. 1: find out what blocks UDP between the two.", "peer")
	expiryDesc   = newDesc("overlay_key_expiry_timestamp_seconds", "When the host's Tailscale key expires, Unix time; absent if it never does. Log in again a week before, or switch off key expiry.")
	certDesc     = newDesc("certificate_expiry_timestamp_seconds", "When the host's certificate for etcd expires, or that of its endpoint's clients if that is earlier, Unix time. Renew it a month before.")
	diskDesc     = newDesc("disk_free_bytes", "Free space of the datastore's filesystem. Below 1 GiB free some, or etcd stops at its next log file.")
	successDesc  = newDesc("probe_success", "1 if the probe's last run worked. 0: the agent's log has the next step.", "probe")
	durationDesc = newDesc("probe_duration_seconds", "How long the probe's last run took, or takes until now. Near 5 the disk or daemon behind it hangs.", "probe")
	lateDesc     = newDesc("tick_late_max_seconds", "How late the agent ran at worst in the newest 100 periods. If it stays high, the host lacks processor time, and its samples do not count.")
)

// collector reads the store when somebody reads the metrics. So a new sample costs nothing
// here.
type collector struct{ r *store }

func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range Described() {
		ch <- d
	}
}

// Described are the descriptions of the agent's own metrics.
func Described() []*prometheus.Desc {
	all := []*prometheus.Desc{coverageDesc, ageDesc, lostDesc, relayedDesc, expiryDesc, certDesc, diskDesc, successDesc, durationDesc, lateDesc}
	for _, s := range fitness.Signals() {
		all = append(all, figureDesc(&s))
	}
	return all
}

// Collect sends the store's present values as metrics.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	now := c.r.now()
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	for _, g := range c.r.rings {
		gauge(coverageDesc, float64(g.window.Count()), string(g.signal), g.peer)
		if s := g.newest(); s != nil {
			gauge(ageDesc, float64(now-s.At)/1e6, string(g.signal), g.peer)
		}
		if g.signal == fitness.RTT {
			ch <- prometheus.MustNewConstMetric(lostDesc, prometheus.CounterValue, float64(g.lost), g.peer)
		}
		if spec := g.signal.Spec(); g.window.Full() {
			var peer []string
			if spec.Pair {
				peer = []string{g.peer}
			}
			gauge(figureDesc(spec), float64(spec.Figure(&g.window)), peer...)
		}
	}
	for _, p := range c.r.facts.Paths {
		relayed := 0.0
		if p.Kind == "relayed" {
			relayed = 1
		}
		gauge(relayedDesc, relayed, p.Peer)
	}
	if at := c.r.facts.OverlayExpires; at != 0 {
		gauge(expiryDesc, float64(at)/1e6)
	}
	if at := c.r.facts.CertificateExpires; at != 0 {
		gauge(certDesc, float64(at)/1e6)
	}
	if f := c.r.facts; f.Disk != "" {
		gauge(diskDesc, float64(f.DiskFree))
	}
	for _, p := range c.r.probes {
		ok := 0.0
		if p.OK {
			ok = 1
		}
		gauge(successDesc, ok, p.Name)
		gauge(durationDesc, p.Seconds, p.Name)
	}
	gauge(lateDesc, float64(c.r.ticks.Max()))
}
