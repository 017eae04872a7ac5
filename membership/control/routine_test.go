package control

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// staleWatch is a Book whose watch misses a pin of h3, also after a reset.
type staleWatch struct {
	*armed
	// calls has an L for each list, a W for each watched read, and a dot for each reset.
	calls     strings.Builder
	clusterID string
}

func (b *staleWatch) Read(ctx context.Context) (Entries, error) {
	b.calls.WriteString("L")
	return b.armed.Read(ctx)
}

func (b *staleWatch) WatchNodes(*slog.Logger) (read readBook, reset func()) {
	read = func(ctx context.Context) (Entries, error) {
		b.calls.WriteString("W")
		e, err := b.armed.Read(ctx)
		e.Marks["h3"] = e.Marks["h1"]
		return e, err
	}
	return read, func() { b.calls.WriteString(".") }
}

func (b *staleWatch) Observe(ctx context.Context) membership.View {
	v := b.armed.Observe(ctx)
	v.ClusterID += b.clusterID
	return v
}

// The owner has pinned the slow voter, and only a list shows that.
func TestNoChangeRestsOnTheWatch(t *testing.T) {
	for _, isPinned := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := &armed{testFleet: newTestFleet(period, 3, 2)}
			f.slow["h3"] = time.Now()
			book := &staleWatch{armed: f}
			f.wrapped = book
			if isPinned {
				f.entries.Marks = map[string]membership.Mark{"h3": {Pinned: &membership.Say{Value: true}}}
			}

			if err := f.run(t, membership.Active, "h1"); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatal(err)
			}
			if f.taken.Load() == 0 {
				t.Fatal("the watched rounds planned nothing")
			}
			if hasBegun := f.open != nil || len(f.order) > 0; hasBegun == isPinned {
				t.Errorf("pinned: %t; operation %+v, orders %+v", isPinned, f.open, f.order)
			}

			calls := book.calls.String()
			_, underLease, _ := strings.Cut(calls, "L")
			if strings.Contains(calls, "WL") || !isPinned && strings.Contains(underLease, "W") {
				t.Errorf("the watch outlasts the taking of the Lease: %s", calls)
			}
		})
	}
}

func TestWhichRoundsList(t *testing.T) {
	type world struct {
		*staleWatch
		loop *Loop
	}
	rollout := func(w world, isOn bool) {
		w.loop.Rollout.Store(&rollout.Rollout{})
		if isOn {
			w.loop.Rollout.Store(&rollout.Rollout{State: rollout.Running})
		}
	}
	for _, tt := range []struct {
		name, want string
		// set is on for the second and third of six rounds.
		set func(w world, isOn bool)
	}{
		{"an idle fleet", "WWWWWW.", func(world, bool) {}},
		{"a rollout", "W.L.LWWW.", rollout},
		{"an open operation", "W.L.LWWW.", func(w world, isOn bool) {
			w.open = map[bool]*membership.Operation{true: {ID: "op"}}[isOn]
		}},
		{"an outage, as during a restore", "WW.L.LWW.", func(w world, isOn bool) {
			w.unread = map[bool]error{true: errRefused}[isOn]
		}},
		{"a restore between two rounds", "WW.WWWW.", func(w world, isOn bool) {
			if isOn {
				w.clusterID = "restored"
			}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			book := &staleWatch{armed: &armed{testFleet: newTestFleet(period, 3, 2)}}
			g := book.gatherer()
			g.Book, g.Cluster = book, book
			loop := &Loop{Gatherer: g, Round: period, Log: slog.New(slog.DiscardHandler), Acting: &Acting{
				Peek: func(context.Context) (*membership.Operation, error) { return book.open, nil },
				Take: func(context.Context, string, Lead) error { return errors.New("it takes the Lease in dry-run") },
			}}
			NewMetrics(prometheus.NewRegistry(), loop)

			ctx, cancel := context.WithCancel(t.Context())
			rounds := 0
			loop.Publish = func(membership.Inputs, membership.Decision) {
				rounds++
				tt.set(world{book, loop}, rounds <= 2)
				if rounds == 6 {
					cancel()
				}
			}
			err := loop.Run(ctx)
			if got := book.calls.String(); got != tt.want || !errors.Is(err, context.Canceled) {
				t.Errorf("%s: %s, want %s (%v)", tt.name, got, tt.want, err)
			}
		})
	}
}
