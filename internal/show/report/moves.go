package report

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"suffrage/internal/base/lists"
	"suffrage/membership/timeline"
)

// maxMoves is how many moves of votes a period keeps, the newest.
const maxMoves = Columns

// moveLog finds the times at which a vote or the leader moved. It reads them from the voters, so it also has the moves that
// somebody made by hand, and it lacks a swap that was undone.
type moveLog struct {
	votes   []voteMove
	leaders [Columns]bool // the leader changed in this column

	settled, voters []string  // after the last move, and now
	changed         time.Time // when the voters last changed
	leader          string
}

// voteMove is a change of the voters.
type voteMove struct {
	at      time.Time
	out, in []string
}

func (l *moveLog) hold(p *Period, m *timeline.Moment, from time.Time) {
	if m.Leader != "" {
		if l.leader != "" && l.leader != m.Leader {
			p.columns(from, from.Add(1), func(c int, _ time.Duration) { l.leaders[c] = true })
		}
		l.leader = m.Leader
	}

	if len(m.Voters) == 0 { // etcd could not be read
		return
	}
	if l.settled == nil {
		l.settled = m.Voters
	}
	if !slices.Equal(l.voters, m.Voters) {
		l.voters, l.changed = m.Voters, from
	}

	// A swap adds a voter before it removes one. Both are one move.
	move := voteMove{l.changed, lists.Without(l.settled, m.Voters), lists.Without(m.Voters, l.settled)}
	hasGrown := len(move.in) > 0 && m.Operation == ""
	if len(move.out) > 0 || hasGrown {
		l.votes = append(l.votes[max(0, len(l.votes)+1-maxMoves):], move)
		l.settled = m.Voters
	}
}

// label is "h3 → h4", "+ h4" or "− h3".
func (m voteMove) label() string {
	out, in := strings.Join(m.out, ", "), strings.Join(m.in, ", ")
	switch {
	case out == "":
		return "+ " + in
	case in == "":
		return "− " + out
	}
	return out + " → " + in
}

// moveMarks are the moves as each chart shows them.
type moveMarks struct {
	// Votes and Leaders are the places of the lines.
	Votes, Leaders []float64
	// Labels name the moves of votes, as far as a phone has room.
	Labels []label
	// List names all of them, with their times.
	List []string
}

// label is a text beside a place in a chart.
type label struct {
	X, Y   float64
	Text   string
	Anchor string // SVG's text-anchor
}

// letterWidth is the share of a chart's width that one letter takes on a narrow phone.
const letterWidth = 2.6

// labelAt puts a text on the side of x that has more room. It also returns from where to where the text reaches.
func labelAt(x, y float64, text string) (l label, from, to float64) {
	width := letterWidth * float64(utf8.RuneCountInString(text)+1)
	if x > chartWidth/2 {
		return label{x, y, text, "end"}, x - width, x
	}
	return label{x, y, text, "start"}, x, x + width
}

// moveMarks labels the newest moves first.
func (r Report) moveMarks() (marks moveMarks) {
	if r.moves == nil { // a report that was read from JSON
		return marks
	}
	for c, changed := range r.moves.leaders {
		if changed {
			marks.Leaders = append(marks.Leaders, hundredth(x(c)))
		}
	}

	freeUpTo := float64(chartWidth)
	for _, m := range slices.Backward(r.moves.votes) {
		at := r.place(m.at)
		marks.Votes = append(marks.Votes, at)
		marks.List = append(marks.List, fmt.Sprintf("%s: %s", stamp(m.at), m.label()))
		if l, from, to := labelAt(at, 0, m.label()); from >= 0 && to <= freeUpTo {
			marks.Labels, freeUpTo = append(marks.Labels, l), from
		}
	}
	return marks
}

// place is where a time lies in a chart.
func (r Report) place(t time.Time) float64 {
	return hundredth(chartWidth * min(max(float64(t.Sub(r.From))/float64(r.To.Sub(r.From)), 0), 1))
}
