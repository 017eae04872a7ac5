package restarts

import (
	"context"
	"errors"
	"testing"
)

func TestOnlyNewRestartsCount(t *testing.T) {
	var c Counter
	for _, step := range []struct {
		why       string
		count     int
		isStopped bool
		err       error
		want      Reading
	}{
		{why: "old restarts", count: 40, want: Reading{Total: 40}},
		{why: "two more", count: 42, want: Reading{Total: 42, New: 2, Continues: true}},
		{why: "started anew, in vain", count: 3, want: Reading{Total: 3, New: 3}},
		{why: "stopped", count: 5, isStopped: true, want: Reading{Total: 5}},
		{why: "unreadable", err: errors.New("no bus")},
		{why: "readable again", count: 9, want: Reading{Total: 9}},
		{why: "calm", count: 9, want: Reading{Total: 9, Continues: true}},
	} {
		got, err := c.Read(t.Context(), func(context.Context) (int, bool, error) { return step.count, !step.isStopped, step.err })
		step.want.IsActive = !step.isStopped && step.err == nil
		if got != step.want || !errors.Is(err, step.err) {
			t.Errorf("%s: got %+v, %v; want %+v", step.why, got, err, step.want)
		}
	}
}
