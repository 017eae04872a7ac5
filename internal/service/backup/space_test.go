package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"suffrage/fitness"
	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

// newTestDisk can spare so many bytes while it has no backups, however full the real disk is.
func newTestDisk(dir string, spare int64) *Disk {
	return &Disk{dir: dir, measure: func() (usage, error) {
		u, err := measureUsage(dir)
		u.total = 2 << 30
		u.free = u.reserve() + spare - u.ours
		return u, err
	}}
}

// newCrowdedDisk is a disk on which others have used up the reserve. While it has no backups, so many bytes are free above
// the floor. Its backups do not count as small.
func newCrowdedDisk(dir string, aboveFloor int64) *Disk {
	return &Disk{dir: dir, measure: func() (usage, error) {
		u, err := measureUsage(dir)
		u.total = 100 << 30
		u.free = 7<<30 + aboveFloor - u.ours
		u.ours += u.total / smallShare
		return u, err
	}}
}

func TestSpare(t *testing.T) {
	for _, c := range []struct {
		why                     string
		total, free, ours, want int64 // in MiB
	}{
		{"a tenth stays free", 32_000, 5000, 500, 1800},
		{"the backups have taken from it", 32_000, 3000, 500, -200},
		{"on a tiny disk etcd's log needs more", 1000, 200, 10, 22},
		{"small backups on a large disk", 1_000_000, 80_000, 100, 900},
		{"they are not small any more", 1_000_000, 80_000, 1200, -200},
		{"they stop before the eviction limit", 1_000_000, 50_200, 100, 72},
		{"they are why it is crossed", 1_000_000, 49_950, 100, -178},
		{"it is crossed without them", 1_000_000, 10_000, 100, 900},
		{"etcd's log always has room", 1_000_000, 130, 0, 2},
	} {
		if got := (usage{c.total << 20, c.free << 20, c.ours << 20}).spare(); got != c.want<<20 {
			t.Errorf("%s: %d MiB, want %d", c.why, got>>20, c.want)
		}
	}
}

func TestSpareForNewest(t *testing.T) {
	for _, c := range []struct {
		why                     string
		total, free, ours, want int64 // in MiB
	}{
		{"7 % of a large disk stay free", 250_000, 22_900, 1000, 5400},
		{"5 % and 1 GiB of a smaller one", 32_000, 3000, 500, 376},
		{"a small disk keeps only its reserve", 10_000, 1200, 500, 200},
		{"small backups may go below the floor", 1_000_000, 60_000, 100, 900},
		{"others may not", 1_000_000, 60_000, 1200, -200},
	} {
		if got := (usage{c.total << 20, c.free << 20, c.ours << 20}).spareForNewest(); got != c.want<<20 {
			t.Errorf("%s: %d MiB, want %d", c.why, got>>20, c.want)
		}
	}
}

func TestWritesShareTheDisk(t *testing.T) {
	d := newTestDisk(t.TempDir()+"/not/yet", 400)
	release, err := d.claim(350, usage.spare)
	must(t, err)
	upload := func() error {
		p := snapshots.Parcel{Name: nameOf("h1", 1), Size: 60}
		_, err := NewStore(d).put(t.Context(), "h1", p, strings.NewReader(strings.Repeat("x", 60)))
		return err
	}
	if err := upload(); err == nil || !strings.Contains(err.Error(), "has no room") {
		t.Errorf("beside a running save: %v", err)
	}
	release()
	must(t, upload())
}

// snapshotSize is a size that a snapshot can have.
const snapshotSize = 1<<16 + 32

// saveFiles lets the lab write its snapshots. Their revisions count from 1.
func (l *lab) saveFiles() {
	l.size = snapshotSize
	save := l.Save
	l.Save = func(ctx context.Context, to snapshots.Archive, kind retention.Kind, claim func(int64) error) (snapshots.Saved, error) {
		if err := claim(l.size); err != nil {
			return snapshots.Saved{}, err
		}
		s, err := save(ctx, to, kind, claim)
		s.Path = filepath.Join(l.Dir, snapshots.Name{Time: s.Time, Host: s.Host, Revision: s.Revision}.String())
		record := os.WriteFile(s.Path+".json", []byte(`{"kind":"scheduled"}`), 0o600)
		return s, errors.Join(err, record, os.WriteFile(s.Path, make([]byte, l.size), 0o600))
	}
}

func TestFewerSnapshotsAreKept(t *testing.T) {
	for _, c := range []struct {
		why           string
		fit           int64 // how many snapshots, after four were saved
		held, damaged string
		keyless       bool
		want          []int64
		failed        string
	}{
		{why: "there is room", fit: 6, want: []int64{5, 4, 3, 2, 1}},
		{why: "the bundle needs room too", fit: 4, want: []int64{5, 4, 3}},
		{why: "there is no bundle", fit: 4, keyless: true, want: []int64{5, 4, 3, 2}},
		{why: "just enough", fit: 2, want: []int64{5}},
		{why: "an operation needs the oldest", fit: 3, held: "*_1.db", want: []int64{5, 1}},
		{why: "the last one would have to go", fit: 1, want: []int64{4, 3, 2, 1}, failed: "has no room"},
		{why: "the same without a key", fit: 1, keyless: true, want: []int64{4, 3, 2, 1}, failed: "has no room"},
		{why: "the last good one would have to go", fit: 2, damaged: "_4.db", want: []int64{4, 3, 2, 1}, failed: "has no room"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.saveFiles()
			l.keyless = c.keyless
			l.Held = func(context.Context) ([]string, error) { return filepath.Glob(filepath.Join(l.Dir, c.held)) }
			l.Verify = func(_ context.Context, path string) error {
				if c.damaged != "" && strings.HasSuffix(path, c.damaged) {
					return errBroken
				}
				return nil
			}
			l.pass(2)
			l.Disk = newTestDisk(l.Dir, c.fit*snapshotSize+snapshotSize/2)
			l.pass(0.5)
			l.failed(c.failed)
			files, err := snapshots.List(l.Dir)
			must(t, err)
			var kept []int64
			for _, f := range files {
				kept = append(kept, f.Revision)
			}
			told := slices.Equal(NewWorker(l.Options).Facts().ShortOfSpace, []string{"h1"})
			if !slices.Equal(kept, c.want) || told != (len(kept) < l.saves) {
				t.Errorf("%s: it keeps %v, want %v; the owner is told: %t", c.why, kept, c.want, told)
			}
			l.Disk, l.keyless = newTestDisk(l.Dir, 3<<20), false
			l.pass(0.5)
			if f, room := l.Facts(), *(Server{Worker: l.Worker}).SnapshotRoom(); f.Failed != "" || f.ShortOfSpace != nil || room != 2<<20 {
				t.Errorf("%s: after space was freed: %+v, and room for %d bytes", c.why, f, room)
			}
		})
	}
}

func TestFewerCopiesAreKept(t *testing.T) {
	store, as := startHost(t)
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}, {"h3", l.h3}}, nil }
	l.Keep = 10
	backUp := func(why string, fit int, want ...int64) *fitness.BackupFacts {
		t.Helper()
		store.mu.Lock()
		store.disk = newTestDisk(store.disk.dir, int64(4*fit*len("bundle 1")))
		store.mu.Unlock()
		facts, err := l.Now(t.Context())
		files, listErr := store.List()
		must(t, errors.Join(err, listErr))
		var kept []int64
		for _, f := range files {
			kept = append(kept, f.Revision)
		}
		if !slices.Equal(kept, want) {
			t.Fatalf("%s: h2 has %v, want %v: %+v", why, kept, want, facts)
		}
		return facts
	}
	backUp("there is room", 3, 1)
	backUp("there is room", 3, 1, 2)
	backUp("there is room", 3, 1, 2, 3)
	backUp("another host has room", 3, 1, 2, 3)
	l.h3.before = func(call string) error { return map[string]error{"put": errBroken}[call] }
	if f := backUp("deleting would not help", 1, 1, 2, 3); !strings.Contains(f.Failed, "h2: it has no room") {
		t.Errorf("the skipped copy is not reported: %+v", f)
	}
	if f := backUp("the oldest make way", 2, 3, 5); f.Failed != "" || !slices.Equal(f.ShortOfSpace, []string{"h2"}) {
		t.Errorf("want no failure, and h2 named: %+v", f)
	}
	must(t, os.WriteFile(filepath.Join(store.dir, l.bundleName()), []byte("damaged!"), 0o600))
	backUp("the last good one stays", 2, 3, 5)
	backUp("the damaged one makes way at the next attempt", 2, 3, 6)
}

// Below the reserve each new backup replaces the older ones. Only the floor stops it.
func TestNewestSnapshotUsesTheReserve(t *testing.T) {
	for _, c := range []struct {
		why           string
		fit           int64 // how many snapshots, after four were saved
		held, damaged string
		keyless       bool
		want          []int64
		failed        string
	}{
		{why: "gigabytes are free", fit: 30_000, want: []int64{5}},
		{why: "there is no bundle", fit: 30_000, keyless: true, want: []int64{5, 4}},
		{why: "an operation needs the oldest", fit: 30_000, held: "*_1.db", want: []int64{5, 1}},
		{why: "the last good one stays", fit: 30_000, keyless: true, damaged: "_4.db", want: []int64{5, 4, 3}},
		{why: "none is good", fit: 30_000, keyless: true, damaged: ".db", want: []int64{5, 4, 3, 2, 1}},
		{why: "just enough", fit: 2, want: []int64{5}},
		{why: "deleting would not help", fit: 1, want: []int64{4, 3, 2, 1}, failed: "backups leave 7.0 GiB"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			l.saveFiles()
			l.keyless = c.keyless
			l.Held = func(context.Context) ([]string, error) { return filepath.Glob(filepath.Join(l.Dir, c.held)) }
			l.pass(2)

			l.Verify = func(_ context.Context, path string) error {
				if c.damaged != "" && strings.HasSuffix(path, c.damaged) {
					return errBroken
				}
				return nil
			}
			l.Disk = newCrowdedDisk(l.Dir, c.fit*snapshotSize+snapshotSize/2)
			l.pass(0.5)
			if !c.keyless { // otherwise it may have nothing to report
				l.failed(c.failed)
			}

			files, err := snapshots.List(l.Dir)
			must(t, err)
			var kept []int64
			for _, f := range files {
				kept = append(kept, f.Revision)
			}
			if !slices.Equal(kept, c.want) {
				t.Errorf("%s: it keeps %v, want %v", c.why, kept, c.want)
			}
		})
	}
}

func TestNewestCopyUsesTheReserve(t *testing.T) {
	store, as := startHost(t)
	store.mu.Lock()
	store.disk = newCrowdedDisk(store.disk.dir, 1<<30)
	store.mu.Unlock()
	l := newLab(t)
	l.Places = func() ([]Place, error) { return []Place{{"h2", as["h1"]}}, nil }
	l.Keep = 10

	for _, want := range [][]int64{{1}, {1, 2}, {2, 3}, {3, 4}} {
		facts, err := l.Now(t.Context())
		files, listErr := store.List()
		must(t, errors.Join(err, listErr))

		var kept []int64
		for _, f := range files {
			kept = append(kept, f.Revision)
		}
		if facts.Failed != "" || !slices.Equal(kept, want) {
			t.Fatalf("h2 has %v, want %v: %+v", kept, want, facts)
		}
	}
}
