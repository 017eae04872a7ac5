package reuse

import "testing"

type connection struct{ closed int }

func (c *connection) Close() error { c.closed++; return nil }

func TestEachConnectionIsClosedOnce(t *testing.T) {
	var forbidden, replaced, taken, released, left, late connection
	Keep(t.Context(), "key", &forbidden)
	ctx, closeAll := Allow(t.Context())
	Keep(ctx, "key", &replaced)
	Keep(ctx, "key", &taken)
	if Take(t.Context(), "key") != nil || Take(ctx, "key") != &taken || Take(ctx, "key") != nil {
		t.Error("want the connection once, and only where reuse is allowed")
	}
	Keep(ctx, "other", &released)
	Release(ctx)
	if Keep(ctx, "key", &left); released.closed != 1 || left.closed != 0 {
		t.Error("Release must close what was kept, and allow more")
	}
	closeAll()
	Keep(ctx, "key", &late)
	got := [...]int{forbidden.closed, replaced.closed, taken.closed, released.closed, left.closed, late.closed}
	if want := [...]int{1, 1, 0, 1, 1, 1}; got != want {
		t.Errorf("closed %v times, want %v", got, want)
	}
}
