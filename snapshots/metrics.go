package snapshots

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are about the scheduled snapshots of one host.
type Metrics struct {
	last     prometheus.Gauge
	size     prometheus.Gauge
	duration prometheus.Gauge
	failures prometheus.Counter
}

// NewMetrics registers them.
func NewMetrics(r prometheus.Registerer) (*Metrics, error) {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &Metrics{
		last:     gauge("suffrage_snapshot_last_success_timestamp_seconds", "When the last scheduled snapshot was saved and verified, Unix time; 0 after a start. If it is older than two intervals on a voter, read the agent's log."),
		size:     gauge("suffrage_snapshot_last_size_bytes", "Size of that snapshot. Keep twice that free."),
		duration: gauge("suffrage_snapshot_last_duration_seconds", "How long it took. If it grows, check the disk and the size of the database."),
		failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "suffrage_snapshot_failures_total", Help: "Scheduled snapshots that failed. The agent's log has the reasons."}),
	}
	for _, c := range []prometheus.Collector{m.last, m.size, m.duration, m.failures} {
		if err := r.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Note counts the outcome of a save. A host without a vote has not failed.
func (m *Metrics) Note(s Saved, err error) {
	switch {
	case m == nil, errors.Is(err, ErrNoVote):
	case err != nil:
		m.failures.Inc()
	default:
		m.last.SetToCurrentTime()
		m.size.Set(float64(s.Size))
		m.duration.Set((time.Duration(s.Took) * time.Millisecond).Seconds())
	}
}
