package snapshots

import (
	"archive/zip"
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/member/membertest"
)

func zipped(t *testing.T, files ...[]byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, data := range files {
		f, err := w.Create("../etcd-snapshot-h1-1766577600")
		if err == nil {
			_, err = f.Write(data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestKnownByContent(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	saved, err := Save(t.Context(), source(t, c, c.Members[0]), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := os.ReadFile(saved.Path)
	if err != nil {
		t.Fatal(err)
	}
	dir, temp, archive := t.TempDir(), filepath.Join(t.TempDir(), strings.Repeat("long", 30)), zipped(t, plain)
	t.Setenv("TMPDIR", temp)
	write(t, dir, "etcd-snapshot-h1-1766577600", plain)
	write(t, dir, "photos.zip", zipped(t, []byte("no database, and long enough")))
	path := write(t, dir, "no-suffix", archive)

	if d, err := Drill(t.Context(), path, scratchCommand(t)); err != nil || d.Snapshot != saved.Facts {
		t.Errorf("drill: %+v, %v", d, err)
	}
	if f, err := Verify(t.Context(), path); err != nil || f != saved.Facts {
		t.Errorf("verify: %+v, %v", f, err)
	}
	to := t.TempDir()
	r, err := Restore(t.Context(), path, RestoreOptions{Dir: to + "/etcd", Name: "h1", Cluster: map[string]string{"h1": "http://127.0.0.1:2380"}})
	if err != nil || r.From != saved.Facts || len(ls(t, to)) != 1 {
		t.Errorf("restore: %+v, %v, and it left %v", r, err, ls(t, to))
	}

	flipped := bytes.Clone(archive)
	flipped[len(flipped)/2] ^= 1
	for want, data := range map[string][]byte{
		"damaged or cut off (zip: not a valid": archive[:len(archive)-30],
		"zip archive that is damaged":          flipped,
		"zip archive with 2 files":             zipped(t, plain, plain),
		"x: unpacked, it has 20001 bytes":      zipped(t, plain[:20001]),
	} {
		if _, err := Verify(t.Context(), write(t, to, "x", data)); !errors.Is(err, ErrBad) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := Verify(t.Context(), write(t, dir, "bundle.db", []byte("age-encryption.org/v1\n"))); err == nil || !strings.Contains(err.Error(), "is an encrypted bundle") {
		t.Errorf("a bundle: %v", err)
	}

	write(t, dir, "cut.zip", archive[:100])
	files, err := List(dir)
	states := map[string]string{}
	for _, f := range files {
		f, _ = f.Check(t.Context())
		states[f.Name()] = f.State
	}
	want := map[string]string{"etcd-snapshot-h1-1766577600": StateVerified, "no-suffix": StateVerified, "cut.zip": StateBad, "bundle.db": StateForeign}
	if err != nil || !maps.Equal(states, want) {
		t.Errorf("listed %v, %v", states, err)
	}
	if left := ls(t, temp); len(left) > 0 {
		t.Errorf("TMPDIR still has %v", left)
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
