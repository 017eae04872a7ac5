package fitness

import (
	"testing"
	"time"
)

// A disk has taken 20 ms for hours, and the limit is 10 ms.
func TestFormerLimit(t *testing.T) {
	const period, windows = 3 * time.Second, 30
	now := time.Unix(1_800_000_000, 0).UTC()
	ago := func(samples int) time.Time { return now.Add(-time.Duration(samples) * period) }
	s := Series{Signal: WALFsync}
	for i := range SeriesSize {
		s.Samples = append(s.Samples, Sample{Seq: uint64(i + 1), At: ago(SeriesSize - 1 - i).UnixMicro(), Value: 0.02})
	}
	for i := range windows {
		s.Summaries = append(s.Summaries, Summary{At: ago((windows - 1 - i) * WindowSize).UnixMicro(), Mean: 0.02, Figure: 0.02})
	}
	was := func(limit float64, samples int) FormerLimit { return FormerLimit{singleLimit(limit), ago(samples)} }
	for _, tt := range []struct {
		why        string
		limit      float64
		former     []FormerLimit
		band       Band
		held, over int
	}{
		{"no change", 0.01, nil, Over, Whole, windows},
		{"just lowered", 0.01, []FormerLimit{was(0.05, 0)}, Over, 0, 0},
		{"lowered a window and a half ago", 0.01, []FormerLimit{was(0.05, 150)}, Over, 150, 1},
		{"lowered long ago", 0.01, []FormerLimit{was(0.05, 500)}, Over, Whole, 5},
		{"it missed the former limit too", 0.01, []FormerLimit{was(0.015, 0)}, Over, Whole, windows},
		{"a second change does not hide the first", 0.01, []FormerLimit{was(0.05, 30), was(0.015, 10)}, Over, 30, 0},
		{"a change in the future", 0.01, []FormerLimit{was(0.05, -10)}, Over, 0, 0},
		{"just raised", 0.05, []FormerLimit{was(0.01, 10)}, Under, 10, 0},
		{"it met the former limit too", 0.05, []FormerLimit{was(0.03, 10)}, Under, Whole, 0},
	} {
		c := Context{Now: now, Period: period, Limit: singleLimit(tt.limit), Former: tt.former}
		r, record := Read(s, c), ReadRecord(s, c, nil)
		if r.Band != tt.band || r.Held != tt.held || record.Over != tt.over || record.Windows != windows {
			t.Errorf("%s: %s for %d samples, and over in %d of %d windows; want %s, %d and %d",
				tt.why, r.Band, r.Held, record.Over, record.Windows, tt.band, tt.held, tt.over)
		}
	}
}
