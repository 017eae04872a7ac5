package report

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership/timeline"
)

// writeLines are the write times of each column, with and without the moves.
type writeLines struct {
	// mean is with the voters as they were, and moved with those of each of the placements. The timeline
	// has them only while there are better voters.
	mean  line
	moved [3]line
	// slow is the p99 with the leader as it was, and led with the best one.
	slow, led line
}

// line has a sum for each column, weighted by time.
type line [Columns]struct{ sum, seconds float64 }

// add ignores 0, which is a figure that is not known.
func (l *line) add(p *Period, f fitness.Figure, from, to time.Time) {
	if f > 0 {
		p.columns(from, to, func(c int, d time.Duration) {
			l[c].sum += float64(f) * d.Seconds()
			l[c].seconds += d.Seconds()
		})
	}
}

// means has NaN for a column without figures.
func (l *line) means() (out [Columns]fitness.Figure) {
	for c := range l {
		out[c] = fitness.Figure(l[c].sum / l[c].seconds)
	}
	return out
}

func (w *writeLines) hold(p *Period, m *timeline.Moment, from, to time.Time) {
	_, now, then := bestLeader(m)
	w.slow.add(p, now, from, to)
	w.led.add(p, then, from, to)

	if m.Operation != "" { // the predictions would be about the old and the new voters together
		return
	}
	var before fitness.Figure
	for i, placement := range placements {
		if d := destinationUnder(placement, m.Outlook); d != nil {
			before = d.Before.Write
			w.moved[i].add(p, d.After.Write, from, to)
		}
	}
	w.mean.add(p, before, from, to)
}

// namedLine is a line with its name in the key, and its CSS class.
type namedLine struct {
	name, class string
	of          *line
}

// meanWriteChart shows what the moves of votes would have gained, and what those that Suffrage made did gain.
func (r Report) meanWriteChart() chart {
	lines := []namedLine{{"with the actual voters", "was", &r.writes.mean}}
	for i, class := range []string{"best", "limits", "set"} {
		lines = append(lines, namedLine{"predicted with " + placementName(placements[i]), class, &r.writes.moved[i]})
	}

	results := slices.DeleteFunc(slices.Clone(r.Results), func(result Result) bool {
		return result.WriteTimes.Since == 0 || result.stored.Failed()
	})
	var since []fitness.Figure
	for _, result := range results {
		since = append(since, result.WriteTimes.Since)
	}

	c, sc := drawLines(lines, since)
	c.ID, c.Name = "mean", "An average write"
	c.About = "The lines show the times in which other voters would have been better."
	for _, result := range results {
		took := result.WriteTimes.Since
		dot, _, _ := labelAt(r.place(result.Ended), sc.y(float64(took)), figure(took)+" after the move")
		c.Dots = append(c.Dots, dot)
	}
	for i := range len(c.Dots) - 1 { // more texts would cover each other
		c.Dots[i].Text = ""
	}
	return c
}

// slowWriteChart shows what a move of the leader alone would have gained.
func (r Report) slowWriteChart() chart {
	lines := []namedLine{{"with the actual leader", "was", &r.writes.slow}}
	if hadBetterLeader := r.writes.led != r.writes.slow; hadBetterLeader {
		lines = append(lines, namedLine{"with the best leader", "limits", &r.writes.led})
	}

	c, _ := drawLines(lines, nil)
	c.ID, c.Name = "slow", "A slow write at the leader"
	c.About = "Most writes are faster. The line is on the upper edge where pings were lost, and missing where a voter was not measured."
	return c
}

// drawLines leaves out the lines without any figure. The scale also has room for the other figures.
func drawLines(lines []namedLine, others []fitness.Figure) (chart, scale) {
	all := slices.Clone(others)
	for _, l := range lines {
		means := l.of.means()
		all = append(all, means[:]...)
	}

	sc := scaleOf(all)
	c := chart{Marks: sc.marks()}
	for _, l := range lines {
		means := l.of.means()
		if _, path := band(&means, &means, sc); path != "" {
			c.Lines = append(c.Lines, chartLine{l.name, l.class, path})
		}
	}
	return c, sc
}
