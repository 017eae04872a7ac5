package fitness

import (
	"math"
	"slices"
)

// tally is a window that knows the band of its figure after each sample, and computes the
// figure only when asked. The figure is one of the samples, so counting the bands of the
// samples is enough. That costs a tenth of keeping them sorted. A controller replays thousands
// of series a round.
type tally struct {
	values      [WindowSize]float64
	severities  [WindowSize]uint8
	perSeverity [4]int // how many samples have each severity; failed ones count as Unknown
	next        int
	filled      int
}

// add adds a sample's value with its band, and drops the oldest sample if the window is full.
func (t *tally) add(v float64, b Band) {
	if t.filled == WindowSize {
		t.perSeverity[t.severities[t.next]]--
	} else {
		t.filled++
	}
	t.values[t.next], t.severities[t.next] = v, uint8(severity(b))
	t.perSeverity[severity(b)]++
	if t.next++; t.next == WindowSize {
		t.next = 0
	}
}

// figureBand returns the band of the window's figure. outliers is how many samples may be worse than the
// figure. The band is Unknown until the window is full of samples that have not failed.
func (t *tally) figureBand(outliers int) Band {
	over := t.perSeverity[severity(Over)]
	switch {
	case t.filled < WindowSize || t.perSeverity[severity(Unknown)] > 0:
		return Unknown
	case over > outliers:
		return Over
	case over+t.perSeverity[severity(Between)] > outliers:
		return Between
	}
	return Under
}

// sortedWindow returns the same samples as a Window, from which percentiles can be read.
func (t *tally) sortedWindow() Window {
	w := Window{ring: t.values, next: t.next, filled: t.filled}
	for _, v := range t.values[:t.filled] {
		if !math.IsNaN(v) {
			w.sorted[w.numbers] = v
			w.numbers++
		}
	}
	slices.Sort(w.sorted[:w.numbers])
	return w
}

// recent returns the medians of the newest ten samples and of the ten before, or for stalls their means. Both are 0 if there
// are fewer than twenty samples, or if one of them failed.
func (t *tally) recent(s Signal) (figures [2]Figure) {
	const size = 10
	if t.filled < len(figures)*size {
		return figures
	}
	var block [size]float64
	for i := range figures {
		for k := range block {
			block[k] = t.values[(t.next+WindowSize-1-i*size-k)%WindowSize]
		}
		slices.Sort(block[:])
		if math.IsNaN(block[0]) { // NaN is sorted before every number
			return [2]Figure{}
		}
		if s == Stall {
			figures[i] = meanOfBursts(block[:])
		} else {
			figures[i] = Figure(block[size/2])
		}
	}
	return figures
}

// meanOfBursts returns the mean of some times, as a Summary counts them. The longest one counts as the second longest, so that a
// single stall is no trouble.
func meanOfBursts(sorted []float64) Figure {
	n := len(sorted)
	if n < 2 {
		return 0
	}
	sum := 0.0
	for _, v := range sorted {
		sum += min(v, sorted[n-2], longestSample)
	}
	return roundToMillionths(sum / float64(n))
}
