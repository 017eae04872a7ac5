package snapshots

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestListKnowsFilesByContent(t *testing.T) {
	plain, dir, temp := oldSnapshot(t), t.TempDir(), filepath.Join(t.TempDir(), "new")
	t.Setenv("TMPDIR", temp)
	archive := zipped(t, files{"../etcd-snapshot-h1-1766577600": plain})
	for name, data := range (files{
		"etcd-snapshot-h1-1766577600": plain, "no-suffix": archive, "cut.zip": archive[:100], "nightly": gzipped(t, plain),
		"photos.zip": zipped(t, files{"a": []byte("no database, and long enough")}), "notes.txt": []byte("text"),
		"manifests.tar.gz": gzipped(t, tarred(t, files{"etcd.yaml": nil})), "empty.db.gz": gzipped(t, nil),
		"empty.gz": nil, "monday": nil, "nothing.gz": gzipped(t, nil), "nothing.tar": tarred(t, files{"etcd.db": nil}), "error.xz": []byte("Error: timeout"),
		"etcd-snapshot-zeros": make([]byte, len(plain)), "etcd.db.gpg": []byte("\x85\x02"), "etcd.db.sha256": []byte("0a"), ".keep": nil, "a.db" + recordSuffix: nil, "snapshot.log": nil,
		"bundle.db": []byte("age-encryption.org/v1\n"), "db": bare(plain), "20260806T120000Z_h3_63.db": bare(plain),
	}) {
		write(t, dir, name, data)
	}
	listed, err := List(dir)
	states := map[string]string{}
	for _, f := range listed {
		before := f.State
		f, _ = f.Check(t.Context())
		states[f.Name()] = strings.TrimSpace(before + " " + f.State + " " + f.NotChecked)
	}
	want := map[string]string{
		"etcd-snapshot-h1-1766577600": "foreign verified", "no-suffix": "foreign verified", "nightly": "foreign verified", "db": "foreign verified",
		"empty.gz": "bad bad", "monday": "bad bad", "nothing.gz": "foreign bad", "nothing.tar": "foreign bad", "error.xz": "foreign bad",
		"etcd.db.gpg":         "foreign foreign Suffrage cannot open this kind of file: decrypt or unpack it first",
		"etcd-snapshot-zeros": "foreign bad", "cut.zip": "foreign bad", "empty.db.gz": "foreign bad",
		"20260806T120000Z_h3_63.db": "bad bad", // it had a checksum when it got this name
		"bundle.db":                 "foreign foreign it is encrypted",
		"manifests.tar.gz":          "foreign foreign it contains no snapshot and no datastore of etcd",
	}
	if err != nil || !maps.Equal(states, want) {
		t.Errorf("listed %q, %v", states, err)
	}
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Errorf("TMPDIR still has %v", left)
	}
}

func TestListHasUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "nightly", gzipped(t, oldSnapshot(t)))
	if err := os.Chmod(filepath.Join(dir, "nightly"), 0); err != nil {
		t.Fatal(err)
	}
	// Root reads any file, so this thread drops its capabilities. It stays locked, and ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
	listed, err := List(dir)
	if err != nil || len(listed) != 1 {
		t.Fatalf("listed %v, %v", listed, err)
	}
	facts, err := Verify(t.Context(), listed[0].Path)
	if f := listed[0].Checked(facts, err); f.IsUnrelated(err) || !strings.Contains(f.NotChecked, "permission denied") {
		t.Errorf("%+v, %v", f, err)
	}
}

func FuzzParseBucket(f *testing.F) {
	for _, s := range []string{"https://s3.example.org/b", "http://127.0.0.1:9000/b/x/y/", "https://a:b@s3.example.org/b", "https://s3.example.org/", "https://s3.example.org/b?k=v", "s3://b/x", "https://[::1]/b/../.."} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		b, err := ParseBucket(raw)
		if err != nil {
			return
		}
		if again, err := ParseBucket(b.String()); err != nil || again != b || b.Name == "" || strings.Contains(b.Server, "@") {
			t.Errorf("%q is %+v, and then %+v, %v", raw, b, again, err)
		}
	})
}
