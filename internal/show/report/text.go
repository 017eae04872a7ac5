package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// width is that of a terminal.
const width = 80

// Text writes the report for a terminal: the answer, its reasons, and then the tables. Only the reasons have a
// write time. The HTML page and JSON have the others.
func (r Report) Text(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintln(&b, text.Wrap(width, r.Answer.headline(), ""))
	if r.Answer.Next != "" {
		fmt.Fprintln(&b, "  →", r.Answer.Next)
	}
	for _, f := range r.findings() {
		fmt.Fprintf(&b, "\n%s\n%s\n", f.Topic, indented(f.Lines))
	}
	for _, t := range []table{r.operationTable(), r.votersTable(false), r.planTable(), r.hostTable(1), r.seriesTable(5), r.kindTable(),
		r.refusalTable(), r.unfitTable(), r.heldTable(), r.gapTable()} {
		if len(t.Rows) > 0 {
			fmt.Fprintf(&b, "\n%s\n%s", strings.ToUpper(t.Title), t.text())
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// indented puts each sentence on lines of its own. A command after a line break stays in one piece.
func indented(sentences []string) string {
	var lines []string
	for _, s := range sentences {
		s, command, has := strings.Cut(s, "\n")
		if has {
			lines = append(lines, text.Wrap(width, s, "  "), "    "+command)
		} else {
			lines = append(lines, text.Wrap(width, s, "  "))
		}
	}
	return strings.Join(lines, "\n")
}

// table is one table of a report.
type table struct {
	Title string
	Head  []string
	Rows  [][]string
	// spare are the columns that a terminal leaves out, in this order, until the table fits.
	spare []string
}

func (t table) text() string {
	for dropped := 0; ; dropped++ {
		var b strings.Builder
		columns := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		for _, row := range append([][]string{t.Head}, t.Rows...) {
			var cells []string
			for i, cell := range row {
				if !slices.Contains(t.spare[:dropped], t.Head[i]) {
					cells = append(cells, cell)
				}
			}
			fmt.Fprintf(columns, "  %s\n", strings.Join(cells, "\t"))
		}
		columns.Flush()
		var out strings.Builder
		fits := true
		for line := range strings.Lines(b.String()) {
			line = strings.TrimRight(line, " \n")
			fits = fits && utf8.RuneCountInString(line) <= width
			out.WriteString(line + "\n")
		}
		if fits || dropped == len(t.spare) {
			return out.String()
		}
	}
}

func (r Report) kindTable() table {
	t := table{"decisions", []string{"decision", "time", "share", "times", "longest"}, nil, nil}
	for _, k := range r.Kinds {
		t.Rows = append(t.Rows, append([]string{kindWords[string(k.Kind)], text.Period(k.Seconds), r.share(k.Seconds)}, k.rest()...))
	}
	if r.UnknownSeconds > 0 {
		t.Rows = append(t.Rows, []string{"not known", text.Period(r.UnknownSeconds), r.share(r.UnknownSeconds), fmt.Sprint(r.GapCount), text.Period(r.longestGap())})
	}
	return t
}

func (r Report) longestGap() (most float64) {
	for _, g := range r.Gaps {
		most = max(most, g.Seconds)
	}
	return most
}

// kindWords are what kinds of decisions are called.
var kindWords = map[string]string{
	"steady": "no vote moves", "plan": "a change was planned", "step": "an operation under way", "refused": "refused",
}

func (s Span) rest() []string { return []string{fmt.Sprint(s.Times), text.Period(s.Longest)} }

// when is when something was so first and last.
func (s Span) when() []string { return []string{stamp(s.First), stamp(s.Last)} }

func (r Report) votersTable(writeTimes bool) table {
	t := table{"better voters", []string{"voters", "placement", "for", "last"}, nil, []string{"last"}}
	if writeTimes {
		t.Head = append(t.Head, "mean write", "with them")
	}
	add := func(all []DestinationSpan, placement string) {
		for _, s := range all[:min(10, len(all))] {
			d := s.Destination
			row := []string{strings.Join(d.Voters, " "), placement, text.Period(s.Seconds), stamp(s.Last), figure(d.Before.Write), figure(d.After.Write)}
			t.Rows = append(t.Rows, row[:len(t.Head)])
		}
	}
	add(r.WithBest, "best")
	add(r.Destinations, "as set")
	return t
}

func (r Report) planTable() table {
	t := table{"plans that waited for mode active", []string{"plan", "times", "stood for", "longest", "first", "last"},
		nil, []string{"first", "longest"}}
	for _, p := range r.Plans {
		t.Rows = append(t.Rows, append([]string{p.Move.String(), fmt.Sprint(p.Times), text.Period(p.Seconds), text.Period(p.Longest)}, p.when()...))
	}
	return t
}

func (r Report) operationTable() table {
	t := table{"operations", []string{"operation", "change", "open for", "begun", "last seen"}, nil, []string{"last seen", "open for"}}
	for _, o := range r.Operations {
		t.Rows = append(t.Rows, append([]string{o.Operation, Move{o.Out, o.In, o.Regrade, o.To}.String(), text.Period(o.Seconds)}, o.when()...))
	}
	return t
}

func (r Report) refusalTable() table {
	t := table{"refusals", []string{"code", "about", "lifted by", "times", "time", "longest", "last"}, nil, []string{"longest", "last", "times"}}
	for _, f := range r.Refusals {
		t.Rows = append(t.Rows, []string{string(f.Code), f.Subject, lifters[f.Kind], fmt.Sprint(f.Times), text.Period(f.Seconds), text.Period(f.Longest), stamp(f.Last)})
	}
	return t
}

// lifters say who lifts a kind of refusal. What was asked for and refused at once is not
// lifted: it is asked for again, otherwise. The kinds of those that are counted together
// are not known.
var lifters = map[membership.RefusalKind]string{membership.Hold: "itself", membership.Owner: "you", membership.Reject: "a new request", "": "–"}

// hostTable names so many reasons of each host at most.
func (r Report) hostTable(reasons int) table {
	t := table{"hosts", []string{"host", "mark", "voted for", "fit", "marginal", "unfit", "unknown", "why not fit"}, nil, []string{"mark", "voted for", "why not fit"}}
	for _, h := range r.Hosts {
		var why []string
		for _, s := range h.Reasons[:min(reasons, len(h.Reasons))] {
			why = append(why, s.Reason+" ("+text.Period(s.Seconds)+")")
		}
		v, s, all := h.Voter, h.Standby, h.Voter.Sum()+h.Standby.Sum()
		t.Rows = append(t.Rows, []string{h.Host, h.Mark, text.Period(v.Sum()), percent(v.Fit+s.Fit, all), percent(v.Marginal+s.Marginal, all),
			percent(v.Unfit+s.Unfit, all), percent(v.Unknown+s.Unknown, all), strings.Join(why, ", ")})
	}
	return t
}

// seriesTable is of so many series at most, the worst first.
func (r Report) seriesTable(most int) table {
	t := table{"p99 against limits, the worst first", []string{"signal", "of", "limit", "median", "95 % of the time", "worst", "over the limit", "known for"}, nil, []string{"known for", "95 % of the time", "worst"}}
	for _, s := range r.Series[:min(most, len(r.Series))] {
		t.Rows = append(t.Rows, []string{s.Signal.Spec().Name, s.of(), s.Limit.Text("s"), figure(s.Median), figure(s.P95), figure(s.Worst), text.Period(s.OverSeconds), text.Period(s.KnownSeconds)})
	}
	return t
}

func (s Series) of() string {
	if s.Peer == "" {
		return s.Host
	}
	return s.Host + "–" + s.Peer
}

func (r Report) unfitTable() table {
	t := table{"voters that were unfit for a whole window", []string{"voter", "times", "unfit for", "a candidate stood by", "a swap was planned"}, nil, nil}
	for _, v := range r.Effect.Voters {
		t.Rows = append(t.Rows, []string{v.Host, fmt.Sprint(v.Unfit.Times), text.Period(v.Unfit.Seconds), text.Period(v.StoodBySeconds), text.Period(v.PlannedSeconds)})
	}
	return t
}

func (r Report) heldTable() table {
	t := table{"refusals while a fit candidate stood by", []string{"code", "times", "time", "longest"}, nil, nil}
	for _, h := range r.Effect.HeldBy {
		t.Rows = append(t.Rows, []string{string(h.Code), fmt.Sprint(h.Times), text.Period(h.Seconds), text.Period(h.Longest)})
	}
	return t
}

func (r Report) commitTable() table {
	t := table{"a slow write (p99), before and after the next swap", []string{"with", "median before", "after", "95 % before", "95 % after"}, nil, nil}
	c := r.Effect.Commit
	if c.CountedSeconds == 0 {
		return t
	}
	for _, l := range []struct {
		name string
		of   Compared
	}{{"the actual leader", c.Led}, {"the worst leader", c.AnyLeader}, {"that, and a voter down", c.OneLost}} {
		t.Rows = append(t.Rows, []string{l.name, figure(l.of.Before.Median), figure(l.of.After.Median), figure(l.of.Before.P95), figure(l.of.After.P95)})
	}
	return t
}

func (r Report) gapTable() table {
	t := table{"times that are not known", []string{"from", "to", "for"}, nil, nil}
	for _, g := range r.Gaps {
		t.Rows = append(t.Rows, []string{stamp(g.From), stamp(g.To), text.Period(g.Seconds)})
	}
	return t
}

func (r Report) share(seconds float64) string { return percent(seconds, r.To.Sub(r.From).Seconds()) }

func percent(part, of float64) string {
	switch p := 100 * part / of; {
	case of == 0:
		return "–"
	case part == 0:
		return "0 %"
	case part == of:
		return "100 %"
	case p < 0.1:
		return "<0.1 %"
	case p > 99.9:
		return ">99.9 %"
	default:
		return fmt.Sprintf("%.1f %%", p)
	}
}

// figure is a measured time. It is infinite if pings were lost, and 0 if it is not known.
func figure(f fitness.Figure) string {
	switch f {
	case fitness.Inf:
		return "pings lost"
	case 0:
		return "not known"
	}
	return f.Text("s")
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return "–"
	}
	return text.Minute(t.UTC())
}
