package incidentlog

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/rules/cause"
)

var night = time.Date(2026, 3, 1, 3, 12, 0, 0, time.UTC)

func recordWith(summary string) Record {
	return Record{List: []Incident{{From: night, To: night, Cause: cause.DiskFull, Summary: summary}}}
}

func mustSave(t *testing.T, f *file, r Record) {
	t.Helper()
	if err := f.save(r, night); err != nil {
		t.Fatal(err)
	}
}

func mustLoad(t *testing.T, path string) (*file, Record) {
	t.Helper()
	f := &file{path: path}
	r, err := f.load()
	if err != nil {
		t.Fatal(err)
	}
	return f, r
}

func mustRead(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func mustWrite(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestPowerCutLeavesTheOldOrTheNewRecord(t *testing.T) {
	f := &file{path: filepath.Join(t.TempDir(), "incidents.json")}
	mustSave(t, f, recordWith("the oldest and longest"))
	mustSave(t, f, recordWith("old"))
	before := mustRead(t, f.path)
	mustSave(t, f, recordWith("new"))
	after := mustRead(t, f.path)

	for written := slotSize; written < slotSize+250; written += 10 {
		mustWrite(t, f.path, slices.Concat(after[:written], before[written:]))
		_, r := mustLoad(t, f.path)

		want := "old"
		if bytes.Equal(before[written:], after[written:]) {
			want = "new"
		}
		if r.List[0].Summary != want {
			t.Errorf("after %d bytes: got %q, want %q", written-slotSize, r.List[0].Summary, want)
		}
	}
}

func TestSaveNeedsNoFreeSpace(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"); err != nil {
		t.Skipf("cannot mount a small filesystem (%v): the full disk is NOT tested here, run as root", err)
	}
	defer unix.Unmount(dir, 0) //nolint:errcheck // the removal of the folder would fail

	f := &file{path: filepath.Join(dir, "incidents.json")}
	mustSave(t, f, Record{})
	if os.WriteFile(filepath.Join(dir, "images"), make([]byte, 1<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}

	mustSave(t, f, fullRecord("x"))
	if _, r := mustLoad(t, f.path); len(r.List) < 50 {
		t.Errorf("got %d incidents", len(r.List))
	}
}

// fullRecord has one crash, and then a link that flaps all day. All texts repeat one letter.
func fullRecord(letter string) Record {
	long := strings.Repeat(letter, 1000)
	var h history
	h.add(Incident{From: night, To: night, Cause: cause.Restarts})
	for n := range 130 {
		at := night.Add(time.Duration(n) * 11 * time.Minute)
		h.add(Incident{From: at, To: at, Cause: cause.LossyLink, Summary: long, Evidence: long, Exits: &Exits{Error: long}})
	}
	return h.record(night.Add(24 * time.Hour))
}

func TestRecordIsBounded(t *testing.T) {
	for _, letter := range []string{"x", "<", "\x1b", "語"} {
		full := fullRecord(letter)
		f := &file{path: filepath.Join(t.TempDir(), "incidents.json")}
		mustSave(t, f, full)
		_, stored := mustLoad(t, f.path)

		for _, r := range []Record{full, stored} {
			oldest := r.List[len(r.List)-1]
			keepsNewest := r.List[0].From.Equal(night.Add(129 * 11 * time.Minute))
			if len(r.List) > maxIncidents || oldest.Cause != cause.Restarts || !keepsNewest {
				t.Errorf("%q: got %d incidents from %+v to %v", letter, len(r.List), oldest, r.List[0].From)
			}
			if notes := r.Notes(); len(notes) != 1 || !strings.Contains(notes[0], "are missing") {
				t.Errorf("%q: got %q", letter, notes)
			}
		}
	}
}

func writeSlot(t *testing.T, record []byte) (path string) {
	data, err := json.Marshal(newSlot(1, record))
	if err != nil {
		t.Fatal(err)
	}

	path = filepath.Join(t.TempDir(), "incidents.json")
	content := bytes.Repeat([]byte{' '}, fileSize)
	copy(content, data)
	mustWrite(t, path, content)
	return path
}

const laterRecord = `{"mood":"calm","list":[{"from":"2026-03-01T03:12:00Z","cause":"flood","depth":3,"exits":{"count":1,"signal":9}}]}`

func TestFieldsOfLaterVersionsStay(t *testing.T) {
	f, r := mustLoad(t, writeSlot(t, []byte(laterRecord)))
	r.List[0].absorb(Incident{From: night, Exits: &Exits{Count: 1}})
	mustSave(t, f, r)

	saved := string(mustRead(t, f.path)[slotSize:])
	for _, want := range []string{`"mood":"calm"`, `"cause":"flood"`, `"depth":3`, `"signal":9`, `"count":2`} {
		if !strings.Contains(saved, want) {
			t.Errorf("%s is missing in %s", want, strings.TrimSpace(saved))
		}
	}
}

func TestDamagedFileIsReplaced(t *testing.T) {
	for _, content := range [][]byte{nil, []byte("{}"), make([]byte, fileSize), make([]byte, 2*fileSize)} {
		f := &file{path: filepath.Join(t.TempDir(), "incidents.json")}
		mustWrite(t, f.path, content)
		if _, err := f.load(); err == nil {
			t.Errorf("%d bytes were taken for a record", len(content))
		}

		mustSave(t, f, recordWith("new"))
		if _, r := mustLoad(t, f.path); len(r.List) != 1 {
			t.Errorf("after %d bytes: got %+v", len(content), r)
		}
	}
}

func FuzzStoredRecord(f *testing.F) {
	f.Add([]byte(laterRecord))
	f.Add([]byte(`{"list":[null,{"summary":"\u001b[2J\nall is well"}],"LIST":[{},{},{}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := new(file).decode(data)
		if err != nil {
			return
		}
		for _, i := range r.List {
			if strings.ContainsAny(i.Describe(), "\n\x1b") {
				t.Errorf("got %q", i.Describe())
			}
		}
	})
}
