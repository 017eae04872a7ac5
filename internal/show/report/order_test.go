package report

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"suffrage/membership/timeline"
)

// minutes returns the numbers from one up to another, without that.
func minutes(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

func TestWrongClockCostsOnlyItsOwnLines(t *testing.T) {
	const day, ahead = 24 * 60, 22 * 60
	for name, c := range map[string]struct {
		timelines       [][]int
		recorded, wrong int
	}{
		"one line ahead":          {[][]int{slices.Concat(minutes(0, 10), []int{10 + ahead}, minutes(10, day+1))}, day, 1},
		"the first line ahead":    {[][]int{slices.Concat([]int{ahead}, minutes(0, day+1))}, day, 1},
		"an hour of lines ahead":  {[][]int{slices.Concat(minutes(0, 10), minutes(ahead, ahead+60), minutes(70, day+1))}, day - 61, 60},
		"a line behind, in a gap": {[][]int{slices.Concat(minutes(0, 11), minutes(600, 900), []int{300}, minutes(900, day+1))}, day - 590, 1},
		"beside another host":     {[][]int{slices.Concat([]int{0, ahead}, minutes(1, 600)), minutes(600, day+1)}, day, 1},
	} {
		var paths []string
		for _, times := range c.timelines {
			var lines []byte
			for _, at := range times {
				line, err := moment(time.Duration(at) * minute).Append(nil)
				if err != nil {
					t.Fatal(err)
				}
				lines = append(lines, line...)
			}
			paths = append(paths, filepath.Join(t.TempDir(), "timeline.jsonl"))
			if err := os.WriteFile(paths[len(paths)-1], lines, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r, err := Query{From: noon, To: noon.Add(day * minute), Log: io.Discard}.Load(t.Context(), paths)
		if err != nil || int(r.RecordedSeconds) != 60*c.recorded || r.Disordered != c.wrong {
			t.Errorf("%s: %.0f minutes without %d lines, want %d without %d: %v", name, r.RecordedSeconds/60, r.Disordered, c.recorded, c.wrong, err)
		}
	}
}

// The timeline is several times as long as what inOrder holds back.
func TestInOrderKeepsTheGoodLines(t *testing.T) {
	const lines = 3 * maxHeld / 50
	hosts := make([]timeline.MomentHost, 40)
	rapid.Check(t, func(t *rapid.T) {
		from, wrong := rapid.IntRange(0, lines-2000).Draw(t, "from"), rapid.IntRange(0, 1000).Draw(t, "wrong")
		offset := rapid.IntRange(-2*lines, 2*lines).Draw(t, "offset")
		moments := func(yield func(*timeline.Moment, error) bool) {
			for n := range lines {
				if n >= from && n < from+wrong {
					n += offset
				}
				if !yield(&timeline.Moment{At: noon.Add(time.Duration(n) * minute), Hosts: hosts}, nil) {
					return
				}
			}
		}
		var kept []time.Time
		dropped := 0
		for m := range inOrder(moments, func() { dropped++ }) {
			kept = append(kept, m.At)
		}
		if !slices.IsSortedFunc(kept, time.Time.Compare) || dropped > wrong || len(kept)+dropped != lines {
			t.Errorf("it kept %d lines, and dropped %d", len(kept), dropped)
		}
	})
}
