package symptoms

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/probes"
)

// maxStalls is the largest number of buckets in one report. etcd has ten above cause.StallTime.
const maxStalls = 16

// metricsLog is what etcd's metrics have shown.
type metricsLog struct {
	previous probes.EtcdMetrics
	at       time.Time
	// pause is the longest standstill of etcd or of its host after that read. etcd's clock runs on meanwhile.
	pause      time.Duration
	stalls     timeline[fitness.DiskStall]
	leaderless time.Duration
}

func (m *metricsLog) notePause(d time.Duration) { m.pause = max(m.pause, d) }

// AddMetrics takes each read of etcd's metrics.
func (w *Watcher) AddMetrics(page probes.EtcdMetrics) {
	now := w.o.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &w.metrics
	isSameProcess := w.process.absent.Before(m.at)
	if m.leaderless += now.Sub(m.at); !isSameProcess || !page.Leaderless || !m.previous.Leaderless {
		m.leaderless = 0
	}
	m.notePause(now.Sub(w.process.seen) - w.interval) // after a sleep this may run before the next ping
	if !w.process.isStarting(m.at) {
		m.addStalls(now, fitness.WALFsync, page.WALFsync, m.previous.WALFsync)
		m.addStalls(now, fitness.BackendCommit, page.BackendCommit, m.previous.BackendCommit)
	}
	m.previous, m.at, m.pause = page, now, 0
}

func (m *metricsLog) addStalls(now time.Time, signal fitness.Signal, newer, older probes.Histogram) {
	grown, _ := newer.Since(older) // empty after a restart
	for i := 1; i < len(grown.Buckets); i++ {
		below := grown.Buckets[i-1]
		over, count := time.Duration(min(below.Le, 3600)*float64(time.Second)), grown.Buckets[i].Count-below.Count
		if count > 0 && over >= max(cause.StallTime.Duration(), 2*m.pause) {
			m.stalls.add(now, fitness.DiskStall{Signal: signal, Over: fitness.Duration(over), Count: int(min(count, 1000))})
		}
	}
}

func (m *metricsLog) listStalls(oldest time.Time) (out []fitness.DiskStall) {
	for _, e := range m.stalls.keepFrom(oldest) {
		if i := slices.IndexFunc(out, func(s fitness.DiskStall) bool { return s.Signal == e.value.Signal && s.Over == e.value.Over }); i >= 0 {
			out[i].Count += e.value.Count
		} else if len(out) < maxStalls {
			out = append(out, e.value)
		}
	}
	return out
}
