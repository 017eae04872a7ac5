package backup

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// wantLost checks that a copy was found to be gone or damaged.
func (l *lab) wantLost(place, name string) {
	l.t.Helper()
	if !slices.ContainsFunc(l.state.Copies, func(r receipt) bool { return r.Place == place && r.Name == name && !r.Intact }) {
		l.t.Errorf("%s at %s is not known to be lost: %+v", name, place, l.state.Copies)
	}
}

func TestFailedDrillsDisplaceNoProvenCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(0.5)
		proven := l.bundleName()
		l.drillErr = errBroken
		l.pass(10)
		l.failed("the snapshot was not proven")
		for _, s := range []*shelf{l.h2, l.bucket} {
			if names := s.names(); len(names) != kept || names[0] != proven {
				t.Errorf("a place has %v, want %s and the newest %d", names, proven, keep)
			}
		}

		l.drillErr, l.bucket.before = nil, fails
		l.pass(0.5)
		if l.h2.files[proven] != nil || l.bucket.files[proven] == nil {
			t.Errorf("only h2 has a newer proven copy; h2 has %v, the bucket %v", l.h2.names(), l.bucket.names())
		}
	})
}

func TestProofFollowsALostProvenCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.pass(1)
		l.left = []string{"h2"}
		l.pass(1)
		if l.drills != 2 || !slices.ContainsFunc(l.state.Copies, func(r receipt) bool { return r.Place == "h3" && r.isProven() }) {
			t.Errorf("after %d drills the copies are %+v", l.drills, l.state.Copies)
		}
	})
}

func TestOlderCopiesFailNoBackup(t *testing.T) {
	for why, spoil := range map[string]func(l *lab, older string){
		"it is damaged":      func(l *lab, older string) { l.h2.files[older][0]++ },
		"it is deleted":      func(l *lab, older string) { delete(l.bucket.files, older) },
		"its holder is away": func(l *lab, _ string) { l.h2.before = fails },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.pass(1)
			spoil(l, l.h2.names()[0])
			if f, err := l.Now(t.Context()); err != nil || f.Failed != "" || f.Proven != time.Now().UnixMicro() {
				t.Errorf("%s: %+v, %v", why, f, err)
			}
		})
	}
}

func TestLossOfTheLastGoodCopyIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, hasToken := newLab(t), true
		l.useToken(&hasToken)
		l.pass(0.5)
		good := l.bundleName()
		l.h2.files[good][0]++
		hasToken = false
		_, err := l.Now(t.Context())
		must(t, err)
		l.failed("the copy " + good + " at h2 is gone or damaged")
	})
}

// The holder has room for two copies, and the older one is the last proven one.
func TestCrowdedHolderKeepsTheProvenCopy(t *testing.T) {
	store, as := startHost(t)
	store.mu.Lock()
	store.disk = newTestDisk(store.disk.dir, int64(4*2*len("bundle 1")))
	store.mu.Unlock()
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}}, nil }

	for _, step := range []struct {
		drillErr error
		want     []int64
	}{
		{nil, []int64{1}}, {nil, []int64{1, 2}}, {errBroken, []int64{1, 3}}, {errBroken, []int64{1, 4}},
		{nil, []int64{1, 5}}, {nil, []int64{5, 6}}, {nil, []int64{6, 7}},
	} {
		l.drillErr = step.drillErr
		must(t, l.Scheduled(t.Context()))
		done := l.attempt(t.Context(), false)
		files, err := store.List()
		must(t, err)
		var kept []int64
		for _, f := range files {
			kept = append(kept, f.Revision)
		}
		if !slices.Equal(kept, step.want) || done != (step.drillErr == nil) {
			t.Fatalf("h2 has %v, want %v: %+v", kept, step.want, l.Facts())
		}
	}
}

// Whatever fails for weeks, the hosts and the bucket each keep the last bundle that was proven there, and only one more than
// their counts allow.
func TestRandomWeeksKeepTheLastProvenCopy(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		events := rapid.SliceOfN(rapid.IntRange(0, 7), 1, 24).Draw(rt, "events")
		var problem string
		synctest.Test(t, func(t *testing.T) { problem = liveWeeks(newLab(t), events) })
		if problem != "" {
			rt.Fatal(problem)
		}
	})
}

// liveWeeks makes one backup after each event, and returns the first problem.
func liveWeeks(l *lab, events []int) string {
	hasToken, away := true, map[*shelf]bool{}
	l.useToken(&hasToken)
	shelves := []*shelf{l.h2, l.h3, l.bucket}
	var onHosts, inBucket string // the last proven bundles
	for _, event := range events {
		switch event {
		case 0, 1, 2:
			s := shelves[event]
			away[s] = !away[s]
			s.before = map[bool]func(string) error{true: fails, false: works}[away[s]]
		case 3:
			l.drillErr = map[bool]error{true: errBroken}[l.drillErr == nil]
		case 4:
			hasToken = !hasToken
		case 5:
			time.Sleep(week)
		}
		time.Sleep(12 * time.Hour)
		l.Worker = NewWorker(l.Options)
		drills := l.drills
		must(l.t, l.Scheduled(l.t.Context()))
		l.attempt(l.t.Context(), false)

		isOnHosts := func(name string) bool { return l.h2.files[name] != nil || l.h3.files[name] != nil }
		if name := l.bundleName(); l.drills > drills && l.drillErr == nil {
			if isOnHosts(name) {
				onHosts = name
			}
			if l.bucket.files[name] != nil {
				inBucket = name
			}
		}
		switch {
		case onHosts != "" && !isOnHosts(onHosts):
			return onHosts + " is gone from the hosts"
		case inBucket != "" && l.bucket.files[inBucket] == nil:
			return inBucket + " is gone from the bucket"
		case len(l.bucket.files) > kept+2: // two are suspect
			return "the bucket has too many copies"
		}
	}
	return ""
}
