package control

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// crashingFleet is a K3s fleet with default settings, in which h3 becomes slow and its etcd exits.
type crashingFleet struct {
	*testFleet
	signal           fitness.Signal // WALFsync for a slow disk, RTT for a slow link
	slowFrom, slowTo time.Time
	exits            []time.Time
	leader           string
}

const (
	noon = 12 * time.Hour
	// downTime is how long etcd is silent after an exit.
	downTime = 15 * time.Second
	// saveTime is how long a scheduled snapshot takes.
	saveTime = 10 * time.Second
)

// snapshotTimes are those of the default schedule: noon, and a jitter of up to ten minutes.
var snapshotTimes = map[string]time.Duration{"h1": noon + 2*time.Minute, "h2": noon + 5*time.Minute, "h3": noon + 9*time.Minute}

// newCrashingFleet returns a fleet that has run since midnight, when a synctest bubble begins.
func newCrashingFleet(signal fitness.Signal, leader string, slowFrom time.Duration) *crashingFleet {
	f := &crashingFleet{testFleet: newTestFleet(3*time.Second, 3, 1), signal: signal, leader: leader}
	f.recorded, f.slowFrom, f.slowTo = true, f.start.Add(slowFrom), f.start.Add(24*time.Hour)
	return f
}

// etcdAt returns when h3's etcd last started, and whether it is down.
func (f *crashingFleet) etcdAt(now time.Time) (started time.Time, isDown bool) {
	started = f.start
	for _, exit := range f.exits {
		if back := exit.Add(downTime); !now.Before(back) {
			started = back
		} else if !now.Before(exit) {
			isDown = true
		}
	}
	return started, isDown
}

func (f *crashingFleet) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	r, err := f.testFleet.Pull(ctx, host, after)
	for _, s := range r.Series {
		if host == "h3" || s.Peer == "h3" {
			f.spoil(s)
		}
	}

	now := time.Now()
	r.Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
	if !slices.Contains(f.voters, host) {
		return r, err
	}
	r.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true, Grade: fitness.Full}
	r.Facts.Member = &fitness.MemberFacts{Started: f.start.UnixMicro()}
	next := f.start.Add(snapshotTimes[host])
	if now.Sub(next) > saveTime {
		next = next.Add(12 * time.Hour)
	}
	r.Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: next.UnixMicro(), Running: !now.Before(next)}
	if started, isDown := f.etcdAt(now); host == "h3" && isDown {
		r.Facts.Member = nil
	} else if host == "h3" {
		r.Facts.Member.Started = started.UnixMicro()
	}
	return r, err
}

// spoil puts h3's trouble and its restarts into the new samples of a series. The record stays as good as it was, so it
// cannot speed up the swap.
func (f *crashingFleet) spoil(s fitness.Series) {
	for i, m := range s.Samples {
		at := time.UnixMicro(m.At)
		started, _ := f.etcdAt(at)
		switch {
		case s.Signal == fitness.Stability && started.After(f.start) && at.Sub(started) < f.period:
			s.Samples[i].Value = 1
		case s.Signal == f.signal && at.After(f.slowFrom) && !at.After(f.slowTo):
			s.Samples[i].Value = 0.6
		}
	}
}

func (f *crashingFleet) Observe(ctx context.Context) membership.View {
	v := f.testFleet.Observe(ctx)
	_, isDown := f.etcdAt(time.Now())
	for i := range v.Members {
		v.Members[i].Leader = "id-" + f.leader
		if isDown {
			v.Members[i].Leader = "id-h1"
		}
	}
	v.Members[2].Responding = !isDown
	return v
}

// runUntilPlan decides in every round, from when h3 becomes slow. It returns the first plan or the last decision, and
// how long that took.
func (f *crashingFleet) runUntilPlan(t *testing.T, timeout time.Duration) (d membership.Decision, took time.Duration) {
	t.Helper()
	g := f.gatherer()
	g.Agents, g.Cluster = f, f
	g.Policy.Mode, g.Policy.Flavour, g.Policy.Soak = membership.Active, membership.K3s, fitness.Duration(30*time.Second)
	g.Policy.Limits.ElectionTimeout = fitness.Duration(5 * time.Second)
	for wait := time.Until(f.slowFrom); d.Plan == nil && took < timeout; wait = f.period {
		in, err := g.Gather(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		d, took = membership.Decide(in), time.Since(f.slowFrom)
		g.Remember(d)
		time.Sleep(wait)
	}
	if _, isDown := f.etcdAt(d.At); d.Plan != nil && isDown {
		t.Fatalf("a plan while h3's etcd does not answer:\n%s", d)
	}
	return d, took
}

// The clock of a synctest bubble is exact, so the 12 minutes are a property of the rules and not of this machine.
func TestCrashesDoNotDelayTheSwap(t *testing.T) {
	const every = 3 * time.Minute
	step := 10 * time.Second
	if testing.Short() {
		step = 90 * time.Second
	}
	var longest time.Duration
	for _, c := range []struct {
		signal   fitness.Signal
		leader   string
		slowFrom time.Duration
	}{
		{fitness.WALFsync, "h1", 6 * time.Hour},
		{fitness.WALFsync, "h1", noon - 11*time.Minute},
		{fitness.WALFsync, "h3", noon - 6*time.Minute},
		{fitness.RTT, "h1", noon - 3*time.Minute},
	} {
		for first := time.Second; first < every; first += step {
			t.Run(fmt.Sprintf("%s from %s, %s leads, first exit after %s", c.signal, c.slowFrom, c.leader, first), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newCrashingFleet(c.signal, c.leader, c.slowFrom)
					for i := range 10 {
						f.exits = append(f.exits, f.slowFrom.Add(first+time.Duration(i)*every))
					}
					d, took := f.runUntilPlan(t, 12*time.Minute)
					if longest = max(longest, took); d.Plan == nil || d.Plan.Out != "h3" || d.Plan.In != "h4" {
						t.Errorf("after %s: %s", took, d)
					}
				})
			})
		}
	}
	t.Logf("the latest plan came after %s", longest)
}

func TestBurstAndRestartMoveNoVote(t *testing.T) {
	for _, burst := range []time.Duration{0, 297 * time.Second} {
		for _, exit := range []time.Duration{time.Minute, 280 * time.Second, 9 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				f := newCrashingFleet(fitness.WALFsync, "h1", 6*time.Hour)
				f.slowTo, f.exits = f.slowFrom.Add(burst), []time.Time{f.slowFrom.Add(exit)}
				if d, took := f.runUntilPlan(t, 20*time.Minute); d.Plan != nil {
					t.Errorf("a burst of %s, an exit after %s; after %s: %s", burst, exit, took, d)
				}
			})
		}
	}
}
