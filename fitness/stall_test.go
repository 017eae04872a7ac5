package fitness

import (
	"math/rand/v2"
	"testing"
	"time"
)

const stallPeriod = 3 * time.Second

// seriesOf returns what an agent reports after it has taken n samples.
func seriesOf(signal Signal, n int, value func(i int) float64) (Series, Context) {
	s, summarizer := Series{Signal: signal}, NewSummarizer(signal)
	c := Context{Period: stallPeriod, Limit: DefaultLimits().For(signal, 0)}
	for i := range n {
		c.Now = t0.Add(time.Duration(i) * stallPeriod)
		m := Sample{Seq: uint64(i + 1), At: c.Now.UnixMicro(), Value: value(i)}
		if signal == RTT && m.Value >= 2.5 {
			m.Value, m.State = 2.5, Lost
		}
		s.Samples = append(s.Samples, m)
		if w, isComplete := summarizer.Add(m); isComplete {
			s.Summaries = append(s.Summaries, w)
		}
	}
	s.Samples = s.Samples[max(0, n-SeriesSize):]
	return s, c
}

// bursts returns the waits of requests to a host that stands still for a length in each cycle, both in seconds.
func bursts(seed uint64, length, cycle float64) func(int) float64 {
	random := rand.New(rand.NewPCG(seed, 0))
	return func(int) float64 { return max(0, length-cycle*random.Float64()) }
}

func TestStallsExplainOtherDelays(t *testing.T) {
	const n = 800
	plus := func(usual float64, extra func(int) float64) func(int) float64 {
		return func(i int) float64 { return usual + extra(i) }
	}
	each := func(every int, v float64) func(int) float64 {
		return func(i int) float64 { return map[int]float64{0: v}[i%every] }
	}
	for _, tc := range []struct {
		name         string
		signal       Signal
		stall, value func(int) float64
		want         Band
	}{
		{"pings meet a paused guest", RTT, bursts(1, 0.4, 1), plus(0.001, bursts(2, 0.4, 1)), Under},
		{"long pauses lose pings", RTT, bursts(1, 6, 15), plus(0.001, bursts(3, 6, 15)), Under},
		{"a slow link stays slow", RTT, bursts(1, 0.4, 1), plus(0.2, bursts(2, 0.4, 1)), Over},
		{"spikes are longer than the stalls", RTT, bursts(1, 0.1, 0.3), plus(0.001, each(10, 0.5)), Over},
		{"a host that runs explains nothing", RTT, each(1, 0), plus(0.001, bursts(2, 0.4, 1)), Over},
		{"pauses begin during fsyncs", WALFsync, bursts(1, 0.4, 1), plus(0.001, each(20, 0.4)), Under},
		{"a slow disk stays slow", WALFsync, bursts(1, 0.4, 1), each(1, 0.03), Over},
		{"a disk is slow far more often than its host stalls", WALFsync, each(24, 0.06), plus(0.001, each(4, 0.04)), Over},
		{"short waits explain no disk", WALFsync, bursts(1, 0.04, 0.1), plus(0.001, each(20, 0.03)), Over},
	} {
		stalls, _ := seriesOf(Stall, n, tc.stall)
		s, c := seriesOf(tc.signal, n, func(i int) float64 {
			if i == n-1 { // the newest ping is answered
				return min(tc.value(i), 0.2)
			}
			return tc.value(i)
		})
		c.Standstills = FindStandstills(stalls, stallPeriod)
		if got := Read(s, c); got.Band != tc.want {
			t.Errorf("%s: got %s with a p99 of %s, want %s", tc.name, got.Band, got.Figure.Text("s"), tc.want)
		}
		if rec := ReadRecord(s, c, nil); tc.want == Under && rec != nil && rec.Over > 0 {
			t.Errorf("%s: the record has %d slow windows, want none", tc.name, rec.Over)
		}
	}
}

func TestStallsExcuseNoPingThatIsLostNow(t *testing.T) {
	stalls, _ := seriesOf(Stall, 300, bursts(1, 6, 15))
	s, c := seriesOf(RTT, 300, func(i int) float64 { return map[bool]float64{false: 0.001, true: 3}[i >= 295] })
	c.Standstills = FindStandstills(stalls, stallPeriod)
	if got := Read(s, c); got.LostNow != 5 {
		t.Errorf("%d pings are lost in a row, want 5", got.LostNow)
	}
}

// The windows of the record begin anywhere, but the stalls are counted from their own beginning to their end.
func TestLastingCountsTheStallsThemselves(t *testing.T) {
	for begin := 200; begin < 300; begin += 7 {
		for _, length := range []int{200, 580, 640} {
			for _, calm := range []int{0, 40} {
				stall := bursts(uint64(begin), 0.9, 2)
				s, c := seriesOf(Stall, begin+length+calm, func(i int) float64 {
					if i < begin || i >= begin+length {
						return 0
					}
					return stall(i)
				})
				rec := ReadRecord(s, c, nil)
				if rec.Streak > 0 && (rec.Lasting > length || rec.Lasting < length-30) || calm == 0 && rec.Streak == 0 {
					t.Errorf("%d stalled samples from %d, then %d calm ones: got %+v", length, begin, calm, *rec)
				}
			}
		}
	}
}

func TestStallsAreJudgedByTheirMean(t *testing.T) {
	got := Read(seriesOf(Stall, 300, bursts(1, 0.4, 1)))
	if got.P50 != 0 || got.Usual() < 0.06 || got.Usual() > 0.1 {
		t.Errorf("the median is %v and the usual wait %v, want 0 and about 0.08", got.P50, got.Usual())
	}

	once := Read(seriesOf(Stall, 300, func(i int) float64 { return map[int]float64{289: 2, 290: 4}[i] }))
	if once.Lately != [2]Figure{} {
		t.Errorf("one stall gives the newest means %v, want none", once.Lately)
	}
}

func TestStallCountsOnceOnTheWayOfAWrite(t *testing.T) {
	d := Delays{Fsync: func(string) Figure { return ms(1) }, Trip: func(_, _ string) Figure { return ms(1) },
		Stall: func(v string) Figure { return map[string]Figure{"c": ms(80)}[v] }}
	for leader, want := range map[string][3]Figure{"a": {ms(2), ms(3), ms(83)}, "c": {ms(83), ms(83), ms(82)}} {
		for i, got := range d.Writes([]string{"a", "b", "c"}, leader, 0) {
			if got.Text("s") != want[i].Text("s") {
				t.Errorf("%s leads: the clients of voter %d wait %s, want %s", leader, i, got.Text("s"), want[i].Text("s"))
			}
		}
	}
}
