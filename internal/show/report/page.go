package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

//go:embed page.tmpl
var pageText string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"list": func(v ...any) []any { return v },
}).Parse(pageText))

const (
	// maxCharts bounds the charts of links and disks. The table has more, and JSON has all.
	maxCharts = 30
	// maxOpenCharts is how many of them the page shows without a click.
	maxOpenCharts = 2
)

// Link leads from the page to another one.
type Link struct{ Text, To string }

// HTML writes the report as one page that needs nothing else: no script, no font, no picture
// from elsewhere. Text from timelines is escaped. A page that is served has links at its top.
func (r Report) HTML(w io.Writer, links ...Link) error {
	const day = "2 January 2006"
	title := "Suffrage from " + r.From.Format(day) + " to " + r.To.Format(day)
	if r.From.Format(day) == r.To.Format(day) {
		title = "Suffrage on " + r.From.Format(day)
	}
	v := pageView{Report: r, Title: title, Links: links, Span: text.Period(r.To.Sub(r.From).Seconds()),
		Headline: r.Answer.headline(), Findings: r.findings(), How: method,
		Ticks: timeMarks(r.From, r.To), Moves: r.moveMarks(), Decisions: decisionBlocks(r.kinds),
		Kinds: r.kindTable(), Plans: r.planTable(), Operations: r.operationTable(), Refusals: r.refusalTable(),
		Hosts: r.hostTable(3), Voters: r.votersTable(true), Figures: r.seriesTable(maxSeries), Unfit: r.unfitTable(),
		Held: r.heldTable(), Commit: r.commitTable(), Gaps: r.gapTable()}
	v.addWriteCharts()
	v.addStrips()
	v.addSeriesCharts()

	if err := page.Execute(w, v); err != nil {
		return fmt.Errorf("report: write page: %w", err)
	}
	return nil
}

// pageView is what the page shows. The reader opens what is folded.
type pageView struct {
	Report
	Title, Span string
	Links       []Link
	Headline    string
	Findings    []finding
	How         []string

	Ticks []mark
	Moves moveMarks

	Writes, FoldedWrites []chart
	Strips               []strip
	StripsHeight         int
	Decisions            []block
	Worst, FoldedSeries  []chart
	// Uncharted is how many series are only in the table.
	Uncharted int

	Kinds, Voters, Plans, Operations, Refusals, Hosts, Figures, Unfit, Held, Commit, Gaps table
}

// strip is a host's verdicts over time. Y is where its name stands.
type strip struct {
	Host   string
	Y      float64
	Blocks []block
}

// chart shows times on one scale. Its paths are in a box of chartWidth by plotHeight.
type chart struct {
	ID, Name, About string
	Marks           []mark
	Lines           []chartLine
	Dots            []label
	// Area lies between the lowest and the highest figures. Limit is where the limit is, if there is one.
	Area  string
	Limit *float64
}

// chartLine has no name if the chart needs no key.
type chartLine struct{ Name, Class, Path string }

// addWriteCharts folds the chart of slow writes unless it tells something that the first one does not.
func (v *pageView) addWriteCharts() {
	if v.writes == nil { // a report that was read from JSON
		return
	}
	if mean := v.meanWriteChart(); len(mean.Lines)+len(mean.Dots) > 0 {
		v.Writes = append(v.Writes, mean)
	}

	switch slow := v.slowWriteChart(); {
	case len(slow.Lines) == 0:
	case len(v.Writes) == 0 || len(v.Answer.Leaders) > 0:
		v.Writes = append(v.Writes, slow)
	default:
		v.FoldedWrites = append(v.FoldedWrites, slow)
	}
}

func (v *pageView) addStrips() {
	const lettersInMargin, nameHeight, gap = 6, 16, 10
	hasLongName := slices.ContainsFunc(v.Report.Hosts, func(h Host) bool { return len(h.Host) > lettersInMargin })
	for _, h := range v.Report.Hosts {
		name := v.StripsHeight + stripHeight // beside the strip
		if hasLongName {
			v.StripsHeight += nameHeight
			name = v.StripsHeight
		}
		v.Strips = append(v.Strips, strip{h.Host, float64(name), stripBlocks(h.strip, float64(v.StripsHeight))})
		v.StripsHeight += stripHeight + gap
	}
}

// addSeriesCharts shows the worst links and disks if they missed their limit, and folds the others.
func (v *pageView) addSeriesCharts() {
	for i, s := range v.Series[:min(maxCharts, len(v.Series))] {
		c := s.chart(fmt.Sprint("series", i))
		if i < maxOpenCharts && s.OverSeconds > 0 {
			v.Worst = append(v.Worst, c)
		} else {
			v.FoldedSeries = append(v.FoldedSeries, c)
		}
	}
	v.Uncharted = max(0, len(v.Series)-maxCharts)
}

func (s Series) chart(id string) chart {
	sc := scaleOf(s.low[:], s.high[:], []fitness.Figure{s.Limit})
	area, top := band(s.low, s.high, sc)
	about := fmt.Sprintf("Median: %s. Worst: %s. It missed the limit of %s for %s of %s.",
		figure(s.Median), figure(s.Worst), s.Limit.Text("s"), text.Period(s.OverSeconds), text.Period(s.KnownSeconds))
	return chart{ID: id, Name: s.Signal.Spec().Name + " " + s.of(), About: about, Marks: sc.marks(),
		Lines: []chartLine{{Class: "top", Path: top}}, Area: area, Limit: new(sc.y(float64(s.Limit)))}
}
