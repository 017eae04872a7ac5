package fitness

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var recordNow = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func minutesAgo(n int) time.Time { return recordNow.Add(-time.Duration(n) * time.Minute) }

func TestReadRecord(t *testing.T) {
	c := Context{Now: recordNow, Period: 3 * time.Second, Limit: DefaultLimits().For(RTT, 0)}
	for _, tt := range []struct {
		name, windows   string // x is slow; the last window ends now
		excused         []Span
		want            Record
		often, repeated bool
	}{
		{"one burst", "..xx", nil, Record{Windows: 4, Over: 2, Spells: 1, Longest: 2, Streak: 2, Typical: 0.001, Tail: 0.002, Recent: 0.2}, false, false},
		{"repaired", "xxxx..", nil, Record{Windows: 6, Over: 4, Spells: 1, Longest: 4, Calm: 2, Typical: 0.0505, Tail: 0.2, Recent: 0.002}, true, false},
		{"a quarter", "...x...x...x", nil, Record{Windows: 12, Over: 3, Spells: 3, Longest: 1, Streak: 1, Typical: 0.0109, Tail: 0.2, Recent: 0.002}, true, true},
		{"less", "...x...x...x.", nil, Record{Windows: 13, Over: 3, Spells: 3, Longest: 1, Calm: 1, Typical: 0.01, Tail: 0.002, Recent: 0.002}, false, false},
		{"maintenance", ".xxx.", []Span{{minutesAgo(19), minutesAgo(6)}}, Record{Windows: 2, Calm: 2, Typical: 0.001, Tail: 0.002, Recent: 0.002}, false, false},
	} {
		s := Series{Signal: RTT, Summaries: []Summary{{At: minutesAgo(49 * 60).UnixMicro(), Mean: 1, Figure: Inf}}} // too old
		for i, w := range tt.windows {
			next := Summary{At: minutesAgo(5 * (len(tt.windows) - 1 - i)).UnixMicro(), Mean: 0.001, Figure: 0.002}
			if w == 'x' {
				next.Mean, next.Figure = 0.1, 0.2
			}
			s.Summaries = append(s.Summaries, next)
		}
		if got := *ReadRecord(s, c, tt.excused); got != tt.want || got.Often() != tt.often || got.Repeated() != tt.repeated {
			t.Errorf("%s: %+v, often %t, repeated %t", tt.name, got, got.Often(), got.Repeated())
		}
	}
	if r := ReadRecord(Series{Signal: RTT}, c, nil); r != nil {
		t.Errorf("an older agent has the record %+v", r)
	}
}

func TestSummaryHasTheFigureOfItsWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		signal := rapid.SampledFrom([]Signal{RTT, WALFsync, Memory}).Draw(t, "signal")
		z, w := NewSummarizer(signal), Window{}
		for i, v := range rapid.SliceOfN(rapid.IntRange(0, 50), 200, 200).Draw(t, "values") {
			w.Add(float64(v))
			z.Add(Sample{State: Failed})
			s, complete := z.Add(Sample{Value: float64(v)})
			if complete != (i%WindowSize == WindowSize-1) || complete && s.Figure != signal.Spec().Figure(&w) {
				t.Fatalf("sample %d: %+v, complete %t", i, s, complete)
			}
		}
	})
}

func TestSummaryOfLostPingsAndBounds(t *testing.T) {
	for _, tt := range []struct {
		lost     int
		bound    Bound
		want     Summary
		complete bool
	}{
		{2, Bound{}, Summary{Mean: 0.02098, Figure: Inf}, true},
		{60, Bound{}, Summary{Mean: 0.6004, Figure: Inf}, false},
		{0, Bound{Lo: 0.016, Hi: 0.032, N: 100}, Summary{Mean: 0.001, Figure: 0.016}, true},
		{0, Bound{Lo: 0.016, Hi: 0.032, N: 99}, Summary{Mean: 0.001, Figure: 0.001}, true},
	} {
		z := NewSummarizer(RTT)
		z.AddBound(tt.bound)
		for i := range WindowSize - 1 {
			z.Add(Sample{Value: 0.001, State: map[bool]State{true: Lost}[i < tt.lost]})
		}
		if got, complete := z.Add(Sample{Value: 0.001}); got != tt.want || complete != tt.complete {
			t.Errorf("%+v: got %+v, %t", tt, got, complete)
		}
	}
}

func TestPartitionAgreesWithSorting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.SliceOfN(rapid.SampledFrom([]Figure{0, 1, 2, 3, 5, 8, 13, Inf}), 1, 60).Draw(t, "figures")
		k, sorted := rapid.IntRange(0, len(f)-1).Draw(t, "k"), slices.Sorted(slices.Values(f))
		if got := selectNth(f, k); got != sorted[k] || !slices.Equal(slices.Sorted(slices.Values(f[:k])), sorted[:k]) {
			t.Errorf("place %d of %v: %v", k, f, got)
		}
	})
}

// etcd was last seen shortly before the night, and restarts after it.
func TestRestartAfterASleepDoesNotHideIt(t *testing.T) {
	away := func(from, to int, c Cause) Absence { return Absence{minutesAgo(from), minutesAgo(to), c} }
	all := []Absence{away(900, 800, Restarted), away(801, 799, Stalled), away(501, 19, Restarted), away(500, 20, Stalled)}

	got := ReadAbsences(all, Context{Now: recordNow, Period: 3 * time.Second}, nil)
	if want := []Absence{away(900, 799, Restarted), away(501, 19, Stalled)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReadAbsences(t *testing.T) {
	away := func(from, to int, c Cause) Absence { return Absence{minutesAgo(from), minutesAgo(to), c} }
	got := ReadAbsences([]Absence{
		away(99, 96, NotReady), away(100, 98, Restarted), // one reboot
		away(3000, 2990, Stalled), // too old
		away(60, 58, Restarted),   // in maintenance
		away(20, 19, Stalled), away(16, 15, Stalled), away(12, 11, Stalled),
	}, Context{Now: recordNow, Period: 3 * time.Second}, []Span{{minutesAgo(61), minutesAgo(55)}})
	if want := []Absence{away(100, 96, Restarted), away(20, 15, Stalled), away(12, 11, Stalled)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
