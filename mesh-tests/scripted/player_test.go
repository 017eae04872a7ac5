package scripted

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/service/agent"
)

const ms = time.Millisecond

// series keeps what a player adds.
type series struct {
	signal               fitness.Signal
	peer                 string
	appended, backfilled []fitness.Sample
}

func (s *series) Name() (fitness.Signal, string) { return s.signal, s.peer }
func (s *series) Append(v fitness.Sample) int    { s.appended = append(s.appended, v); return 0 }
func (s *series) Backfill(v fitness.Sample)      { s.backfilled = append(s.backfilled, v) }

// rig stands in for the agent of h1. Its period is one second, and its clock starts at 0.
type rig struct {
	agent.Sampler
	t       *testing.T
	machine agent.Machine
	file    *File
	now     time.Duration
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRig(t *testing.T, script Script) *rig {
	file, err := Create(t.TempDir(), script)
	must(t, err)
	t.Setenv(Variable, file.Path)
	o := agent.Options{Host: "h1", Config: agent.Config{Period: fitness.Duration(time.Second)}, Log: slog.New(slog.DiscardHandler)}
	must(t, Attach(&o))
	r := &rig{Sampler: o.Probes.Sampler, t: t, machine: o.Probes.Machine, file: file}
	r.Start(r.clock, agent.Pace{})
	return r
}

func (r *rig) clock() int64 { return r.now.Microseconds() }

// flushAt sets the clock, and checks which samples a flush then appends.
func (r *rig) flushAt(now time.Duration, s *series, want ...fitness.Sample) {
	r.t.Helper()
	r.now, s.appended = now, nil
	r.Flush(slices.Values([]agent.Series{s}))
	if !slices.Equal(s.appended, want) {
		r.t.Errorf("%s at %v: got %+v, want %+v", s.signal, now, s.appended, want)
	}
}

func (r *rig) wantFilled(s *series, with fitness.Sample) {
	r.t.Helper()
	if !slices.Equal(s.backfilled, slices.Repeat([]fitness.Sample{with}, fitness.SeriesSize)) {
		r.t.Errorf("%s is filled with %d of %+v, want %+v", s.signal, len(s.backfilled), slices.Compact(s.backfilled), with)
	}
}

func measured(at time.Duration, value float64) fitness.Sample {
	return fitness.Sample{At: at.Microseconds(), Value: value, State: fitness.Measured}
}

func TestAttachNeedsAScript(t *testing.T) {
	var o agent.Options
	t.Setenv(Variable, "")
	if err := Attach(&o); err != nil || !reflect.ValueOf(o).IsZero() {
		t.Errorf("without the variable: %+v, %v", o, err)
	}
	t.Setenv(Variable, filepath.Join(t.TempDir(), FileName))
	if err := Attach(&o); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the file: %v", err)
	}
}

func TestSeriesFillsAtItsFirstSuccess(t *testing.T) {
	r, s := newRig(t, Script{}), &series{signal: fitness.WALFsync}
	r.flushAt(1000*ms, s)
	r.Observe(s, fitness.Sample{State: fitness.Failed})
	r.flushAt(2000*ms, s, fitness.Sample{At: 2e6, State: fitness.Failed})
	r.Observe(s, fitness.Sample{Value: 9, Late: 3, State: fitness.Measured})
	r.flushAt(2500*ms, s)
	r.flushAt(4000*ms, s, measured(3000*ms, 0.001), measured(4000*ms, 0.001))
	r.wantFilled(s, measured(2500*ms, 0.001))
}

func TestSamplesFollowAChangedScript(t *testing.T) {
	r, s := newRig(t, Script{Every: 100 * ms}), &series{signal: fitness.RTT, peer: "h2"}
	r.Observe(s, measured(0, 9))
	r.flushAt(100*ms, s, measured(100*ms, 0.001))
	must(t, r.file.Change(func(s *Script) { s.Measured = []fitness.Signal{fitness.RTT} }))
	r.flushAt(200*ms, s, measured(200*ms, 9))
	slow := map[string]Host{"h1": {Delay: 2 * ms}, "h2": {DelayTo: map[string]time.Duration{"h1": 5 * ms}}}
	must(t, r.file.Change(func(s *Script) { *s = Script{Every: time.Hour, Hosts: slow} })) // a running agent ignores Every
	r.flushAt(300*ms, s, measured(300*ms, 0.008))
	must(t, os.Remove(r.file.Path))
	r.flushAt(400*ms, s, measured(400*ms, 0.008))
}

func TestOnlyALongPauseLeavesAGap(t *testing.T) {
	r, s := newRig(t, Script{Every: 4000 * ms}), &series{signal: fitness.Clock, peer: "h2"}
	r.Observe(s, measured(0, 7))
	r.flushAt(8000*ms, s, measured(4000*ms, 7), measured(8000*ms, 7))
	r.flushAt(16001*ms, s, measured(16001*ms, 7))
}

func TestEachRestartCountsOnce(t *testing.T) {
	r, s := newRig(t, Script{}), &series{signal: fitness.Stability}
	for _, restarts := range []float64{1, 2, 0} {
		r.Observe(s, measured(0, restarts))
	}
	r.flushAt(2000*ms, s, measured(1000*ms, 3), measured(2000*ms, 0))
	r.wantFilled(s, measured(2000*ms, 0))
}

func TestLostPingsStayLost(t *testing.T) {
	r, s := newRig(t, Script{}), &series{signal: fitness.RTT, peer: "h2"}
	lost := fitness.Sample{At: 1e6, Value: 4, State: fitness.Lost}
	inRow := []int{r.Observe(s, lost), r.Observe(s, lost), r.Observe(s, measured(0, 1)), r.Observe(s, lost)}
	if !slices.Equal(inRow, []int{1, 2, 0, 1}) {
		t.Errorf("lost in a row: %v", inRow)
	}
	r.flushAt(1000*ms, s, lost)
}

func TestRealProbesSlowDown(t *testing.T) {
	pace := func(round, facts, scrape, roster, ping time.Duration) agent.Pace {
		return agent.Pace{Round: round * ms, Facts: facts * ms, Scrape: scrape * ms, Roster: roster * ms, PingTimeout: ping * ms}
	}
	for _, c := range []struct {
		every            time.Duration
		configured, want agent.Pace
	}{
		{20 * ms, pace(20, 1000, 500, 200, 400), pace(500, 2000, 2000, 200, 4000)},
		{50 * ms, pace(50, 1000, 500, 500, 400), pace(500, 2000, 2000, 2000, 4000)},
		{40 * ms, pace(1000, 10000, 10000, 3000, 2500), pace(500, 10000, 10000, 3000, 4000)},
		{0, pace(1000, 10000, 10000, 3000, 5000), pace(1000, 10000, 10000, 3000, 5000)},
	} {
		r := newRig(t, Script{Every: c.every})
		c.want.DiskHang, c.want.IgnoreLoad, c.want.SkipReads = time.Hour, true, true
		if got := r.Start(r.clock, c.configured); got != c.want {
			t.Errorf("every %v: got %+v, want %+v", c.every, got, c.want)
		}
	}
}

func TestSymptomsOfABusyMachineAreDropped(t *testing.T) {
	for _, c := range []struct{ seen, want *fitness.Symptoms }{
		{nil, nil},
		{&fitness.Symptoms{Span: 9, Paused: 1}, nil},
		{&fitness.Symptoms{Span: 9, Paused: 1, Hung: 2}, &fitness.Symptoms{Span: 9, Hung: 2}},
		{&fitness.Symptoms{Load: fitness.Load{CPU: 1}, Leaderless: 2}, &fitness.Symptoms{Leaderless: 2}},
		{&fitness.Symptoms{Stalls: []fitness.DiskStall{{Count: 1}}, Restarts: 2}, &fitness.Symptoms{Restarts: 2}},
	} {
		if got := new(player).FilterSymptoms(c.seen); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %+v, want %+v", c.seen, got, c.want)
		}
	}
}

func TestMemoryFollowsTheScript(t *testing.T) {
	script := Script{Hosts: map[string]Host{"h1": {MemoryTotal: 400}}}
	if m, err := newRig(t, script).machine.Memory(t.Context()); err != nil || m.Total != 400 || m.Available != 300 {
		t.Errorf("scripted: %+v, %v", m, err)
	}
	script.Measured = []fitness.Signal{fitness.Memory}
	if m, err := newRig(t, script).machine.Memory(t.Context()); err != nil || m.Total <= 400 {
		t.Errorf("measured: %+v, %v", m, err)
	}
}
