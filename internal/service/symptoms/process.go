package symptoms

import (
	"context"
	"math"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/restarts"
	"suffrage/internal/rules/cause"
)

const (
	// etcd pauses if a share of cause.OftenPaused of at least minPings pings wait for slowPing.
	slowPing = 40 * time.Millisecond
	minPings = 20
	// startTime is for how long a new process may be slow. It replays its log, and K3s defragments.
	startTime = 30 * time.Second
	// unitInterval is the time between two questions to systemd.
	unitInterval = 15 * time.Second
)

// processLog is what the pings of etcd have shown.
type processLog struct {
	newest pingResult
	waits  timeline[time.Duration]
	// seen is when etcd last listened, and absent when it last did not.
	seen, absent time.Time
	// The agent misses a process that ends at once, and its unit counts only automatic restarts. So the higher count holds.
	starts, crashes timeline[int]
}

// AddRestart takes each start of etcd that no order explains.
func (w *Watcher) AddRestart() {
	now := w.o.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.process.starts.add(now, 1)
}

func (p *processLog) record(now time.Time, ping pingResult, crashes int) {
	p.newest = ping
	if crashes > 0 {
		p.crashes.add(now, crashes)
	}

	switch ping.state {
	case refused:
		p.absent, p.waits = now, nil
	case waiting, answered:
		p.seen = now
		if !p.isStarting(now) {
			p.waits.add(now, ping.waited)
		}
	}
}

func (p *processLog) isStarting(at time.Time) bool { return at.Sub(p.absent) < startTime }

func (p *processLog) countRestarts(oldest time.Time) int {
	return max(sum(p.starts.keepFrom(oldest)), sum(p.crashes.keepFrom(oldest)))
}

// describePauses takes the share of the slow pings for the share of the time, because the pings come at random moments.
func (p *processLog) describePauses(s *fitness.Symptoms, oldest time.Time) {
	slow, longest := 0, p.newest.waited
	for _, e := range p.waits.keepFrom(oldest) {
		if longest = max(longest, e.value); e.value >= slowPing {
			slow++
		}
	}

	hangTime := cause.HangTime.Duration()
	if p.newest.state == waiting && p.newest.waited >= hangTime {
		s.Hung = fitness.Duration(p.newest.waited.Truncate(time.Second))
	}
	if share := float64(slow) / float64(max(len(p.waits), minPings)); share >= cause.OftenPaused || longest >= hangTime {
		s.Paused, s.LongestPause = roundShare(share), fitness.Duration(longest.Truncate(10*time.Millisecond))
	}
}

func roundShare(share float64) float64 { return math.Round(100*share) / 100 }

// unitWatcher follows the automatic restarts of etcd's unit while etcd does not listen.
type unitWatcher struct {
	source  restarts.Source
	counter restarts.Counter
	at      time.Time
}

// countNew returns the restarts since the previous read.
func (u *unitWatcher) countNew(ctx context.Context, now time.Time, ping pingResult) int {
	if u.source == nil || ping.state != refused || now.Sub(u.at) < unitInterval {
		return 0
	}

	// The restarts since an earlier outage may be months old.
	if now.Sub(u.at) > 2*shareSpan {
		u.counter = restarts.Counter{}
	}
	u.at = now

	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	reading, err := u.counter.Read(ctx, u.source)
	if err != nil { // other probes report a silent systemd
		return 0
	}
	return reading.New
}
