package fitness

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// warmUpSamples is how many samples a warm-up takes with K3s's election timeout.
const warmUpSamples = 8

// readAfterStart reads the samples up to last. The member has started right before the sample start.
func readAfterStart(signal Signal, start, last int, isBad func(i int) bool) Reading {
	const period = 3 * time.Second
	at := func(i int) time.Time { return time.Unix(1_800_000_000, 0).Add(time.Duration(i) * period) }
	s := Series{Signal: signal}
	for i := max(0, last-SeriesSize); i <= last; i++ {
		m := Sample{Seq: uint64(i + 1), At: at(i).UnixMicro(), Value: 0.001}
		if isBad(i) {
			m.Value = 0.7
		}
		s.Samples = append(s.Samples, m)
	}
	warmUp := Span{From: at(start).Add(-time.Second), To: at(start + warmUpSamples - 1)}
	return Read(s, Context{Now: at(last), Period: period, WarmUp: warmUp, Limit: DefaultLimits().For(signal, 0)})
}

func TestWhatCarriesOverAStart(t *testing.T) {
	const start = 500
	never := func(int) bool { return false }
	lasts := func(i int) bool { return i >= 200 }
	ended := func(i int) bool { return i >= 200 && i < start+warmUpSamples }
	for _, c := range []struct {
		name   string
		signal Signal
		isBad  func(int) bool
		after  int // samples since the warm-up
		want   Band
	}{
		{"a slow disk", WALFsync, lasts, 2, Over},
		{"a slow link", RTT, lasts, 2, Over},
		{"a slow disk without new evidence", WALFsync, lasts, 1, Unknown},
		{"a disk that is fast again", WALFsync, ended, 20, Unknown},
		{"a link that is fast again", RTT, ended, 20, Unknown},
		{"a sound disk", WALFsync, never, 20, Unknown},
		{"a sound link", RTT, never, 1, Under},
	} {
		r := readAfterStart(c.signal, start, start+warmUpSamples-1+c.after, c.isBad)
		if r.Band != c.want || r.Whole() != (c.want != Unknown) {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
}

func TestBurstAndStartAreNoWholeWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const first = SeriesSize
		signal := rapid.SampledFrom([]Signal{WALFsync, RTT}).Draw(t, "signal")
		length := rapid.IntRange(0, WindowSize-1).Draw(t, "length")
		start := first + rapid.IntRange(-WindowSize, Whole).Draw(t, "start")
		isBad := func(i int) bool { return i >= first && i < first+length || i >= start && i < start+warmUpSamples }
		for last := start; last < first+SeriesSize; last++ {
			if r := readAfterStart(signal, start, last, isBad); r.Band == Over && r.Whole() {
				t.Fatalf("at sample %d: %+v", last, r)
			}
		}
	})
}
