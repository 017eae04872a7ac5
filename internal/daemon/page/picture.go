package page

import (
	"cmp"
	"math"
	"slices"

	"suffrage/fitness"
)

// Picture is the fleet as it is drawn: a small fleet in one ring with the voters at the top, and a
// larger one with the standbys around the voters. It is
// narrow, and as high as it needs to be, so that its letters are of a readable size on
// a phone, where all of it is shown about 330 pixels wide.
type Picture struct {
	Width, Height int
	Nodes         []Node
	Lines         []Line
	// Rest are the links whose p99 has no room in it.
	Rest []Link
}

// Node is one host in a Picture.
type Node struct {
	Host
	X, Y float64
	// Label is its name, as much of it as there is room for, and LabelX where the middle
	// of that is.
	Label  string
	LabelX float64
}

// Line is one link in a Picture.
type Line struct {
	Link
	X1, Y1, X2, Y2 float64
	// Label stands at LabelX, LabelY: the p99, behind a glyph where it is not within its
	// limit; of a link that is past its limit at least the glyph. Else it is empty.
	LabelX, LabelY float64
	Label          string
}

// Half of what a node takes up, the leader's ring included, and how far below its middle
// its name stands.
const (
	nodeHalf  = 22.0
	nameBelow = 34.0
)

// pictureOf places the hosts: the same hosts in the same roles are always in the same
// places. A p99 that would cover another, or a host, is left out, and listed below.
func pictureOf(m Model) Picture {
	var voters, others []Host
	for _, h := range m.Hosts {
		if h.Votes() || h.Role == "learner" {
			voters = append(voters, h)
		} else {
			others = append(others, h)
		}
	}
	for _, height := range []float64{130, 160, 200} {
		if d := layOutRing(voters, others, height); len(m.Hosts) <= maxInRing && d.hasRoom(m.AllLinks()) {
			d.links(m.AllLinks())
			return d.Picture
		}
	}
	d := layOut(voters, others, 1, 0)
	for _, stretch := range []float64{1, 1.25, 1.5, 2} {
		for _, turn := range []float64{0, 0.25, 0.5, 0.75} {
			if len(m.Hosts) <= maxSearched && !d.hasRoom(m.Links) {
				d = layOut(voters, others, stretch, turn)
			}
		}
	}
	d.links(slices.Concat(m.Links, linksOfBestVoters(m)))
	return d.Picture
}

// linksOfBestVoters are the good links between standbys that would get a vote. A large fleet has no room for the others.
func linksOfBestVoters(m Model) []Link {
	to := cmp.Or(m.Decision.Destination, m.Decision.WithBest)
	return slices.DeleteFunc(slices.Clone(m.standbyLinks), func(l Link) bool {
		return to == nil || l.Band != fitness.Under || !slices.Contains(to.Voters, l.A) || !slices.Contains(to.Voters, l.B)
	})
}

// maxInRing is the most hosts for one ring.
const maxInRing = 8

// layOutRing puts all hosts on one ring, so that no link runs through a host.
func layOutRing(voters, others []Host, ry float64) drawing {
	d := drawing{Picture: Picture{Width: 360}, at: map[string]Node{}, letters: 14}
	step := 360 / float64(max(len(voters)+len(others), 1))
	d.place(slices.Concat(voters, others), 142, ry, -90-step*float64(len(voters)-1)/2, step)
	d.settle()
	return d
}

// maxSearched is the most hosts for which pictureOf looks for a layout with room for everything.
const maxSearched = 12

// layOut places the hosts. stretch makes the ring of standbys higher. turn rotates the standbys by a part of their distance.
func layOut(voters, others []Host, stretch, turn float64) drawing {
	d := drawing{Picture: Picture{Width: 360}, at: map[string]Node{}, letters: 14}
	rx, ry, ox, oy := 88.0, 100.0, 138.0, 142.0
	switch {
	case len(voters) == 1:
		rx, ry = 0, 0
	case len(voters) > 5 || len(others) > 6:
		d.letters = 9
		rx, ry, ox, oy = 92, 190, 142, 262
	case len(voters) > 3 || len(others) > 3:
		d.letters = 11
		rx, ry, ox, oy = 100, 150, 142, 202
	}
	around := 360.0 / math.Max(float64(len(voters)), 1)
	d.place(voters, rx, ry, -90, around)
	from := -90 + around/2
	if len(others) > len(voters) { // no room for each between two voters
		around = 360 / float64(len(others))
	}
	d.place(others, ox, oy*stretch, from+turn*around, around)
	d.settle()
	return d
}

// hasRoom reports whether no host covers another, and each link could have a mark. It ignores the
// measurements, so the hosts stay in their places when those change.
func (d *drawing) hasRoom(links []Link) bool {
	for i, b := range d.taken {
		if slices.ContainsFunc(d.taken[:i-i%2], b.covers) { // each host has two boxes
			return false
		}
	}
	return !slices.ContainsFunc(links, func(l Link) bool {
		_, crossings := d.findPlace(new(d.line(l)), "✕")
		return crossings == noPlace
	})
}

// drawing is a Picture that is being made.
type drawing struct {
	Picture
	at      map[string]Node
	letters int   // of a name
	taken   []box // by hosts, their names and labels
}

// place puts hosts on an ellipse around the middle of the picture's width.
func (d *drawing) place(hosts []Host, rx, ry, from, step float64) {
	for i, h := range hosts {
		a := (from + float64(i)*step) * math.Pi / 180
		n := Node{Host: h, X: round(float64(d.Width)/2 + rx*math.Cos(a)), Y: ry * math.Sin(a), Label: brief(h.Name, d.letters)}
		n.LabelX = round(wordAt(n.X, 0, n.Label, nameLetter).within(float64(d.Width)))
		d.Nodes = append(d.Nodes, n)
	}
}

// settle makes the picture as high as the hosts need.
func (d *drawing) settle() {
	top, bottom := 0.0, 0.0
	for _, n := range d.Nodes {
		top, bottom = math.Min(top, n.Y), math.Max(bottom, n.Y)
	}
	const margin = nodeHalf + 2
	d.Height = int(bottom - top + margin + nameBelow + 8)
	for i := range d.Nodes {
		n := &d.Nodes[i]
		n.Y = round(n.Y - top + margin)
		d.at[n.Name] = *n
		name := wordAt(n.LabelX, n.Y+nameBelow, n.Label, nameLetter)
		d.taken = append(d.taken, box{n.X, n.Y, nodeHalf, nodeHalf}, name)
	}
}
