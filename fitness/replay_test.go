package fitness

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// steadySeries is a series with one sample per period and the context to read it at its end. NaN
// stands for a failed sample, +Inf for a lost one.
func steadySeries(s Signal, values []float64) (Series, Context) {
	out := Series{Signal: s}
	at := t0
	for i, v := range values {
		at = at.Add(3 * time.Second)
		m := Sample{Seq: uint64(i + 1), At: at.UnixMicro(), Value: v}
		switch {
		case v == lost:
			m.State, m.Value = Lost, 0
		case v != v:
			m.State, m.Value = Failed, 0
		}
		out.Samples = append(out.Samples, m)
	}
	l := DefaultLimits()
	l.ElectionTimeout = Duration(5 * time.Second)
	return out, Context{Host: "h1", Now: at, Period: 3 * time.Second, Limit: l.For(s, 0)}
}

func repeat(n int, v float64) []float64 { return slices.Repeat([]float64{v}, n) }

// countWholeEvaluations replays the values and counts the evaluations at which the band has held whole. It
// does not read after each sample. TestReplayIsRead shows that this makes no difference.
func countWholeEvaluations(s Signal, values []float64, bounds []Bound, band Band) int {
	series, c := steadySeries(s, values)
	series.Bounds = bounds
	p, n := newReplay(series, c), 0
	for _, m := range series.Samples {
		p.addSample(m)
		if p.band == band && p.held >= Whole {
			n++
		}
	}
	return n
}

var goodAndBad = []struct {
	signal    Signal
	good, bad float64
}{
	{RTT, 0.020, 0.600},
	{RTT, 0.250, lost},
	{WALFsync, 0.002, 0.010},
	{BackendCommit, 0.002, 3},
	{Memory, 4 << 30, 1 << 30},
	{Stability, 0, 1},
}

// A burst shorter than a window never counts as bad for a whole window, wherever it begins.
func TestBurst(t *testing.T) {
	for _, c := range goodAndBad {
		for _, burst := range []int{1, 2, 3, 4, 10, 60, 98, 99} {
			step := 1
			if c.bad != 0.600 {
				step = 13 // every offset once is enough, the replay is the same
			}
			for offset := 0; offset <= 2*WindowSize; offset += step {
				values := slices.Concat(repeat(offset, c.good), repeat(burst, c.bad), repeat(WindowSize, c.good))
				if n := countWholeEvaluations(c.signal, values, nil, Over); n != 0 {
					t.Fatalf("%s: a burst of %d at %d is unfit for a whole window at %d evaluations, want none", c.signal, burst, offset, n)
				}
				values = slices.Concat(repeat(offset, c.bad), repeat(burst, c.good), repeat(WindowSize, c.bad))
				if n := countWholeEvaluations(c.signal, values, nil, Under); n != 0 {
					t.Fatalf("%s: %d good samples at %d are fit for a whole window at %d evaluations, want none", c.signal, burst, offset, n)
				}
			}
		}
	}
}

// 500 bad samples in a row count as bad for a whole window, and 500 good ones as good, from an
// exact evaluation on.
func TestLongBad(t *testing.T) {
	for _, c := range goodAndBad {
		// A p99 ignores one outlier. So it shows the second bad sample, and is good again at
		// the 99th good one. Where every sample counts, these are the first and the 100th.
		over, under := 201, 298
		if c.signal == Memory || c.signal == Stability {
			over, under = 200, 299
		}
		for offset := range WindowSize {
			before := WindowSize + offset
			bad := slices.Concat(repeat(before, c.good), repeat(500, c.bad))
			if n := countWholeEvaluations(c.signal, bad, nil, Over); n != 500-over+1 {
				t.Fatalf("%s: 500 bad samples at %d: whole at the last %d, want at %d, from bad sample %d on", c.signal, before, n, 500-over+1, over)
			}
			good := slices.Concat(repeat(before, c.bad), repeat(500, c.good))
			if n := countWholeEvaluations(c.signal, good, nil, Under); n != 500-under+1 {
				t.Fatalf("%s: 500 good samples at %d: whole at the last %d, want at %d, from good sample %d on", c.signal, before, n, 500-under+1, under)
			}
		}
	}
}

// etcd's histogram covers a window, so it shows a burst for one window longer than the burst
// lasts. That must not count as whole either, even if nobody reads the histogram again for a
// while.
func TestBurstInHistogram(t *testing.T) {
	for _, bad := range []float64{0.002, 0.030} { // the probe sees nothing of it, or the same
		for every := 1; every <= BoundEvery+3; every++ {
			for phase := range every {
				for _, stop := range []int{0, 100, 198, 199, 400} {
					const offset, burst = 250, 99
					values := slices.Concat(repeat(offset, 0.002), repeat(burst, bad), repeat(400, 0.002))
					series, _ := steadySeries(WALFsync, values)
					var bounds []Bound
					for i, m := range series.Samples[:offset+stop] {
						b := Bound{At: m.At, Lo: 0.001, Hi: 0.002, N: 500}
						if i >= offset && i < offset+burst+WindowSize-1 {
							b.Lo, b.Hi = 0.016, 0.032
						}
						if i%every == phase {
							bounds = append(bounds, b)
						}
					}
					if n := countWholeEvaluations(WALFsync, values, bounds, Over); n != 0 {
						t.Errorf("probe says %v, histogram read every %d at %d until %d: whole at %d evaluations, want none", bad, every, phase, stop, n)
					}
				}
			}
		}
	}
	values := repeat(400, 0.002)
	series, _ := steadySeries(WALFsync, values)
	var bounds []Bound
	for i := 0; i < len(series.Samples); i += BoundEvery {
		bounds = append(bounds, Bound{At: series.Samples[i].At, Lo: 0.016, Hi: 0.032, N: 500})
	}
	// The first evaluation is at sample 100; the read at sample 301 is the first
	// after the 200th.
	if n := countWholeEvaluations(WALFsync, values, bounds, Over); n != 400-300 {
		t.Errorf("a histogram that says so for 400 samples: whole at %d evaluations, want from sample 301 on", n)
	}
}

// A series that crosses both limits in every window never moves a vote.
func TestSwinging(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := goodAndBad[rapid.IntRange(0, len(goodAndBad)-1).Draw(t, "signal")]
		var values []float64
		for len(values) < 3000 {
			// The p99 is over during each bad spell, and under again after 99 good samples. So
			// 297 good samples would make the host fit for a whole window: the first bad one
			// after them passes as the one outlier.
			values = append(values, repeat(rapid.IntRange(2, 99).Draw(t, "bad"), c.bad)...)
			values = append(values, repeat(rapid.IntRange(100, 296).Draw(t, "good"), c.good)...)
		}
		if over, under := countWholeEvaluations(c.signal, values, nil, Over), countWholeEvaluations(c.signal, values, nil, Under); over+under > 0 {
			t.Fatalf("whole at %d evaluations over and %d under, want none", over, under)
		}
	})
}

// naiveRead is a second, simple Read for series without silence. It makes every evaluation from
// a sorted copy of the 100 samples.
func naiveRead(s Series, c Context) (Band, int) {
	var counted naiveWindow
	var bands []Band
	for _, m := range s.Samples {
		timed := s.Signal == RTT || s.Signal == WALFsync || s.Signal == BackendCommit
		if timed && m.Late > float64(c.Limit.Candidate) {
			continue
		}
		v := m.Value
		if m.State == Lost {
			v = lost
		}
		if m.State == Failed || m.State == Lost && s.Signal != RTT {
			v = failed
		}
		counted = append(counted, v)
		band, n := Unknown, counted.numbers()
		if len(n) == WindowSize {
			switch s.Signal {
			case RTT:
				band = Under
				if n[98] > 0.25 {
					band = Between
				}
				if n[98] > 0.5 {
					band = Over
				}
			case WALFsync:
				band = map[bool]Band{true: Over, false: Under}[n[98] >= 0.01]
			case Memory:
				band = map[bool]Band{true: Over, false: Under}[n[0] < 2<<30]
			case Stability:
				band = map[bool]Band{true: Over, false: Under}[n[99] > 0]
			}
		}
		bands = append(bands, band)
	}
	held := 0
	for i := len(bands) - 1; i >= 0 && bands[i] == bands[len(bands)-1] && held < Whole; i-- {
		held++
	}
	if len(bands) == 0 || bands[len(bands)-1] == Unknown {
		return Unknown, 0
	}
	return bands[len(bands)-1], held
}

func TestReadAgainstDumb(t *testing.T) {
	values := map[Signal][]float64{
		RTT:       {0.02, 0.25, 0.26, 0.5, 0.51, lost},
		WALFsync:  {0.002, 0.00999, 0.01, 0.03, lost},
		Memory:    {4 << 30, 2 << 30, 2<<30 - 1, lost},
		Stability: {0, 1, 2},
	}
	rapid.Check(t, func(t *rapid.T) {
		signal := rapid.SampledFrom([]Signal{RTT, WALFsync, Memory, Stability}).Draw(t, "signal")
		var v []float64
		for len(v) < SeriesSize {
			n, at := rapid.IntRange(1, 250).Draw(t, "run"), rapid.IntRange(0, len(values[signal])-1).Draw(t, "value")
			v = append(v, repeat(n, values[signal][at])...)
		}
		v = v[:SeriesSize]
		if rapid.Bool().Draw(t, "fails") {
			v[rapid.IntRange(0, SeriesSize-1).Draw(t, "failed")] = failed
		}
		s, c := steadySeries(signal, v)
		for range rapid.IntRange(0, 50).Draw(t, "late samples") {
			s.Samples[rapid.IntRange(0, SeriesSize-1).Draw(t, "late")].Late = rapid.SampledFrom([]float64{0.009, 0.25, 0.3}).Draw(t, "by")
		}
		for i := len(s.Samples) - 1; s.Samples[i].Late > 0; i-- {
			s.Samples[i].Late = 0 // or the series is stale
		}
		r := Read(s, c)
		if band, held := naiveRead(s, c); r.Band != band || r.Held != held {
			t.Fatalf("%s held %d, want %s held %d", r.Band, r.Held, band, held)
		}
	})
}

// drawSeries makes random series that no working agent sends.
func drawSeries(t *rapid.T) (Series, Context) {
	signal := rapid.SampledFrom([]Signal{RTT, WALFsync, BackendCommit, Memory, Stability, Clock, "unheard"}).Draw(t, "signal")
	s, c := steadySeries(signal, repeat(rapid.SampledFrom([]int{0, 1, 99, 100, 101, 250, 500}).Draw(t, "n"), rapid.SampledFrom([]float64{0, 0.02, 1, 4 << 30}).Draw(t, "base")))
	s.Error = rapid.SampledFrom([]string{"", "", "no space left on device"}).Draw(t, "error")
	for range rapid.IntRange(0, 20).Draw(t, "strange samples") {
		if len(s.Samples) == 0 {
			break
		}
		m := &s.Samples[rapid.IntRange(0, len(s.Samples)-1).Draw(t, "i")]
		switch rapid.IntRange(0, 5).Draw(t, "what") {
		case 0:
			m.At += rapid.Int64().Draw(t, "shift")
		case 1:
			m.At += rapid.Int64Range(-20e6, 20e6).Draw(t, "shift")
		case 2:
			m.Value = rapid.Float64Range(-1e300, 1e300).Draw(t, "value")
		case 3:
			m.State = rapid.SampledFrom([]State{Lost, Failed, "new"}).Draw(t, "state")
		case 4:
			m.Late = rapid.Float64Range(-1, 10).Draw(t, "late")
		case 5:
			b := Bound{At: m.At, Lo: Figure(rapid.Float64Range(0, 1).Draw(t, "lo")), Hi: Inf, N: rapid.Uint64().Draw(t, "count")}
			s.Bounds = append(s.Bounds, b)
		}
	}
	if rapid.Bool().Draw(t, "not before") {
		c.NotBefore = t0.Add(time.Duration(rapid.IntRange(-1, 900).Draw(t, "s")) * time.Second)
	}
	c.Now = c.Now.Add(time.Duration(rapid.IntRange(-20, 20).Draw(t, "now")) * time.Second)
	c.Period = rapid.SampledFrom([]time.Duration{3 * time.Second, 0, time.Hour}).Draw(t, "period")
	return s, c
}

// TestReadProperties checks what must be true of any reading.
func TestReadProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, c := drawSeries(t)
		r := Read(s, c)
		if err := checkReading(r); err != nil {
			t.Fatal(err)
		}

		// The order of samples and duplicates do not matter.
		seed := rapid.Uint64().Draw(t, "seed")
		shuffled := s
		shuffled.Samples = slices.Concat(s.Samples, s.Samples[len(s.Samples)/2:])
		shuffled.Bounds = slices.Clone(s.Bounds)
		slices.SortFunc(shuffled.Bounds, func(a, b Bound) int { return int(a.N>>33) - int(b.N>>33) })
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(shuffled.Samples), func(i, j int) {
			shuffled.Samples[i], shuffled.Samples[j] = shuffled.Samples[j], shuffled.Samples[i]
		})
		if got := Read(shuffled, c); !cmp.Equal(got, r) {
			t.Fatalf("in another order:\n%s", cmp.Diff(r, got))
		}

		// Samples older than the series do not matter either.
		short := s
		short.Samples = s.Samples[max(0, len(s.Samples)-SeriesSize):]
		if got := Read(short, c); !cmp.Equal(got, r) {
			t.Fatalf("only the newest %d samples:\n%s", SeriesSize, cmp.Diff(r, got))
		}
	})
}

// checkReading tells what is wrong with a reading, without regard to its series.
func checkReading(r Reading) error {
	_, err := json.Marshal(r)
	switch {
	case err != nil:
		return fmt.Errorf("cannot be written: %w", err)
	case r.Held < 0 || r.Held > Whole || r.Count < 0 || r.Count > WindowSize || r.Lost > r.Count:
		return fmt.Errorf("held %d, count %d, lost %d", r.Held, r.Count, r.Lost)
	case r.Band == Unknown && (r.Held != 0 || r.Whole() || r.DecidedBy != "" || r.Note == ""):
		return fmt.Errorf("unknown, held %d, by %q, note %q: unknown is never held, never decided and never without a reason", r.Held, r.DecidedBy, r.Note)
	case r.Band != Unknown && (r.Count != WindowSize || r.DecidedBy == "" || r.Note != "" && r.LostNow == 0):
		return fmt.Errorf("%s of %d samples by %q, note %q", r.Band, r.Count, r.DecidedBy, r.Note)
	case r.Since.IsZero():
		return fmt.Errorf("no since")
	}
	return nil
}

// Three readers get the same result: one that never stopped, one that reads after each sample,
// and one that starts with a series of three windows.
func TestReplayIsRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var v []float64
		for len(v) < 700 {
			v = append(v, repeat(rapid.IntRange(1, 250).Draw(t, "run"), rapid.SampledFrom([]float64{0.02, 0.3, 0.6, lost, failed}).Draw(t, "value"))...)
		}
		s, c := steadySeries(RTT, v)
		p := newReplay(s, c)
		for i, m := range s.Samples {
			p.addSample(m)
			if i%17 != 0 {
				continue
			}
			c.Now = m.Time()
			prefix := s
			prefix.Samples = s.Samples[:i+1]
			late := s
			late.Samples = s.Samples[max(0, i+1-3*WindowSize) : i+1]
			r, l := Read(prefix, c), Read(late, c)
			if r.Band != p.band || r.Held != p.held || l.Band != r.Band || l.Held != r.Held || l.Figure != r.Figure {
				t.Fatalf("at sample %d: never stopped %s held %d, reads %s held %d, came late %s held %d", i, p.band, p.held, r.Band, r.Held, l.Band, l.Held)
			}
		}
	})
}

func TestReadAllocates(t *testing.T) {
	s, c := steadySeries(RTT, repeat(SeriesSize, 0.02))
	if n := testing.AllocsPerRun(100, func() { Read(s, c) }); n != 0 {
		t.Errorf("reading a series allocates %v times, want 0: a round reads thousands", n)
	}
}

// If two samples or two reads of a histogram have the same time, their order in the report must
// not matter.
func TestReadOfTwoFromOneMoment(t *testing.T) {
	s, c := steadySeries(WALFsync, repeat(100, 0.002))
	at := s.Samples[99].At
	few, many := Bound{At: at, Lo: 0.032, Hi: 0.064, N: 5}, Bound{At: at, Lo: 0.032, Hi: 0.064, N: 500}
	for _, bounds := range [][]Bound{{few, many}, {many, few}} {
		s.Bounds = bounds
		if r := Read(s, c); r.Band != Under || r.DecidedBy != "probe" || r.Histogram.N != 5 {
			t.Errorf("%v: %s by %s, the histogram has %d", bounds, r.Band, r.DecidedBy, r.Histogram.N)
		}
	}
}

func TestLately(t *testing.T) {
	for _, c := range []struct {
		name   string
		signal Signal
		values []float64
		want   [2]Figure
	}{
		{"too few", RTT, repeat(19, 1), [2]Figure{}},
		{"as many as it takes", RTT, append(repeat(10, 1), repeat(10, 2)...), [2]Figure{2, 1}},
		{"only the newest count", RTT, append(repeat(300, 9), append(repeat(10, 1), repeat(10, 2)...)...), [2]Figure{2, 1}},
		{"four of ten change nothing", RTT, append(repeat(16, 1), repeat(4, 9)...), [2]Figure{1, 1}},
		{"half of them do", RTT, append(repeat(15, 1), repeat(5, 9)...), [2]Figure{9, 1}},
		{"lost pings are slow", RTT, append(repeat(10, 1), repeat(10, lost)...), [2]Figure{Inf, 1}},
		{"a failed probe says nothing", WALFsync, append(repeat(19, 1), -1), [2]Figure{}},
		{"memory is not timed", Memory, repeat(100, 1), [2]Figure{}},
	} {
		if got := Read(steadySeries(c.signal, c.values)).Lately; got != c.want {
			t.Errorf("%s: %v; want %v", c.name, got, c.want)
		}
	}
}
