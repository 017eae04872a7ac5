package inherit

import (
	"context"
	"log/slog"

	"suffrage/snapshots"
)

// WriteInherited stores the values that a voter has passed on.
func WriteInherited(ctx context.Context, f Files, v Values) error {
	h := &Heir{Files: f, Snapshots: snapshots.DefaultConfig, Log: slog.New(slog.DiscardHandler), vote: vote{asked: map[string]bool{}},
		Ask: func(context.Context, string) (Values, error) { return v, nil }}
	return h.inheritFrom(ctx, "h2")
}
