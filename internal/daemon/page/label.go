package page

import (
	"cmp"
	"math"
	"slices"

	"suffrage/fitness"
)

// How wide a letter is at most, in the picture's units: fonts differ, and a label that is
// thought to be too narrow covers another one.
const (
	labelLetter = 7.9
	nameLetter  = 8.4 // names are bold
	halfLine    = 8.0 // of a line of text
)

// box is a piece of the picture: its middle, and half of what it takes up.
type box struct{ x, y, halfX, halfY float64 }

// wordAt is the box of a word that stands at a place.
func wordAt(x, y float64, word string, letter float64) box {
	return box{x, y - 4, float64(len([]rune(word))) * letter / 2, halfLine}
}

// within is where its middle has to be so that it is not cut off at a side.
func (b box) within(width float64) float64 {
	return math.Min(math.Max(b.x, b.halfX+2), math.Max(width-b.halfX-2, width/2))
}

func (b box) covers(o box) bool {
	return math.Abs(b.x-o.x) < b.halfX+o.halfX && math.Abs(b.y-o.y) < b.halfY+o.halfY
}

// along are the places on a line that are tried for its label, the best first, as parts
// of it.
var along = []float64{0.5, 0.42, 0.58, 0.35, 0.65, 0.28, 0.72, 0.22, 0.78, 0.46, 0.54, 0.16, 0.84}

func (d *drawing) line(l Link) Line {
	a, b := d.at[l.A], d.at[l.B]
	return Line{Link: l, X1: a.X, Y1: a.Y, X2: b.X, Y2: b.Y}
}

// links draws them. Each link that is past its limit first gets its mark, the shortest first. Then as many
// as there is room for get their figures: first those with a mark, then those between voters.
func (d *drawing) links(links []Link) {
	for _, l := range links {
		d.Lines = append(d.Lines, d.line(l))
	}
	order := make([]*Line, len(d.Lines))
	for i := range d.Lines {
		order[i] = &d.Lines[i]
	}
	marks := map[*Line]int{} // their places in taken
	length := func(l *Line) float64 { return math.Hypot(l.X2-l.X1, l.Y2-l.Y1) }
	for _, l := range slices.SortedStableFunc(slices.Values(order), func(a, b *Line) int { return cmp.Compare(length(a), length(b)) }) {
		if l.Band == fitness.Over {
			marks[l] = len(d.taken)
			d.label(l, "✕")
		}
	}
	slices.SortStableFunc(order, func(a, b *Line) int {
		return cmp.Or(lastFalse(a.Band == fitness.Over, b.Band == fitness.Over), lastFalse(a.Voters, b.Voters))
	})
	for _, l := range order {
		i, marked := marks[l]
		switch {
		case l.P99 == nil || l.isMinor():
		case !marked:
			d.label(l, markOfBand(l.Band)+l.Text())
		default: // the figure replaces the mark, if it has room
			mark := d.taken[i]
			if d.taken[i] = (box{}); !d.label(l, markOfBand(l.Band)+l.Text()) {
				d.taken[i] = mark
			}
		}
	}
	for _, l := range d.Lines {
		if l.P99 != nil && !l.isMinor() && (l.Label == "" || l.Label == "✕") {
			d.Rest = append(d.Rest, l.Link)
		}
	}
}

func lastFalse(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// label puts one on its line where it covers nothing. As figures change it is not to jump
// about: it takes up what the longest one does. The mark of a link that is past its limit
// is there in any case.
func (d *drawing) label(l *Line, text string) bool {
	const longest = "✕ 22.2 ms"
	room := longest
	switch {
	case text == "✕":
		room = text
	case l.Band == fitness.Under:
		room = longest[len("✕ "):]
	}
	at, least := d.findPlace(l, room)
	// Among many lines nobody can tell whose label it is.
	if text != "✕" && (least == noPlace || l.Band == fitness.Under && least > maxCrossing) {
		return false
	}
	d.taken = append(d.taken, at)
	l.Label, l.LabelX, l.LabelY = text, round(at.x), round(at.y+4)
	return true
}

// noPlace is the number of crossings for a text that has no free place.
const noPlace = math.MaxInt

// findPlace returns the free place on a line through which the fewest other lines go, and their number.
func (d *drawing) findPlace(l *Line, text string) (at box, crossings int) {
	put := func(t float64) box {
		return wordAt(l.X1+t*(l.X2-l.X1), l.Y1+t*(l.Y2-l.Y1)+4, text, labelLetter)
	}
	at, crossings = put(along[0]), noPlace
	for _, t := range along {
		if b := put(t); d.free(b) {
			if n := d.crossing(b, l); n < crossings {
				at, crossings = b, n
			}
		}
	}
	return at, crossings
}

// maxCrossing is how many other lines may go through the label of a link within its limit.
const maxCrossing = 4

// crossing counts the other lines that go through a box.
func (d *drawing) crossing(b box, but *Line) (n int) {
	for i := range d.Lines {
		if l := &d.Lines[i]; l != but && l.through(b) {
			n++
		}
	}
	return n
}

// through reports whether a line goes through a box: what of the line is between the box's
// sides is between its top and bottom too, for some part of it.
func (l *Line) through(b box) bool {
	from, to := 0.0, 1.0
	for _, side := range [][3]float64{{l.X1 - b.x, l.X2 - l.X1, b.halfX}, {l.Y1 - b.y, l.Y2 - l.Y1, b.halfY}} {
		at, step, half := side[0], side[1], side[2]
		if step == 0 {
			if math.Abs(at) > half {
				return false
			}
			continue
		}
		a, z := (-half-at)/step, (half-at)/step
		from, to = math.Max(from, math.Min(a, z)), math.Min(to, math.Max(a, z))
	}
	return from < to
}

func (d *drawing) free(b box) bool {
	return b.x-b.halfX >= 0 && b.x+b.halfX <= float64(d.Width) && !slices.ContainsFunc(d.taken, b.covers)
}

// markOfBand is the shape before a p99 that is not within its limit.
func markOfBand(b fitness.Band) string {
	if b == fitness.Under {
		return ""
	}
	return glyph(b.String()) + " "
}
