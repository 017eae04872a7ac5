package hold

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/rules/address"
)

// hostWithClients is a host with clients. It notes what happens to them and to the address.
type hostWithClients struct {
	*machine
	ends    []time.Time // of the running requests
	watches int         // idle connections
	late    int         // how often a client connects right before the address is removed
	broken  error       // of Reset
	did     []string
}

func (s *hostWithClients) Connections() (idle []time.Duration, err error) {
	s.ends = slices.DeleteFunc(s.ends, func(end time.Time) bool { return end.Before(time.Now()) })
	return append(make([]time.Duration, len(s.ends)), slices.Repeat([]time.Duration{time.Minute}, s.watches)...), nil
}

func (s *hostWithClients) Reset() error {
	if s.broken == nil {
		s.did = append(s.did, strings.Repeat("reset-request ", len(s.ends))+strings.Repeat("reset-watch ", s.watches))
		s.ends, s.watches = nil, 0
	}
	return s.broken
}

func (s *hostWithClients) Set(time.Duration) error { s.did = append(s.did, "add "); return nil }

func (s *hostWithClients) Remove() error {
	if s.late--; s.late >= 0 {
		s.ends = append(s.ends, time.Now().Add(100*time.Millisecond))
	}
	s.did = append(s.did, "remove ")
	return nil
}

func calmMachine(t *testing.T) *machine {
	return &machine{w: &world{t: t, rng: rand.New(rand.NewPCG(1, 0)), calm: true}, name: "h1", fast: 1, refused: map[string]bool{}}
}

func TestNoClientIsLeftWaiting(t *testing.T) {
	planned, failed := Planned("it steps down"), errors.New("its server hangs")
	for _, tc := range []struct {
		name    string
		why     error
		request time.Duration
		host    hostWithClients
		want    string
	}{
		{"a request finishes", planned, time.Second, hostWithClients{watches: 1}, "reset-watch remove"},
		{"a request takes too long", planned, time.Minute, hostWithClients{}, "reset-request remove"},
		{"a failed host does not wait", failed, time.Second, hostWithClients{}, "reset-request remove"},
		{"a client slips in", planned, 0, hostWithClients{late: 1}, "remove add remove"},
		{"clients keep slipping in", planned, 0, hostWithClients{late: 99}, "remove add remove add remove"},
		{"the kernel cannot reset", planned, 0, hostWithClients{watches: 1, broken: errors.ErrUnsupported}, "remove"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &tc.host
			s.machine = calmMachine(t)
			metrics, _ := NewMetrics(prometheus.NewRegistry())
			h := New(address.New("h1", "1", nil, address.TimingFor(time.Second)),
				Options{Store: s.machine, Link: s, Clock: s.clock, Metrics: metrics, Log: slog.New(slog.DiscardHandler)})
			for h.expiresAt == 0 {
				time.Sleep(h.runStep(t.Context(), nil))
			}
			s.did, s.ends = nil, []time.Time{time.Now().Add(tc.request)}
			h.runStep(t.Context(), tc.why)
			if got := strings.TrimSpace(strings.Join(s.did, "")); got != tc.want || !s.w.seen.Record.Gone {
				t.Errorf("%s: %s, want %s; record %+v", tc.name, got, tc.want, s.w.seen.Record)
			}
		})
	}
}

// countingStore tells of each read.
type countingStore struct {
	Store
	read chan struct{}
}

func (c countingStore) Read(context.Context) (address.Seen, bool, error) {
	c.read <- struct{}{}
	return address.Seen{}, false, nil
}

func TestFreedAddressIsSeenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, freed := countingStore{read: make(chan struct{}, 9)}, make(chan struct{})
		s := &hostWithClients{machine: calmMachine(t)}
		metrics, _ := NewMetrics(prometheus.NewRegistry())
		h := New(address.New("h1", "1", nil, address.TimingFor(time.Second)), Options{Store: store, Link: s, Freed: freed,
			Healthy: func() error { return errors.New("it only looks") }, Clock: s.clock, Metrics: metrics, Log: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { _ = h.Run(ctx) })
		freed <- struct{}{}
		synctest.Wait()
		if len(store.read) != 2 {
			t.Errorf("%d reads, want one at the start and one for the news", len(store.read))
		}
		cancel()
		all.Wait()
	})
}
