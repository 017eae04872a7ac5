package control

import (
	"context"
	"maps"
	"slices"
	"time"

	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// markBook is a Book that remembers which marks were reported, so that the next leading controller repeats none.
type markBook interface {
	SeenMarks(ctx context.Context) (map[string]event.HostMarks, error)
	// SaveSeenMarks also adds the changed annotations to the history. It is safe to repeat.
	SaveSeenMarks(ctx context.Context, host string, marks event.HostMarks, at time.Time) error
}

// roundMarks are the marks of one round, by host.
type roundMarks struct {
	at     time.Time
	byHost map[string]event.HostMarks
}

// marksOf returns the marks of the fleet's hosts. It leaves out a host with a mistake on its Node, because Suffrage has
// chosen its marks, and not the owner.
func marksOf(in membership.Inputs, e Entries) roundMarks {
	round := roundMarks{in.Now, map[string]event.HostMarks{}}
	for _, h := range in.View.Hosts {
		if h.Node == nil || h.Node.MarkMistake == nil {
			round.byHost[h.Name] = event.HostMarks{ByCommand: e.CommandMarks[h.Name], ByAnnotation: e.NodeMarks[h.Name]}
		}
	}
	return round
}

// markTrail reports each change of a mark once. It lasts for one term of a leading controller.
type markTrail struct {
	loop *Loop
	book markBook
	seen map[string]event.HostMarks // nil until it is read from the book
}

// follow saves a change before it reports that. It calls the book only once, and then for each change.
func (t *markTrail) follow(ctx context.Context, round roundMarks) (err error) {
	if t.seen == nil {
		if t.seen, err = t.book.SeenMarks(ctx); err != nil {
			return err
		}
	}
	for _, host := range slices.Sorted(maps.Keys(round.byHost)) {
		marks := round.byHost[host]
		changes := event.MarkChanges(host, t.seen[host], marks)
		if len(changes) == 0 {
			continue
		}
		if err := t.book.SaveSeenMarks(ctx, host, marks, round.at); err != nil {
			return err
		}
		t.seen[host] = marks
		for _, c := range changes {
			t.report(c, round.at)
		}
	}
	return nil
}

func (t *markTrail) report(c event.MarkChange, at time.Time) {
	t.loop.logMarkChange(c)
	t.loop.Metrics.markChanges.WithLabelValues(string(c.Source)).Inc()
	if t.loop.PublishMark != nil {
		t.loop.PublishMark(c.Event(at))
	}
}
