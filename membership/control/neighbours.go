package control

import (
	"context"
	"time"

	"suffrage/membership"
)

// neighbourBook is a Book that can tell what of the owner's a change of K3s's servers would break.
type neighbourBook interface {
	Neighbours(ctx context.Context, v membership.View, leaving, joining []string) []string
}

// neighbourList is its last answer.
type neighbourList struct {
	out, in string
	lines   []string
	read    time.Time
}

// readNeighbours returns what a plan would break. It uses an answer for as long as a list of pods.
func (g *Gatherer) readNeighbours(ctx context.Context, v membership.View, p *membership.Plan) []string {
	book, ok := g.Book.(neighbourBook)
	out := p.LosesAPIServer()
	if !ok || p.Dead || out == "" && p.In == "" {
		return nil
	}
	if last := g.neighbours; last.out != out || last.in != p.In || time.Since(last.read) > podsMaxAge {
		g.neighbours = neighbourList{out, p.In, book.Neighbours(ctx, v, []string{out}, []string{p.In}), time.Now()}
	}
	return g.neighbours.lines
}
