package symptoms

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
)

// watchForAnHour runs a Watcher on the fake clock, and returns its samples. afterRound is called after each round.
func watchForAnHour(t *testing.T, afterRound func(w *Watcher)) (samples []time.Duration) {
	ctx, stop := context.WithTimeout(t.Context(), time.Hour)
	defer stop()
	w := New(Options{Metrics: undialable, Root: t.TempDir(), Period: period, Now: time.Now,
		RecordStall: func(waited time.Duration) { samples = append(samples, waited) }})
	w.Run(ctx, func(*fitness.Symptoms) { afterRound(w) })
	return samples
}

func countFrom(samples []time.Duration, least time.Duration) (n int) {
	for _, s := range samples {
		if s >= least {
			n++
		}
	}
	return n
}

const samplesAnHour = int(time.Hour / period)

func TestEachPeriodOfAPauseGetsItsSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		round := 0
		samples := watchForAnHour(t, func(*Watcher) {
			if round++; round == 10 {
				time.Sleep(10 * period)
			}
		})
		if late := countFrom(samples, resolution); len(samples) != samplesAnHour || late < 8 || late > 11 {
			t.Errorf("got %d samples, and %d late ones; want %d, and about 10", len(samples), late, samplesAnHour)
		}
	})
}

func TestPausedGuestNeedsTwoPeers(t *testing.T) {
	for peers, isStarved := range map[int]bool{1: false, 2: true, 3: true} {
		synctest.Test(t, func(t *testing.T) {
			var lost time.Duration
			samples := watchForAnHour(t, func(w *Watcher) {
				lost += 2 * time.Second
				for _, peer := range []string{"h2", "h3", "h4"}[:peers] {
					w.AddLostTime(peer, 2*time.Second)
				}
			})

			want := samplesAnHour
			if isStarved { // the samples keep the pace of the peers' clocks
				want += int(lost / period)
			}
			stalled := countFrom(samples, resolution)
			if len(samples) < want-3 || len(samples) > want+3 || isStarved != (stalled > 0) || isStarved && stalled < len(samples)/4 {
				t.Errorf("%d peers: got %d samples, and %d stalls; want %d, and stalls: %t", peers, len(samples), stalled, want, isStarved)
			}
		})
	}
}

// A host that stands still in the same part of each period must not look sound, or always stalled.
func TestMomentsHaveNoFixedPace(t *testing.T) {
	m, inFirstThird := newMoments(period), 0
	for range 3000 {
		if m.draw(); m.due%period < period/3 {
			inFirstThird++
		}
	}
	if inFirstThird < 800 || inFirstThird > 1200 {
		t.Errorf("%d of 3000 moments are in the first third of their period", inFirstThird)
	}
}

func TestStandbyIsTimedByItsKubelet(t *testing.T) {
	kubelet := httptest.NewUnstartedServer(http.NotFoundHandler())
	var samples []time.Duration
	m := stallMeter{newProcessPing("http://" + kubelet.Listener.Addr().String()), func(d time.Duration) { samples = append(samples, d) }}
	defer m.kubelet.close()
	measure := func(etcd pingResult) []time.Duration {
		samples = nil
		m.measure(t.Context(), etcd, []time.Duration{0})
		return samples
	}

	polltest.Until(t, time.Minute, "a kubelet that does not run keeps the request waiting", func() bool {
		return countFrom(measure(pingResult{state: refused}), 5*resolution) == 1
	})
	if got := measure(pingResult{state: answered}); len(got) != 1 || got[0] != 0 {
		t.Errorf("beside an etcd that answers at once: got %v, want 0", got)
	}

	kubelet.Close()
	if got := measure(pingResult{state: refused}); got != nil {
		t.Errorf("without K3s: got %v, want no sample", got)
	}
}
