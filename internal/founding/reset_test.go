package founding

import (
	"context"
	"os"
	"testing"

	"suffrage/internal/member/membertest"
	"suffrage/membership/host"
)

func TestResetFromOwnKeepsWritesInTheLog(t *testing.T) {
	f, own := resetting(t)
	membertest.PutInLog(t, own, "last", "write")
	if err := os.Rename(own, f.Datastore); err != nil {
		t.Fatal(err)
	}
	f.Look.Standing = func(context.Context, string) (host.Standing, error) { return host.Standing{}, nil }
	o := ResetOptions{From: Own}
	p, err := f.PlanReset(t.Context(), o)
	if err == nil {
		p, err = f.Reset(t.Context(), p, o, func(string) {})
	}
	if err != nil {
		t.Fatal(err)
	}
	if p.Snapshot.Keys != 1 {
		t.Errorf("the new cluster has %d keys, want the one from the log", p.Snapshot.Keys)
	}
}
