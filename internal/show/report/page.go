package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

//go:embed page.tmpl
var pageText string

var page = template.Must(template.New("page").Parse(pageText))

// maxCharts bounds the pictures of p99 over time; the table has more, the JSON
// form all.
const maxCharts = 30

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
	v := pageView{Report: r, Title: title, Links: links,
		Span:     text.Period(r.To.Sub(r.From).Seconds()),
		Headline: r.Answer.headline(), Findings: r.findings(), How: method, Writes: r.writes.charts(), Ticks: timeMarks(r.From, r.To),
		Decisions: decisionBlocks(r.kinds), DecisionHeight: decisionHeight,
		Kinds: r.kindTable(), Plans: r.planTable(), Operations: r.operationTable(), Refusals: r.refusalTable(), Hosts: r.hostTable(3), Voters: r.votersTable(true),
		Figures: r.seriesTable(maxSeries), Unfit: r.unfitTable(), Held: r.heldTable(), Commit: r.commitTable(), Gaps: r.gapTable(),
		Right: chartWidth - right}
	for i, h := range r.Hosts {
		y := float64(i * (stripHeight + 14))
		v.Strips = append(v.Strips, strip{h.Host, y, y + stripHeight - 4, stripBlocks(h.strip, y)})
	}
	v.StripsHeight = len(r.Hosts) * (stripHeight + 14)
	for i, s := range r.Series[:min(maxCharts, len(r.Series))] {
		sc := scaleOf(s.low[:], s.high[:], []fitness.Figure{s.Limit})
		c := chart{ID: i, Name: fmt.Sprintf("%s %s", s.Signal.Spec().Name, s.of()), LimitY: sc.y(float64(s.Limit)), Limit: s.Limit.Text("s"), Marks: sc.marks(),
			About: fmt.Sprintf("limit %s, median %s, 95 %% of the time up to %s, worst %s; over the limit for %s of %s", s.Limit.Text("s"), figure(s.Median), figure(s.P95), figure(s.Worst), text.Period(s.OverSeconds), text.Period(s.KnownSeconds))}
		c.Area, c.Line = band(s.low, s.high, sc)
		v.Charts = append(v.Charts, c)
	}
	v.More = len(r.Series) - len(v.Charts)
	if err := page.Execute(w, v); err != nil {
		return fmt.Errorf("report: write page: %w", err)
	}
	return nil
}

// pageView is what the page shows.
type pageView struct {
	Report
	Title, Span    string
	Links          []Link
	Headline       string
	Findings       []finding
	How            []string
	Writes         []writeChart
	Ticks          []mark
	Decisions      []block
	DecisionHeight int
	Strips         []strip
	StripsHeight   int
	Charts         []chart
	More           int
	Right          int

	Kinds, Voters, Plans, Operations, Refusals, Hosts, Figures, Unfit, Held, Commit, Gaps table
}

type strip struct {
	Host   string
	Y      float64
	Text   float64
	Blocks []block
}

type chart struct {
	ID          int
	Name, About string
	Area, Line  string
	LimitY      float64
	Limit       string
	Marks       []mark
}
