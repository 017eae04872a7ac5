package nodelease

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// gracePeriod is how long Kubernetes before 1.32 waits for a renewal. Later versions wait 50 s.
const gracePeriod = 40 * time.Second

// fakeLease is a Lease with a kubelet that can stop. Each call takes 1.5 s, and every third one fails.
type fakeLease struct {
	mu                 sync.Mutex
	renewed            time.Time
	byKubelet, stopped bool
	longestGap         time.Duration
	calls, ownRenewals int
}

func (l *fakeLease) locked(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
}

func (l *fakeLease) renew(byKubelet bool) {
	l.longestGap = max(l.longestGap, time.Since(l.renewed))
	l.renewed, l.byKubelet = time.Now(), byKubelet
}

func (l *fakeLease) call(do func()) (err error) {
	time.Sleep(1500 * time.Millisecond)
	l.locked(func() {
		if l.calls++; l.calls%3 == 0 {
			err = errors.New("no answer")
		} else {
			do()
		}
	})
	return err
}

func (l *fakeLease) Read(context.Context) (renewed string, byKubelet bool, err error) {
	err = l.call(func() { renewed, byKubelet = l.renewed.String(), l.byKubelet })
	return renewed, byKubelet, err
}

func (l *fakeLease) Renew(context.Context) error {
	return l.call(func() { l.ownRenewals++; l.renew(false) })
}

func (l *fakeLease) Close() {}

func (l *fakeLease) stopKubelet(stopped bool) { l.locked(func() { l.stopped = stopped }) }

func (l *fakeLease) isExpired() (expired bool) {
	l.locked(func() { expired = max(l.longestGap, time.Since(l.renewed)) >= gracePeriod })
	return expired
}

// withKeeper runs a test beside a kubelet and a Keeper.
func withKeeper(t *testing.T, test func(*testing.T, *Keeper, *fakeLease)) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLease{renewed: time.Now(), byKubelet: true}
		k := NewKeeper(func() (Lease, error) { return l, nil }, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		var both sync.WaitGroup
		defer both.Wait()
		defer cancel()
		both.Go(func() { k.Run(ctx) })
		both.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(10 * time.Second)
				l.locked(func() {
					if !l.stopped {
						l.renew(true)
					}
				})
			}
		})
		test(t, k, l)
	})
}

func TestNodeStaysReadyUntilTheKubeletIsBack(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *Keeper, l *fakeLease) {
		k.Cover(func() bool {
			time.Sleep(time.Minute) // the old kubelet's renewals prove nothing
			l.stopKubelet(true)
			return true
		})
		k.Cover(func() bool { return false }) // a refused order ends nothing
		time.Sleep(8 * time.Minute)
		l.stopKubelet(false)
		time.Sleep(time.Minute)
		if l.isExpired() {
			t.Error("the Node became NotReady")
		}

		l.stopKubelet(true)
		time.Sleep(gracePeriod)
		if !l.isExpired() {
			t.Error("it hides a kubelet that fails later")
		}
	})
}

func TestRenewalsEndIfTheKubeletStaysAway(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *Keeper, l *fakeLease) {
		k.Cover(func() bool { l.stopKubelet(true); return true })
		time.Sleep(maxCoverTime)
		if l.isExpired() {
			t.Error("the renewals ended early")
		}
		time.Sleep(2 * gracePeriod)
		if !l.isExpired() {
			t.Error("the renewals go on")
		}
	})
}

func TestNoRenewalWithoutARestart(t *testing.T) {
	for name, stopped := range map[string]bool{"a refused order": false, "the kubelet keeps running": true} {
		withKeeper(t, func(t *testing.T, k *Keeper, l *fakeLease) {
			l.stopKubelet(!stopped)
			k.Cover(func() bool { return stopped })
			time.Sleep(5 * time.Minute)
			l.locked(func() {
				if l.ownRenewals > 0 {
					t.Errorf("%s: %d renewals", name, l.ownRenewals)
				}
			})
		})
	}
}
