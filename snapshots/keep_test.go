package snapshots

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/rules/retention"
)

var noon = time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)

// saveFake writes a file with the size of a snapshot and its record, as a save does.
func saveFake(t *testing.T, dir string, at time.Time, revision int64, r saveRecord) string {
	t.Helper()
	name := Name{at, "h1", revision}.String()
	if err := r.write(filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
	return write(t, dir, name, make([]byte, minSize))
}

func wantRevisions(t *testing.T, why, dir string, want ...int64) {
	t.Helper()
	files, err := List(dir)
	var got []int64
	for _, f := range files {
		got = append(got, f.Revision)
	}
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: it has the revisions %v, want %v: %v", why, got, want, err)
	}
}

func nothingHeld(context.Context) ([]string, error) { return nil, nil }

func TestPruneGoesByTheOrderOfSaving(t *testing.T) {
	a := Archive{Dir: t.TempDir(), Keep: 2}
	// The clock jumps in both directions, and a restore takes the revision back.
	for i, days := range []int{0, 4000, 1, -4000, 2} {
		saveFake(t, a.Dir, noon.AddDate(0, 0, days), int64(9-i), saveRecord{Kind: retention.Scheduled})
		if err := a.prune(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	wantRevisions(t, "the last two stay", a.Dir, 5, 6)
	if left := ls(t, a.Dir); len(left) != 6 {
		t.Errorf("want two snapshots with their records and markers: %v", left)
	}
}

func TestFilesOfAnEarlierRelease(t *testing.T) {
	a := Archive{Dir: t.TempDir(), Keep: 2, Held: nothingHeld}
	for revision := range int64(7) {
		name := Name{noon, "h1", revision + 1}.String()
		write(t, a.Dir, name, make([]byte, minSize))
		if revision < 4 {
			write(t, a.Dir, name+recordSuffix, nil)
		} else {
			write(t, a.Dir, name+saveSuffix, []byte(`{"kind":"scheduled"}`))
		}
	}
	saveFake(t, a.Dir, noon, 8, saveRecord{Kind: retention.Scheduled})
	if err := a.prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRevisions(t, "those of operations and those with a record count, without a marker", a.Dir, 2, 3, 4, 7, 8)
}

func TestWhatTheOwnerBringsStays(t *testing.T) {
	a, elsewhere := Archive{Dir: t.TempDir(), Keep: 1}, t.TempDir()
	bring := func(paths ...string) {
		for _, path := range paths {
			if err := os.Rename(path, filepath.Join(a.Dir, filepath.Base(path))); err != nil {
				t.Fatal(err)
			}
		}
	}
	schedule := func(revisions ...int64) {
		for _, revision := range revisions {
			saveFake(t, a.Dir, noon, revision, saveRecord{Kind: retention.Scheduled})
			if err := a.prune(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	scheduled := saveRecord{Kind: retention.Scheduled}

	bring(saveFake(t, elsewhere, noon, 1, scheduled))
	schedule(2, 3)
	withRecord := saveFake(t, elsewhere, noon, 4, scheduled)
	suspect := saveFake(t, elsewhere, noon, 5, saveRecord{Kind: retention.Scheduled, Doubt: DataDiffer})
	pruned := saveFake(t, elsewhere, noon, 2, scheduled) // the owner had a copy of it
	bring(withRecord, withRecord+saveSuffix, suspect, suspect+saveSuffix, pruned, pruned+saveSuffix)
	schedule(6, 7)
	wantRevisions(t, "after the schedule", a.Dir, 1, 2, 4, 5, 7)

	lack := retention.Shortage{For: retention.Backup{Kind: retention.Scheduled}, Wanted: 1 << 30}
	if deleted, err := a.MakeRoom(t.Context(), lack, "", func(context.Context, string) error { return nil }); err != nil || len(deleted) > 0 {
		t.Errorf("on a full disk it deletes %v: %v", deleted, err)
	}
	if doubt := DoubtOf(filepath.Join(a.Dir, filepath.Base(suspect))); doubt != DataDiffer {
		t.Errorf("the suspect one has the doubt %q", doubt)
	}
	if Tidy(elsewhere); len(ls(t, elsewhere)) > 0 {
		t.Errorf("%v stay behind", ls(t, elsewhere))
	}
}

func TestUnknownRecordKeepsItsSnapshot(t *testing.T) {
	a := Archive{Dir: t.TempDir(), Keep: 1}
	for i, content := range []string{"", "{", "{}", `{"kind":"of-a-later-version"}`, `{"kind":"scheduled","later":1}`} {
		path := write(t, a.Dir, Name{noon, "h1", int64(i + 1)}.String(), make([]byte, minSize))
		write(t, a.Dir, filepath.Base(path)+saveSuffix, []byte(content))
		if unreadable := i < 2; (DoubtOf(path) != "") != unreadable {
			t.Errorf("with the record %q the doubt is %q", content, DoubtOf(path))
		}
	}
	saveFake(t, a.Dir, noon, 6, saveRecord{Kind: retention.Scheduled})
	if err := a.prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRevisions(t, "only a known kind is deleted", a.Dir, 1, 2, 3, 4, 6)
}

func TestRecordComesBeforeTheName(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	dir := t.TempDir()
	path := filepath.Join(dir, Name{noon, "h1", 1}.String())
	if err := (saveRecord{Kind: retention.Owner}).write(path); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path + saveSuffix); err != nil || info.Mode() != 0o644 {
		t.Errorf("another user cannot read the record: %v, %v", info, err)
	}
	unlock, err := lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if files, err := List(dir); err != nil || len(files) > 0 || len(ls(t, dir)) != 1 {
		t.Errorf("during the save it lists %+v of %v: %v", files, ls(t, dir), err)
	}
	unlock()
	write(t, dir, "theirs.db.json", nil)
	if Tidy(dir); !slices.Equal(ls(t, dir), []string{"theirs.db.json"}) {
		t.Errorf("after a crash %v stay", ls(t, dir))
	}
}

func TestSuspectSnapshotsAreNamed(t *testing.T) {
	dir := t.TempDir()
	good := saveFake(t, dir, noon, 1, saveRecord{Kind: retention.Scheduled})
	suspect := saveFake(t, dir, noon.Add(time.Hour), 2, saveRecord{Kind: retention.Scheduled, Doubt: DataDiffer})
	bundle := Parcel{Name: Name{noon, "h2", 3}.Bundle(), Doubt: NoToken}
	write(t, dir, bundle.Name, []byte(ageMagic))
	write(t, dir, bundle.NoteName(), []byte(bundle.NoteText()))

	files, err := List(dir)
	doubts := map[string]Doubt{}
	for _, f := range files {
		doubts[f.Path] = f.Doubt
	}
	want := map[string]Doubt{good: "", suspect: DataDiffer, filepath.Join(dir, bundle.Name): NoToken}
	if err != nil || !maps.Equal(doubts, want) || DoubtOf(good) != "" || DoubtOf(suspect) != DataDiffer {
		t.Errorf("listed %v, %v", doubts, err)
	}
	if f, err := Latest(dir); err == nil || !strings.Contains(err.Error(), "The newest good one is "+good) {
		t.Errorf("the latest is %+v, %v", f, err)
	}
}

func TestPruneAndList(t *testing.T) {
	dir := t.TempDir()
	whole := make([]byte, minSize)
	var names []string
	for h := range 8 {
		path := saveFake(t, dir, noon.Add(time.Duration(h)*time.Hour), int64(h+1), saveRecord{Kind: retention.Scheduled})
		names = append(names, filepath.Base(path))
	}
	write(t, dir, "by-hand.db", whole)
	write(t, dir, Name{noon.Add(99 * time.Hour), "h1", 99}.String(), whole[:100]) // newest, and cut off
	write(t, dir, "20260806T110000Z_h1_.partial", nil)
	write(t, dir, "notes.txt", nil)
	write(t, dir, "somebody.partial", nil)
	if err := os.Mkdir(filepath.Join(dir, "sub.db"), 0o700); err != nil {
		t.Fatal(err)
	}
	held := func(context.Context) ([]string, error) { return []string{filepath.Join(dir, names[0])}, nil }
	if err := (Archive{Dir: dir, Keep: 5, Held: held}).prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRevisions(t, "the two oldest go that are not held", dir, 0, 1, 4, 5, 6, 7, 8, 99)
	files, err := List(dir)
	if err != nil {
		t.Fatal(err)
	}
	states := map[string]int{}
	for i, f := range files {
		states[f.State]++
		if i > 0 && f.Time.After(files[i-1].Time) {
			t.Errorf("%s is newer than the one before it", f.Name())
		}
	}
	if states[StateSaved] != 6 || states[StateForeign] != 1 || states[StateBad] != 1 || !strings.Contains(files[0].Problem+files[1].Problem, "100 bytes") {
		t.Errorf("listed %v: %+v", states, files)
	}
	if left := strings.Join(ls(t, dir), " "); strings.Contains(left, "_.partial") || !strings.Contains(left, "somebody.partial") || !strings.Contains(left, "notes.txt") {
		t.Errorf("left: %s; only our own partial files may go", left)
	}
	if files, err := List(filepath.Join(dir, "none")); err != nil || files != nil {
		t.Errorf("no directory: %v %v", files, err)
	}
}

// Only what an interrupted save left may go, and nothing else is in its way.
func TestRemovePartial(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "20260806T110000Z_h1_.partial", nil)
	theirs := []string{"20260806T110000Z_h1_5.partial", "20260806T110000Z_h2_.partial", "db_.partial", "db_backup.partial"}
	for i, n := range theirs {
		if i != 1 {
			write(t, dir, n, nil)
			continue
		}
		if err := os.MkdirAll(filepath.Join(dir, n, "within"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := removeLeftovers(dir); err != nil {
		t.Error(err)
	}
	if left := ls(t, dir); !slices.Equal(left, theirs) {
		t.Errorf("left %v, want %v", left, theirs)
	}
}

// A name that a clock which was ahead gave does not make old data the newest.
func TestLatest(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	name := func(after time.Duration, revision int64) string {
		return Name{now.Add(after), "h1", revision}.String()
	}
	whole := make([]byte, minSize)
	write(t, dir, name(-2*time.Hour, 1), whole)
	write(t, dir, name(-time.Hour, 2), whole)
	write(t, dir, name(2*time.Hour, 9), whole[:100]) // bad: it says nothing
	if f, err := Latest(dir); err != nil || f.Revision != 2 {
		t.Errorf("got %+v, %v", f, err)
	}
	ahead := name(time.Hour, 1)
	write(t, dir, ahead, whole)
	if f, err := Latest(dir); err == nil || !strings.Contains(err.Error(), ahead+" is dated after now") {
		t.Errorf("with one dated after now: %+v, %v", f, err)
	}
}
