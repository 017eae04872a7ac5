package control

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"suffrage/internal/rules/event"
	"suffrage/membership"
)

type memoryMarkBook struct {
	seen  map[string]event.HostMarks
	calls int
	err   error // of a save, which has happened all the same
}

func (b *memoryMarkBook) SeenMarks(context.Context) (map[string]event.HostMarks, error) {
	b.calls++
	return maps.Clone(b.seen), nil
}

func (b *memoryMarkBook) SaveSeenMarks(_ context.Context, host string, marks event.HostMarks, _ time.Time) error {
	b.calls++
	b.seen[host] = marks
	return b.err
}

func TestEachChangeOfAMarkIsReportedOnce(t *testing.T) {
	var log strings.Builder
	events := 0
	l := &Loop{Log: slog.New(slog.NewTextHandler(&log, nil)), PublishMark: func(event.Event) { events++ }}
	NewMetrics(prometheus.NewRegistry(), l)
	book := &memoryMarkBook{seen: map[string]event.HostMarks{}}
	trail := &markTrail{loop: l, book: book}

	node := &membership.Node{}
	in := membership.Inputs{View: membership.View{Hosts: []membership.Host{{Name: "h1", Node: node}}}}
	pinned := membership.Mark{Pinned: &membership.Say{Value: true}}
	entries := Entries{NodeMarks: map[string]membership.Mark{"h1": pinned, "not-in-the-fleet": pinned}}
	round := func(why string, wantReports, wantCalls int) {
		t.Helper()
		book.calls = 0
		if err := trail.follow(t.Context(), marksOf(in, entries)); !errors.Is(err, book.err) {
			t.Fatalf("%s: %v", why, err)
		}
		counted := int(testutil.ToFloat64(l.Metrics.markChanges.WithLabelValues("annotation")))
		lines := strings.Count(log.String(), `msg="mark changed" subject=h1`)
		if lines != wantReports || events != wantReports || counted != wantReports || book.calls != wantCalls {
			t.Errorf("%s: %d lines, %d events, %d counted and %d calls:\n%s", why, lines, events, counted, book.calls, &log)
		}
	}

	round("a new pin", 1, 2)
	round("an idle round", 1, 0)
	trail = &markTrail{loop: l, book: book}
	round("a restart", 1, 1)

	node.MarkMistake, entries.NodeMarks = &membership.MarkMistake{}, nil
	round("a mistake hides the marks", 1, 0)
	node.MarkMistake, book.err = nil, errors.New("no answer")
	round("the pin is gone, and the save times out", 1, 1)
	book.err = nil
	round("the retry", 2, 1)
}
