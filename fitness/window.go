package fitness

import "math"

// Window holds the newest WindowSize entries of a signal and keeps their numbers sorted, so
// that reading a percentile is one look-up. Adding an entry costs a search and one move inside
// a fixed array. It allocates nothing. The zero value is an empty window.
type Window struct {
	ring    [WindowSize]float64 // NaN where an entry has no number
	sorted  [WindowSize]float64
	next    int // index of the next entry in ring
	filled  int // entries in ring
	numbers int // numbers in sorted
}

// Add adds an entry and drops the oldest one if the window is full. A lost ping is +Inf, which
// is a number. A failed entry is NaN, which is not: the window is full again only when that
// entry has left it.
func (w *Window) Add(v float64) {
	if w.filled == WindowSize {
		w.removeSorted(w.ring[w.next])
	} else {
		w.filled++
	}
	w.ring[w.next] = v
	w.next = (w.next + 1) % WindowSize
	if math.IsNaN(v) {
		return
	}
	i := w.searchSorted(v)
	copy(w.sorted[i+1:w.numbers+1], w.sorted[i:w.numbers])
	w.sorted[i] = v
	w.numbers++
}

// removeSorted removes one occurrence of v from the sorted numbers. NaN was never among them.
func (w *Window) removeSorted(v float64) {
	if math.IsNaN(v) {
		return
	}
	i := w.searchSorted(v)
	copy(w.sorted[i:w.numbers-1], w.sorted[i+1:w.numbers])
	w.numbers--
}

// searchSorted returns the index of the first sorted number that is not below v. It is faster than
// sort.Search, which calls a function for each step.
func (w *Window) searchSorted(v float64) int {
	lo, hi := 0, w.numbers
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if w.sorted[mid] < v {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// Count is the number of numbers in the window, 0 to WindowSize.
func (w *Window) Count() int { return w.numbers }

// Full reports whether every entry of the window is a number.
func (w *Window) Full() bool { return w.numbers == WindowSize }

// P99 is the 99th smallest number of a full window (nearest rank). So one outlier in 100
// passes, and two do not. It is 0 while the window is not full: ask Full first.
func (w *Window) P99() Figure { return w.nthSmallest(99) }

// P50 is the 50th smallest number of a full window.
func (w *Window) P50() Figure { return w.nthSmallest(50) }

// nthSmallest returns the r-th smallest number, counted from 1. It returns 0 while the window is not full.
func (w *Window) nthSmallest(r int) Figure {
	if !w.Full() {
		return 0
	}
	return Figure(w.sorted[r-1])
}

// Max is the largest number of the window, 0 when there is none.
func (w *Window) Max() Figure {
	if w.numbers == 0 {
		return 0
	}
	return Figure(w.sorted[w.numbers-1])
}

// Min is the smallest number of the window, 0 when there is none.
func (w *Window) Min() Figure {
	if w.numbers == 0 {
		return 0
	}
	return Figure(w.sorted[0])
}

// Failed is the number of entries that have no number.
func (w *Window) Failed() int { return w.filled - w.numbers }

// Lost is the number of entries that are lost pings.
func (w *Window) Lost() int { return w.numbers - w.searchSorted(math.Inf(1)) }
