package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// rolled is a fleet whose hosts reboot when they are ordered to. Its controller can be killed before or
// after each of its calls.
type rolled struct {
	*testFleet
	leader string
	boots  map[string]int
	down   *membership.Downtime
	stored *rollout.Rollout
	saved  int
	whys   []string  // of all changes
	full   error     // of a snapshot
	saves  time.Time // until then it is not complete
	pods   func(rollout.Rollout) Workloads
	held   []string // what the Lease was taken for
	stopBy string   // who stops the rollout then
	barred bool     // the settings allow no reboot
	lease  armed    // its journal
	ended  atomic.Bool

	calls, killAt int
	kill          context.CancelFunc
}

// errKilled is what the calls of a dead controller give.
var errKilled = errors.New("this controller is dead")

// call does something, unless the controller is killed right before. Killed right after, it learns nothing.
func (f *rolled) call(ctx context.Context, do func() error) error {
	for _, part := range []func() error{nil, do} {
		if ctx.Err() != nil {
			return errKilled
		}
		if part != nil {
			if err := part(); err != nil {
				return err
			}
		}
		if f.calls++; f.calls == f.killAt {
			f.kill()
			return errKilled
		}
	}
	return nil
}

func (f *rolled) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	r, err := f.testFleet.Pull(ctx, host, after)
	f.do(func() { r.Facts.System.BootID = fmt.Sprint("boot ", f.boots[host]) })
	r.Facts.System.NoReboot = f.barred
	r.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
	return r, err
}

func (f *rolled) Observe(ctx context.Context) membership.View {
	v := f.testFleet.Observe(ctx)
	f.do(func() {
		for i := range v.Members {
			m := &v.Members[i]
			m.Leader, m.Responding = "id-"+f.leader, f.away[m.Host] == ""
		}
	})
	return v
}

func (f *rolled) Read(ctx context.Context) (Entries, error) {
	e, err := f.testFleet.Read(ctx)
	e.Downtime = f.down
	return e, err
}

func (f *rolled) TakeDown(ctx context.Context, _ uint64, d membership.Downtime) error {
	return f.call(ctx, func() error {
		if f.down != nil && (f.down.Host != d.Host || f.down.By != d.By) {
			return &PlaceError{*f.down}
		}
		f.down = &d
		return nil
	})
}

func (f *rolled) EndDowntime(ctx context.Context, d membership.Downtime, _, _ string) error {
	return f.call(ctx, func() error {
		if f.down != nil && f.down.ID() == d.ID() {
			f.down = nil
		}
		return nil
	})
}

func (f *rolled) Order(ctx context.Context, host string, o membership.Order) error {
	return f.call(ctx, func() error {
		if o.Verb == membership.SaveSnapshot {
			f.saved++
			f.stored.StopBy = f.stopBy
			if time.Now().Before(f.saves) {
				time.Sleep(45 * time.Second)
				return fmt.Errorf("%w: it goes on", ErrUnknown)
			}
			return f.full
		}
		if f.down == nil || f.down.Host != host || f.down.ID() != o.Operation || f.down.Task != "reboot" {
			return fmt.Errorf("etcd does not say that %s is to reboot", host)
		}
		f.do(func() { f.away[host] = "it reboots" })
		time.AfterFunc(40*time.Second, func() {
			f.do(func() {
				delete(f.away, host)
				f.boots[host]++
				f.reborn[host] = time.Now()
			})
		})
		return nil
	})
}

func (f *rolled) MoveLeader(ctx context.Context, to string) (string, error) {
	return "", f.call(ctx, func() error { f.do(func() { f.leader = strings.TrimPrefix(to, "id-") }); return nil })
}

func (f *rolled) Load(ctx context.Context) (r *rollout.Rollout, err error) {
	return f.stored, f.call(ctx, func() error { return nil })
}

func (f *rolled) Change(ctx context.Context, id string, next func(rollout.Rollout) rollout.Rollout) error {
	return f.call(ctx, func() error {
		if f.stored.ID == id {
			r := next(*f.stored)
			f.stored = &r
			f.whys = append(f.whys, r.Why)
			f.ended.Store(r.State != rollout.Running)
		}
		return nil
	})
}

func (f *rolled) Begin(_ context.Context, r rollout.Rollout) error { f.stored = &r; return nil }

// rolledMembers moves the leader, and rolledMoves has no history.
type rolledMembers struct {
	Members
	*rolled
}

func (m rolledMembers) MoveLeader(ctx context.Context, to string) (string, error) {
	return m.rolled.MoveLeader(ctx, to)
}

type rolledMoves struct{}

func (rolledMoves) Record(context.Context, membership.LeaderMove) error { return nil }

// rollouts are those of one controller.
func (f *rolled) rollouts() *Rollouts {
	g := f.gatherer()
	g.Agents, g.Cluster, g.Book = f, f, f
	return &Rollouts{
		Maintainer: &Maintainer{
			Look: g.Gather,
			Hold: func(ctx context.Context, purpose string, do func(context.Context, *Operator) error) error {
				f.held = append(f.held, purpose)
				return do(ctx, &Operator{Journal: &f.lease, Members: rolledMembers{rolled: f}, Hosts: f, Leaders: rolledMoves{}})
			},
			Place: f, Tell: func(string) {},
		},
		Workloads: f.pods,
		Store:     f, Due: func(*rollout.Rollout) *rollout.Rollout { return nil },
		Round: 5 * period, Idle: 5 * period, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	}
}

// lead has a controller lead until it is killed, or the rollout has ended.
func (f *rolled) lead(t *testing.T) {
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	f.kill = kill
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil && !f.ended.Load() {
			time.Sleep(5 * period)
		}
		kill()
	}()
	if err := f.rollouts().Run(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	<-ended
}

// newRolled has a rollout of reboots that has just begun.
func newRolled(t *testing.T) *rolled {
	f := &rolled{testFleet: newTestFleet(period, 3, 0), leader: "h1", boots: map[string]int{},
		pods: func(rollout.Rollout) Workloads { return nil }}
	time.Sleep(2 * whole)
	g := f.gatherer()
	g.Agents, g.Cluster, g.Book = f, f, f
	in, err := g.Gather(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r := rollout.New(in, rollout.Rollout{Work: rollout.RebootHost, By: "anna", For: fitness.Duration(time.Hour),
		Soak: fitness.Duration(time.Minute)})
	f.stored = &r
	return f
}

// A host gets its order only while the Lease is held: the process may have been frozen since its look.
func TestNoOrderWithoutTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.lease.unchecked = 1 // h2 does not lead, so the first check is the one before its order
		f.lead(t)
		refused := slices.ContainsFunc(f.whys, func(why string) bool { return strings.Contains(why, errLeaseUnconfirmed.Error()) })
		if !refused || f.stored.State != rollout.Done || !slices.Equal([]int{f.boots["h1"], f.boots["h2"], f.boots["h3"]}, []int{1, 1, 1}) {
			t.Errorf("%q; %+v; boots %v", f.whys, f.stored, f.boots)
		}
	})
}

// After a long pause the next host gets its whole timeout.
func TestRolloutWaitsAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.stored.Moved = f.stored.Moved.Add(-3 * time.Hour)
		resumed := membership.Say{By: "ben", At: time.Now()}
		f.entries.Say = func(p *membership.Policy) { p.Paused = &resumed }
		f.away["h3"] = "it sleeps"
		if _, did, err := f.rollouts().Step(t.Context()); err != nil || !strings.HasPrefix(did, "wait h2") {
			t.Errorf("%s, %v", did, err)
		}
	})
}

// ended is somebody who ends the downtime while the pods move away.
type ended struct{ *rolled }

func (e ended) Drain(context.Context, string, string, func(string)) error { e.down = nil; return nil }
func (e ended) Uncordon(context.Context, string, string) error            { return nil }

// cordons are the Nodes that take no pods now.
type cordons map[string]bool

func (c cordons) Drain(_ context.Context, host, _ string, _ func(string)) error {
	c[host] = true
	return nil
}
func (c cordons) Uncordon(_ context.Context, host, _ string) error { delete(c, host); return nil }

// The controller that ends a downtime may have other settings than the one that began it.
func TestRolloutUncordons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, nodes := newRolled(t), cordons{}
		f.pods = func(r rollout.Rollout) Workloads {
			if r.NoDrain {
				return nil
			}
			return nodes
		}
		f.lead(t)
		if f.stored.State != rollout.Done || len(f.boots) != 3 || len(nodes) > 0 {
			t.Errorf("%+v; still cordoned: %v", f.stored, nodes)
		}
	})
}

// A host may be switched off only while it has the fleet's place, or two could be off at once.
func TestNoHostGoesDownWithoutThePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		m := f.rollouts().Maintainer
		want := membership.Downtime{Host: "h2", By: "anna"}
		if d, err := m.Down(t.Context(), want, time.Hour, nil); err != nil || f.down == nil || f.down.ID() != d.ID() {
			t.Fatalf("%+v, %v", d, err)
		}
		f.down, m.Workloads = nil, ended{f}
		if _, err := m.Down(t.Context(), want, time.Hour, nil); err == nil || !strings.Contains(err.Error(), "somebody has ended its downtime") {
			t.Errorf("it may be switched off: %v", err)
		}
	})
}

// apart is an API server that does not answer when the pods are to move, or later.
type apart struct {
	takes time.Duration
	err   error
}

func (a apart) Drain(context.Context, string, string, func(string)) error {
	time.Sleep(a.takes)
	return a.err
}
func (a apart) Uncordon(context.Context, string, string) error { return a.err }

// The time of a downtime begins when the pods have moved. If they cannot, the place is free again.
func TestDownWithPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		m := f.rollouts().Maintainer
		m.Workloads = apart{takes: 10 * time.Minute}
		want := membership.Downtime{Host: "h2", By: "anna"}
		d, err := m.Down(t.Context(), want, 5*time.Minute, nil)
		if err != nil || time.Until(d.Until).Round(time.Minute) != 5*time.Minute || f.down == nil || *f.down != d {
			t.Errorf("%v; %+v, written: %+v", err, d, f.down)
		}
		f.down, m.Workloads = nil, apart{err: errors.New("no answer")}
		if d, err := m.Down(t.Context(), want, time.Hour, nil); err == nil || d.Host != "" || f.down != nil {
			t.Errorf("%v; %+v, written: %+v", err, d, f.down)
		}
		f.down = &d // from an earlier answer
		if err := m.Undo(t.Context(), d); err != nil || f.down != nil {
			t.Errorf("%v; written: %+v", err, f.down)
		}
	})
}

// slowly restarts h2, and h3 fails meanwhile.
type slowly struct {
	*armed
	orders int
}

func (s *slowly) Order(context.Context, string, membership.Order) error {
	s.orders++
	s.unspared = errors.New("h3 does not answer")
	return fmt.Errorf("%w: it goes on", ErrUnknown)
}

// A restart that nobody saw end is not ordered again while the others cannot do without the host.
func TestRestartIsRepeatedOnlyIfTheOthersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &slowly{armed: &armed{}}
		o := Operator{Journal: f.armed, Members: members{f: f.armed}, Hosts: f}
		if err := o.Restart(t.Context(), "h2", "id-h2", "a test"); !errors.Is(err, ErrUnknown) || f.orders != 1 {
			t.Errorf("%v after %d orders", err, f.orders)
		}
	})
}

// Without a snapshot no host goes down. The owner is told why, and the rollout does not try again and again.
func TestNoRolloutWithoutASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.full = errors.New("the disk is full")
		f.lead(t)
		if f.saved != 1 || len(f.boots) != 0 || f.down != nil || f.stored.State != rollout.Stopped ||
			!strings.Contains(f.stored.Why, "the disk is full") {
			t.Errorf("%+v; boots %v, down %v", f.stored, f.boots, f.down)
		}
	})
}

// The snapshot of a big database takes some minutes.
func TestRolloutWaitsForItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.saves = time.Now().Add(20 * time.Minute)
		f.lead(t)
		if f.whys[0] != "the controller waits for the Lease" || f.whys[1] != "h2 saves a snapshot" ||
			f.stored.State != rollout.Done || len(f.boots) != 3 || f.saved < 20 {
			t.Errorf("%q; %+v; boots %v, %d orders", f.whys, f.stored, f.boots, f.saved)
		}
	})
}

// A rollout that is stopped during its snapshot takes no host down.
func TestRolloutStopsDuringItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.saves = time.Now().Add(20 * time.Minute)
		f.stopBy = "ben"
		f.lead(t)
		if f.stored.State != rollout.Stopped || f.stored.Why != "stopped by ben" || len(f.boots) != 0 || f.down != nil {
			t.Errorf("%+v; boots %v, down %v", f.stored, f.boots, f.down)
		}
	})
}

// A leader does not move for a reboot that the host's settings do not allow.
func TestNoRolloutWhereSettingsForbidIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.barred = true
		f.lead(t)
		if len(f.boots) != 0 || f.down != nil || f.leader != "h1" || f.stored.State != rollout.Stopped ||
			!strings.Contains(f.stored.Why, "agent.reboot is not true in the settings of h2") {
			t.Errorf("%+v; boots %v, down %v, %s leads", f.stored, f.boots, f.down, f.leader)
		}
	})
}

// TestRolloutsAreContinued kills the controller before and after each of its calls. The next one always
// finishes: every host has rebooted, never two at once, and the place is free.
func TestRolloutsAreContinued(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for killAt, last := 0, 1; killAt <= last; killAt++ {
		synctest.Test(t, func(t *testing.T) {
			f := newRolled(t)
			f.killAt = killAt
			for range 3 {
				f.lead(t)
			}
			if killAt == 0 {
				last = f.calls
				if f.saved != 1 || !slices.Equal([]int{f.boots["h1"], f.boots["h2"], f.boots["h3"]}, []int{1, 1, 1}) {
					t.Errorf("%d snapshots, %v", f.saved, f.boots)
				}
			}
			if f.stored.State != rollout.Done || len(f.boots) != 3 || f.saved == 0 || f.down != nil {
				t.Errorf("killed at call %d of %d: %+v; boots %v, down %v", killAt, last, f.stored, f.boots, f.down)
			}
		})
	}
}

func TestRestoredRolloutStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newRolled(t)
		f.book.clusterID = "before the restore"
		f.lead(t)
		if f.stored.State != rollout.Stopped || f.stored.Why != rollout.StopRestored().Why || f.saved > 0 || len(f.boots) > 0 {
			t.Errorf("%+v after %d snapshots and the boots %v", f.stored, f.saved, f.boots)
		}
	})
}

// The owner accepts a restored cluster after a round has loaded the rollout, and before it looks.
func TestRolloutStoppedDuringARound(t *testing.T) {
	for _, snapshot := range []string{"", "h1"} {
		synctest.Test(t, func(t *testing.T) {
			f := newRolled(t)
			f.stored.Snapshot, f.stored.Work = snapshot, rollout.RestartEtcd
			loaded := *f.stored
			f.stored = new(loaded.Done(rollout.StopRestored(), time.Now(), "", false))
			c := Rollouts{Store: f, Log: slog.New(slog.DiscardHandler)} // without a Maintainer, any order panics
			in := membership.Inputs{View: f.Observe(t.Context()), Policy: membership.Policy{Flavour: membership.External}}
			err := c.executeStep(t.Context(), loaded, in, rollout.Step{Do: rollout.MoveBegin, Host: "h2"})
			if err == nil || f.stored.Current() != nil || f.stored.Why != rollout.StopRestored().Why {
				t.Errorf("error %v, stored %+v", err, f.stored)
			}
		})
	}
}
