package backup

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/snapshots"
)

// useToken makes the lab's bundles depend on a token.
func (l *lab) useToken(has *bool) {
	seal := l.Seal
	l.TokenAdvice = "set the token"
	l.Seal = func(ctx context.Context, s snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
		doubt, err := seal(ctx, s, w)
		if !*has {
			doubt = snapshots.NoToken
		}
		return doubt, err
	}
	l.Secrets = func(context.Context) string { return map[bool]string{true: "digest"}[*has] }
}

func TestBundleWithoutTokenIsKeptButNotProven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, hasToken, counted := newLab(t), true, 0
		l.useToken(&hasToken)
		l.Sent = func(context.Context, snapshots.Saved) { counted++ }
		l.pass(1.5)
		good, names := *l.Facts(), l.h2.names()

		hasToken = false
		l.pass(5)
		l.failed("not proven, because it lacks the K3s token that opens its data: set the token")
		if f := l.Facts(); f.Sent != good.Sent || f.Proven != good.Proven || f.Doubt != "no-token" || counted != keep {
			t.Errorf("the facts went from %+v to %+v, and %d count as current", good, f, counted)
		}
		if now := l.h2.names(); len(now) != keep+2 || !slices.Equal(now[:keep], names) || !slices.Equal(now, l.bucket.names()) {
			t.Errorf("h2 had %v and has %v; the bucket has %v", names, now, l.bucket.names())
		}

		saves, reads := l.saves, l.h2.reads
		if l.runWithKeeper(5 * time.Hour); l.saves != saves || l.h2.reads != reads {
			t.Errorf("it was tried again: %d snapshots, %d transfers", l.saves-saves, l.h2.reads-reads)
		}

		l.h2.files[names[0]][0]++
		l.pass(2)
		if !slices.ContainsFunc(l.state.Copies, func(r receipt) bool { return r.Name == names[0] && !r.Intact }) {
			t.Error("the last good copies were not checked after a week")
		}

		hasToken, saves = true, l.saves
		l.runWithKeeper(soon)
		l.failed("")
		if f := l.Facts(); l.saves != saves+1 || f.Proven < f.Sent || f.Sent == good.Sent {
			t.Errorf("with the token again: %+v, after %d snapshots", f, l.saves-saves)
		}
	})
}

func TestTokenThatIsLostAfterTheSaveReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, hasToken := newLab(t), true
		l.useToken(&hasToken)
		must(t, l.Scheduled(t.Context()))
		hasToken = false
		l.runWithKeeper(time.Hour)
		l.failed("lacks the K3s token")
		hasToken = true
		l.runWithKeeper(time.Hour)
		l.failed("")
		l.wantBackup("the same token", 2, "h2", bucketURL)
	})
}

func TestCatchUpsDisplaceNoScheduledCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(1.5)
		scheduled := l.h2.names()
		for _, secrets := range []string{"a", "b", "c", "d", "e"} {
			l.Secrets = func(context.Context) string { return secrets }
			l.runWithKeeper(soon)
		}
		if now := l.h2.names(); len(now) != 2*keep || !slices.Equal(now[:keep], scheduled) {
			t.Errorf("h2 had %v, and has %v", scheduled, now)
		}
	})
}

func TestSuspectCopyDisplacesNoGoodOneFromACrowdedHost(t *testing.T) {
	store, as := startHost(t)
	store.mu.Lock()
	store.disk = newTestDisk(store.disk.dir, int64(4*2*len("bundle 1")))
	store.mu.Unlock()
	l, hasToken := newLab(t), true
	l.useToken(&hasToken)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}}, nil }
	for _, hasToken = range []bool{true, true, false} {
		_, err := l.Now(t.Context())
		must(t, err)
	}
	l.failed("no room for more copies")
	if files, err := store.List(); err != nil || len(files) != 2 || files[0].Revision != 1 || files[1].Revision != 2 {
		t.Errorf("h2 has %+v, %v", files, err)
	}
}
