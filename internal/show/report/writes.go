package report

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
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

func (w *writeLines) hold(p *Period, m *membership.Moment, from, to time.Time) {
	var before fitness.Figure
	for i, placement := range placements {
		if d := destinationUnder(placement, m.Outlook); d != nil {
			before = d.Before.Write
			w.moved[i].add(p, d.After.Write, from, to)
		}
	}
	w.mean.add(p, before, from, to)
	_, now, then := bestLeader(m)
	w.slow.add(p, now, from, to)
	w.led.add(p, then, from, to)
}

// writeChart is some lines on one scale.
type writeChart struct {
	Name, About string
	Marks       []mark
	Lines       []chartLine
}

type chartLine struct {
	Name, Class, Path string
	of                *line
}

// charts leaves out the lines and the charts without any figure.
func (w *writeLines) charts() []writeChart {
	if w == nil { // a report that was read from JSON
		return nil
	}
	mean := []chartLine{{Name: "without the moves", Class: "was", of: &w.mean}}
	for i, class := range []string{"best", "limits", "set"} {
		mean = append(mean, chartLine{Name: "with " + placementName(placements[i]), Class: class, of: &w.moved[i]})
	}
	slow := []chartLine{{Name: "with the actual leader", Class: "was", of: &w.slow}}
	leader := "No other leader would have been clearly faster"
	if w.led != w.slow {
		leader = "If only the leader had moved"
		slow = append(slow, chartLine{Name: "with the best leader", Class: "limits", of: &w.led})
	}
	return slices.DeleteFunc([]writeChart{
		draw("If the votes had moved", "The mean time of a write. It is blank while there were no better voters, or no records.", mean),
		draw(leader, "The time of a slow write (p99). It is on the upper edge where pings were lost, and blank where a voter was not measured.", slow),
	}, func(c writeChart) bool { return len(c.Lines) == 0 })
}

func draw(name, about string, lines []chartLine) writeChart {
	var all []fitness.Figure
	for _, l := range lines {
		means := l.of.means()
		all = append(all, means[:]...)
	}
	sc := scaleOf(all)
	c := writeChart{Name: name, About: about, Marks: sc.marks()}
	for _, l := range lines {
		means := l.of.means()
		if _, l.Path = band(&means, &means, sc); l.Path != "" {
			c.Lines = append(c.Lines, l)
		}
	}
	return c
}
