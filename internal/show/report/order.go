package report

import (
	"iter"
	"slices"
	"sort"
	"time"

	"suffrage/membership/timeline"
)

// maxHeld bounds the hosts and figures in the moments that inOrder holds back. It is more than a day of any timeline,
// because a larger fleet writes fewer moments.
const maxHeld = 200_000

func sizeOf(m *timeline.Moment) int { return 10 + len(m.Hosts) + len(m.Figures) + len(m.Refusals) }

// inOrder leaves out the fewest moments of one timeline so that time never goes back, and calls drop for each. A clock
// that was wrong for a while, ahead or behind, then costs only the lines of that while. Errors come as they are met.
func inOrder(moments iter.Seq2[*timeline.Moment, error], drop func()) iter.Seq2[*timeline.Moment, error] {
	return func(yield func(*timeline.Moment, error) bool) {
		var held []*timeline.Moment
		var passed time.Time
		size := 0
		// release decides on the n oldest moments. It returns false if the reader wants no more.
		release := func(n int) bool {
			keep := longestRise(held, passed)
			for i, m := range held[:n] {
				size -= sizeOf(m)
				if !keep[i] {
					drop()
					continue
				}
				if passed = m.At; !yield(m, nil) {
					return false
				}
			}
			held = slices.Delete(held, 0, n)
			return true
		}
		for m, err := range moments {
			if err != nil {
				if !yield(nil, err) {
					return
				}
				continue
			}
			held, size = append(held, m), size+sizeOf(m)
			if size > maxHeld && !release((len(held)+3)/4) { // the others show whether these are in order
				return
			}
		}
		release(len(held))
	}
}

// longestRise marks the longest subsequence whose times never fall, and are not before from.
func longestRise(moments []*timeline.Moment, from time.Time) (keep []bool) {
	// ends[n] is the earliest last moment of a subsequence of n+1. previous links each moment to the one before it there.
	var ends []int
	previous := make([]int, len(moments))
	for i, m := range moments {
		if m.At.Before(from) {
			continue
		}
		n := sort.Search(len(ends), func(n int) bool { return moments[ends[n]].At.After(m.At) })
		if n > 0 {
			previous[i] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, i)
		}
		ends[n] = i
	}

	keep = make([]bool, len(moments))
	if len(ends) > 0 {
		i := ends[len(ends)-1]
		for range ends {
			keep[i], i = true, previous[i]
		}
	}
	return keep
}
