package agent

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/probes"
)

const (
	// scrapeLeast is the shortest time between two reads of the page, however short the period
	// is. A read costs etcd more than the agent.
	scrapeLeast = 500 * time.Millisecond
	// restartSlack is how much the start of a member may seem to move without a restart. The
	// kernel gives the boot time only in whole seconds.
	restartSlack = 1500 * time.Millisecond
)

// member watches the etcd member of this host through its metrics page.
type member struct {
	url     string
	client  *http.Client
	store   *store
	window  time.Duration // of fitness.WindowSize samples
	wal     *ring
	commit  *ring
	starts  atomic.Uint64 // restarts that no order explains, which Stability counts
	started int64         // when the member started, in microseconds by the store's clock; 0: unknown
	heard   int64         // when the page was read last
	pages   []page        // of the newest window, oldest first
	first   int64         // when the first page of this process was read

	// configuredElection is the election timeout from K3s's etcd-arg, or 0. K3s's metrics lack it.
	configuredElection atomic.Int64

	// last is when the member started and when it last answered. Unlike started, it outlasts a long
	// outage.
	last struct{ started, seen int64 }
}

type page struct {
	at          int64
	wal, commit probes.Histogram
}

// read reads the page once. Where nothing listens, the host is a standby.
func (m *member) read(ctx context.Context) error {
	got, err := probes.FetchEtcdMetrics(ctx, m.client, m.url)
	now := m.store.now()
	switch {
	case errors.Is(err, probes.ErrNotListening):
		m.absent(now)
		return nil
	case err != nil:
		m.store.tell(func(f *fitness.Facts) {
			if f.Member != nil {
				f.Member.Note = clip(err.Error())
			}
		})
		return err
	}
	m.heard = now
	m.note(got, now, time.Now())
	m.histograms(got, now)
	return nil
}

// absent forgets the measurements of the member. It keeps the member's start time for a window,
// so that a member that comes back counts as restarted.
func (m *member) absent(now int64) {
	m.pages = nil
	m.store.dropBounds(m.wal, m.commit)
	if now-m.heard > m.window.Microseconds() {
		m.started = 0
	}
	m.store.tell(func(f *fitness.Facts) { f.Member, f.CertificateErrors = nil, nil })
}

// note records when the member started, by the store's clock. The page has that time by the
// wall clock. So note uses the member's age, which stays right when somebody sets the clock.
func (m *member) note(got probes.EtcdMetrics, now int64, wall time.Time) {
	f := fitness.MemberFacts{ElectionTimeout: cmp.Or(got.ElectionTimeout, fitness.Duration(m.configuredElection.Load())), Heartbeat: got.Heartbeat}
	if got.Started > 0 {
		age := wall.UnixMicro() - int64(got.Started*1e6)
		if began := now - max(0, age); m.started == 0 {
			m.started = began
		} else if began-m.started > restartSlack.Microseconds() {
			m.started = began
			if !m.store.takeOrderedRestart(now) {
				m.starts.Add(1)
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
	m.store.tell(func(facts *fitness.Facts) { facts.Member, facts.CertificateErrors = &f, got.CertificateErrors })
}

// histograms compares the page with the oldest one of the newest window. Until there are pages
// from that long ago, only the probes decide.
func (m *member) histograms(got probes.EtcdMetrics, now int64) {
	p := page{at: now, wal: got.WALFsync, commit: got.BackendCommit}
	if n := len(m.pages); n > 0 {
		_, same := p.wal.Since(m.pages[n-1].wal)
		_, too := p.commit.Since(m.pages[n-1].commit)
		if !same || !too {
			m.pages = m.pages[:0] // the member is another process now
		}
	}
	if len(m.pages) == 0 {
		m.first = now
	}
	m.pages = append(m.pages, p)
	window := m.window.Microseconds()
	for now-m.pages[0].at > window {
		m.pages = append(m.pages[:0], m.pages[1:]...)
	}
	old := m.pages[0]
	if now-m.first < window {
		return
	}
	if d, ok := p.wal.Since(old.wal); ok {
		m.store.bound(m.wal, d.Bound(now))
	}
	if d, ok := p.commit.Since(old.commit); ok {
		m.store.bound(m.commit, d.Bound(now))
	}
}

// restarts is a probes.Counter.
func (m *member) restarts() (uint64, error) { return m.starts.Load(), nil }
