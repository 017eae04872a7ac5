package scripted

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/membership"
	"suffrage/membership/control"
)

// tracedJournal tells of each operation that it saves.
type tracedJournal struct {
	control.Journal
	trace chan string
}

func (j tracedJournal) Save(_ context.Context, op *membership.Operation) error {
	j.trace <- "saved " + op.ID
	return nil
}

func TestHoldComesBetweenTheJournalAndTheStep(t *testing.T) {
	t.Setenv(Variable, filepath.Join(t.TempDir(), FileName))
	trace := make(chan string, 10)
	acting := &control.Acting{Take: func(ctx context.Context, _ string, lead control.Lead) error {
		return lead(ctx, &control.Operator{Journal: tracedJournal{trace: trace}}, nil)
	}}
	AllowHolds(acting)
	reached, release, err := Hold(func(op membership.Operation) bool { return op.ID != "a" })
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		<-reached
		trace <- "held"
		release()
	}()

	err = acting.Take(t.Context(), "", func(ctx context.Context, o *control.Operator, _ func() (*membership.Operation, error)) error {
		defer close(trace)
		for _, id := range []string{"a", "b", "c"} {
			if err := o.Journal.Save(ctx, &membership.Operation{ID: id}); err != nil {
				return err
			}
			trace <- "step " + id
		}
		return nil
	})
	var got []string
	for event := range trace {
		got = append(got, event)
	}
	if want := []string{"saved a", "step a", "saved b", "held", "step b", "saved c", "step c"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}
