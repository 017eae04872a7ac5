package backup

import (
	"context"
	"testing"
	"testing/synctest"

	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

func TestBundleWithoutQuorumIsSentAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, noQuorum, counted := newLab(t), true, 0
		save := l.Save
		l.Save = func(ctx context.Context, to snapshots.Archive, kind retention.Kind, claim func(int64) error) (snapshots.Saved, error) {
			saved, err := save(ctx, to, kind, claim)
			saved.NoQuorum, saved.Doubt = noQuorum, saved.Doubt.OrNoQuorum(noQuorum)
			return saved, err
		}
		l.Sent = func(context.Context, snapshots.Saved) { counted++ }
		l.pass(0.5)
		l.failed("its voter had no quorum")
		if len(l.h2.files) != 1 || counted != 0 {
			t.Errorf("h2 has %v, and %d count as current; want one that does not count", l.h2.names(), counted)
		}
		noQuorum = false
		l.pass(0.5)
		l.failed("")
		if counted != 1 {
			t.Errorf("with a quorum %d bundles count, want 1", counted)
		}
	})
}

func TestHolderMarksABundleWithoutQuorum(t *testing.T) {
	store, as := startHost(t)
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}}, nil }
	save := l.Save
	l.Save = func(ctx context.Context, to snapshots.Archive, kind retention.Kind, claim func(int64) error) (snapshots.Saved, error) {
		saved, err := save(ctx, to, kind, claim)
		saved.NoQuorum, saved.Doubt = true, snapshots.NoQuorum
		return saved, err
	}
	facts, err := l.Now(t.Context())
	files, listErr := store.List()
	must(t, err, listErr)
	if len(files) != 1 || files[0].Doubt != snapshots.NoQuorum || facts.Doubt != "no-quorum" || l.drills > 0 {
		t.Errorf("h2 has %+v; the facts are %+v", files, facts)
	}
}
