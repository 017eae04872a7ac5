package control

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// defragged is a fleet whose members are silent for 40 s while they defragment.
type defragged struct {
	*rolled
	t         *testing.T
	requested []string
	busy      string // the host that defragments
	shrunk    map[string]bool
	crashes   bool // a member restarts instead
}

func (f *defragged) Observe(ctx context.Context) membership.View {
	v := f.rolled.Observe(ctx)
	f.do(func() {
		for i := range v.Members {
			m := &v.Members[i]
			if m.Responding, m.DBSize, m.DBInUse = m.Host != f.busy, 900, 100; f.shrunk[m.Host] {
				m.DBSize = 100
			}
		}
	})
	return v
}

func (f *defragged) defragment(ctx context.Context, m membership.Member) error {
	err := f.call(ctx, func() error {
		f.do(func() {
			if f.busy != "" || f.leader == m.Host || f.saved == 0 || f.down == nil || f.down.Host != m.Host {
				f.t.Errorf("%s defragments: %q is busy, %s leads, %d snapshots, lock %v", m.Host, f.busy, f.leader, f.saved, f.down)
			}
			f.busy, f.requested = m.Host, append(f.requested, m.Host)
		})
		time.AfterFunc(40*time.Second, func() { f.do(func() { f.busy, f.shrunk[m.Host] = "", !f.crashes }) })
		return nil
	})
	if err == nil && f.crashes {
		return errors.New("the connection was closed")
	}
	if err == nil {
		time.Sleep(41 * time.Second)
	}
	return err
}

func newDefragged(t *testing.T) *defragged {
	f := &defragged{rolled: newRolled(t), t: t, shrunk: map[string]bool{}}
	f.stored.Work = rollout.Defragment
	return f
}

// lead has a controller lead until it is killed, or the rollout has ended.
func (f *defragged) lead() {
	ctx, kill := context.WithCancel(f.t.Context())
	defer kill()
	c, g := f.rollouts(), f.gatherer()
	g.Agents, g.Cluster, g.Book = f, f, f
	f.kill, c.Maintainer.Look, c.Defragment = kill, g.Gather, f.defragment
	for ctx.Err() == nil && f.stored.State == rollout.Running {
		pause, _, _ := c.Step(ctx) // the tests judge the stored rollout
		time.Sleep(pause)
	}
}

// TestDefragIsContinued kills the controller before and after each of its calls. No member gets the request
// twice. The rollout stops only if nobody can know whether a member got it.
func TestDefragIsContinued(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	stops := 0
	for killAt, last := 0, 1; killAt <= last; killAt++ {
		synctest.Test(t, func(t *testing.T) {
			f := newDefragged(t)
			f.killAt = killAt
			f.lead()
			f.lead()
			if killAt == 0 {
				last = f.calls
			}
			want := []string{"h2", "h3", "h1"}
			if strings.Contains(f.stored.Why, "no controller saw its end") {
				want = want[:3-len(f.stored.Left())]
				stops++
			} else if h := f.stored.Hosts[0]; f.stored.State != rollout.Done || h.SizeBefore != 900 || h.SizeAfter != 100 {
				t.Errorf("killed at call %d: %+v", killAt, f.stored)
			}
			if !slices.Equal(f.requested, want) || f.down != nil {
				t.Errorf("killed at call %d: requests %v, lock %v, %+v", killAt, f.requested, f.down, f.stored)
			}
		})
	}
	if stops != 6 {
		t.Errorf("%d stops; want two for each host: after the record, and before the request", stops)
	}
}

func TestDefragThatCrashesIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDefragged(t)
		f.crashes = true
		f.lead()
		const want = "h2 is healthy, but did not defragment: the connection was closed"
		if f.stored.Why != want || len(f.requested) != 1 || f.down != nil || f.busy != "" {
			t.Fatalf("requests %v, lock %v, %+v", f.requested, f.down, f.stored)
		}
		again := *f.stored
		again.Begun = time.Now()
		f.crashes, f.stored = false, new(f.stored.Continue(again))
		if f.lead(); f.stored.State != rollout.Done || !slices.Equal(f.requested, []string{"h2", "h2", "h3", "h1"}) {
			t.Errorf("continued: requests %v, %+v", f.requested, f.stored)
		}
	})
}
