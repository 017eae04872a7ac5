package agent

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/symptoms"
	"suffrage/probes"
)

const (
	// minScrapeInterval is the shortest time between two reads of the page, however short the period
	// is. A read costs etcd more than the agent.
	minScrapeInterval = 500 * time.Millisecond
	// restartSlack is how much the start of a member may seem to move without a restart. The
	// kernel gives the boot time only in whole seconds.
	restartSlack = 1500 * time.Millisecond
)

// memberWatcher watches the etcd member of this host through its metrics page.
type memberWatcher struct {
	url         string
	client      *http.Client
	store       *store
	symptoms    *symptoms.Watcher
	window      time.Duration // of fitness.WindowSize samples
	wal         *ring
	commit      *ring
	starts      atomic.Uint64 // restarts that no order explains, which Stability counts
	started     int64         // when the member started, in microseconds by the store's clock; 0: unknown
	lastScrape  int64         // when the page was read last
	pages       []metricsPage // of the newest window, oldest first
	firstScrape int64         // when the first page of this process was read

	// skipHistograms keeps etcd's own disk latency out of the reports.
	skipHistograms bool

	// configuredElection is the election timeout from K3s's etcd-arg, or 0. K3s's metrics lack it.
	configuredElection atomic.Int64

	// leaderless is true if the newest page showed no leader, and leads if it showed this member as the leader.
	leaderless, leads atomic.Bool

	// last is when the member started and when it last answered. Unlike started, it outlasts a long
	// outage.
	last struct{ started, seen int64 }
}

// metricsPage has etcd's disk histograms at one moment.
type metricsPage struct {
	at          int64
	wal, commit probes.Histogram
}

// scrape reads the member's metrics page once, and records what it says. If nothing listens, the host is a
// standby.
func (m *memberWatcher) scrape(ctx context.Context) error {
	got, err := probes.FetchEtcdMetrics(ctx, m.client, m.url)
	now := m.store.now()
	switch {
	case errors.Is(err, probes.ErrNotListening):
		m.forgetMember(now)
		return nil
	case err != nil:
		m.store.updateFacts(func(f *fitness.Facts) {
			if f.Member != nil {
				f.Member.Note = clip(err.Error())
			}
		})
		return err
	}
	m.lastScrape = now
	m.recordFacts(got, now, time.Now())
	if !m.skipHistograms {
		m.recordDiskBounds(got, now)
	}
	m.symptoms.AddMetrics(got)
	m.leaderless.Store(got.Leaderless)
	m.leads.Store(got.Leads)
	return nil
}

// forgetMember forgets the measurements of the member. It keeps the member's start time for a window,
// so that a member that comes back counts as restarted.
func (m *memberWatcher) forgetMember(now int64) {
	m.pages = nil
	m.store.dropBounds(m.wal, m.commit)
	if now-m.lastScrape > m.window.Microseconds() {
		m.started = 0
	}
	m.store.updateFacts(func(f *fitness.Facts) { f.Member, f.CertificateErrors = nil, nil })
}

// recordFacts records the member's start time and timeouts, and counts a restart. The page has the start by
// the wall clock, and the store has its own clock. So it converts by the member's age, which stays right
// when somebody sets the clock.
func (m *memberWatcher) recordFacts(got probes.EtcdMetrics, now int64, wall time.Time) {
	f := fitness.MemberFacts{ElectionTimeout: cmp.Or(got.ElectionTimeout, fitness.Duration(m.configuredElection.Load())), Heartbeat: got.Heartbeat}
	if got.Started > 0 {
		age := wall.UnixMicro() - int64(got.Started*1e6)
		if began := now - max(0, age); m.started == 0 {
			m.started = began
		} else if began-m.started > restartSlack.Microseconds() {
			m.started = began
			if !m.store.takeOrderedRestart(now) {
				m.starts.Add(1)
				m.symptoms.AddRestart()
			}
			m.pages = nil
		}
		if m.last.seen != 0 && m.started-m.last.started > restartSlack.Microseconds() {
			m.store.addRestart(m.last.seen, now)
		}
		m.last.started, m.last.seen = m.started, now
	}
	f.Started = m.started
	switch {
	case f.Started == 0:
		f.Note = "its metrics have no process_start_time_seconds, so restarts are not seen"
	case f.ElectionTimeout == 0:
		f.Note = "its metrics do not tell its election timeout"
	}
	m.store.updateFacts(func(facts *fitness.Facts) { facts.Member, facts.CertificateErrors = &f, got.CertificateErrors })
}

// recordDiskBounds derives bounds of etcd's own disk latency from the growth of its histograms over the
// newest window. Until there are pages from that long ago, only the probes decide.
func (m *memberWatcher) recordDiskBounds(got probes.EtcdMetrics, now int64) {
	p := metricsPage{at: now, wal: got.WALFsync, commit: got.BackendCommit}
	if n := len(m.pages); n > 0 {
		_, walContinues := p.wal.Since(m.pages[n-1].wal)
		_, commitContinues := p.commit.Since(m.pages[n-1].commit)
		if !walContinues || !commitContinues {
			m.pages = m.pages[:0] // the member is another process now
		}
	}
	if len(m.pages) == 0 {
		m.firstScrape = now
	}
	m.pages = append(m.pages, p)
	window := m.window.Microseconds()
	for now-m.pages[0].at > window {
		m.pages = append(m.pages[:0], m.pages[1:]...)
	}
	old := m.pages[0]
	if now-m.firstScrape < window {
		return
	}
	if d, ok := p.wal.Since(old.wal); ok {
		m.store.addBound(m.wal, d.Bound(now))
	}
	if d, ok := p.commit.Since(old.commit); ok {
		m.store.addBound(m.commit, d.Bound(now))
	}
}

// countRestarts returns the number of the member's restarts that no order explains. It is a probes.Counter.
func (m *memberWatcher) countRestarts() (uint64, error) { return m.starts.Load(), nil }
