package bundle

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"
)

func newKey(t testing.TB) Key {
	t.Helper()
	private, public, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	key, err := ReadKey(strings.NewReader("# public key: " + public + "\r\n" + private + "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

var sample = Content{Manifest: Manifest{Host: "h1"}, Files: map[string][]byte{CAKey: []byte("a secret"), "of-a-later-version": {1}}}

func written(t testing.TB, to Recipients, snapshot string) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := Write(&file, to, sample, strings.NewReader(snapshot), int64(len(snapshot))); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func anySize(int64) error { return nil }

// randomText cannot be compressed.
func randomText(size int) string {
	text := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(text) // it never fails
	return string(text)
}

func encrypted(t *testing.T, key Key, plain []byte) io.Reader {
	t.Helper()
	var file bytes.Buffer
	recipients, err1 := key.Recipients().parse()
	w, err2 := age.Encrypt(&file, recipients...)
	_, err3 := w.Write(plain)
	if err := errors.Join(err1, err2, err3, w.Close()); err != nil {
		t.Fatal(err)
	}
	return &file
}

func compressed(t *testing.T, plain []byte) []byte {
	t.Helper()
	w, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	return w.EncodeAll(plain, nil)
}

// The manual opens a bundle with age, zstd and tar.
func TestBundleIsCompressedTar(t *testing.T) {
	key, snapshot := newKey(t), strings.Repeat("a Lease of Kubernetes ", 50_000)
	file := written(t, key.Recipients(), snapshot)
	if len(file) > len(snapshot)/100 {
		t.Errorf("%d bytes became %d", len(snapshot), len(file))
	}
	plain, err1 := age.Decrypt(bytes.NewReader(file), key.identities...)
	unpacked, err2 := zstd.NewReader(plain)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	defer unpacked.Close()
	var names []string
	archive := tar.NewReader(unpacked)
	for h, err := archive.Next(); err == nil; h, err = archive.Next() {
		names = append(names, h.Name)
	}
	if want := []string{"manifest.json", "ca.key", "of-a-later-version", "snapshot.db"}; !cmp.Equal(names, want) {
		t.Errorf("it has %v", names)
	}
}

// Package snapshots unpacks those within its own limits.
func TestCompressedFileOfAnotherProgramStaysPacked(t *testing.T) {
	key, foreign := newKey(t), compressed(t, []byte(randomText(300<<10)))
	var got bytes.Buffer
	c, err := Read(encrypted(t, key, foreign), key, &got, anySize)
	if err != nil || c.IsBundle() || !bytes.Equal(got.Bytes(), foreign) {
		t.Errorf("it has read %d of %d bytes, and %+v: %v", got.Len(), len(foreign), c, err)
	}
}

func TestLimitsApplyToTheUnpackedSize(t *testing.T) {
	key, errFull := newKey(t), errors.New("the disk is full")
	var copied strings.Builder
	_, err := Read(bytes.NewReader(written(t, key.Recipients(), strings.Repeat("x", 8<<20))), key, &copied, func(size int64) error {
		if size != 8<<20 {
			t.Errorf("it asks for %d bytes", size)
		}
		return errFull
	})
	if !errors.Is(err, errFull) || copied.Len() > 0 {
		t.Errorf("it has written %d bytes: %v", copied.Len(), err)
	}

	var small, large bytes.Buffer
	archive := tar.NewWriter(&large)
	err = errors.Join(pack(&small, Content{Manifest: Manifest{Format: format}}, strings.NewReader(""), 0),
		archive.WriteHeader(&tar.Header{Name: manifestName, Size: maxContent + 1}))
	if err != nil {
		t.Fatal(err)
	}
	for want, plain := range map[string][]byte{
		"goes on after its snapshot": append(small.Bytes(), make([]byte, 2*maxTrailer)...),
		"is too large":               large.Bytes(),
	} {
		_, err := Read(encrypted(t, key, compressed(t, plain)), key, io.Discard, anySize)
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestUnsealTakesOnlyK3sFilesForItsKey(t *testing.T) {
	ours, theirs := newKey(t), newKey(t)
	seal := func(key Key, token string) []byte {
		files := map[string][]byte{K3sToken: []byte(token), K3sSetup: []byte("{}"), Settings: []byte("planted")}
		sealed, err := Seal(key.Recipients(), "h2", time.Time{}, files)
		if err != nil {
			t.Fatal(err)
		}
		return sealed
	}
	c := Content{Files: map[string][]byte{
		SealedPrefix + "1": []byte("damaged"), SealedPrefix + "2": seal(theirs, "theirs"),
		SealedPrefix + "3": seal(ours, "newer"), SealedPrefix + "4": seal(ours, "older"),
	}}
	c.Unseal(ours)
	if diff := cmp.Diff(map[string][]byte{K3sToken: []byte("newer"), K3sSetup: []byte("{}")}, c.Files); diff != "" {
		t.Error(diff)
	}
}

func TestEachRecipientAndNobodyElseReads(t *testing.T) {
	a, b := newKey(t), newKey(t)
	file := written(t, append(a.Recipients(), b.Recipients()...), "the data")
	if !bytes.HasPrefix(file, []byte("age-encryption.org/")) || bytes.Contains(file, []byte("secret")) {
		t.Fatalf("that is not encrypted: %q", file)
	}
	for _, key := range []Key{a, b} {
		var snapshot strings.Builder
		c, err := Read(bytes.NewReader(file), key, &snapshot, anySize)
		if err != nil || snapshot.String() != "the data" || c.Host != "h1" || !cmp.Equal(c.Files, sample.Files) {
			t.Errorf("read %+v and %q: %v", c, &snapshot, err)
		}
	}
	if _, err := Read(bytes.NewReader(file), newKey(t), io.Discard, anySize); !errors.Is(err, ErrWrongKey) {
		t.Errorf("another key: %v", err)
	}
}

func TestDamageIsFoundAnywhere(t *testing.T) {
	key := newKey(t)
	file := written(t, key.Recipients(), randomText(200<<10)) // several chunks of age, and blocks of zstd
	for at := len(file) - 1; at >= 0; at -= 1 + min(at, len(file)-at)/8 {
		flipped := bytes.Clone(file)
		flipped[at] ^= 1
		for what, file := range map[string][]byte{"cut": file[:at], "flipped": flipped} {
			if _, err := Read(bytes.NewReader(file), key, io.Discard, anySize); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrWrongKey) {
				t.Errorf("%s at byte %d: %v", what, at, err)
			}
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// heapWatcher records the most memory that was in use while it was written to.
type heapWatcher struct{ written, most uint64 }

func (w *heapWatcher) Write(p []byte) (int, error) {
	if w.written += uint64(len(p)); w.written%(8<<20) < uint64(len(p)) {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		w.most = max(w.most, m.HeapAlloc)
	}
	return len(p), nil
}

func TestMemoryDoesNotGrow(t *testing.T) {
	const size = 64 << 20
	key, heap := newKey(t), &heapWatcher{}
	r, w := io.Pipe()
	go func() { w.CloseWithError(Write(w, key.Recipients(), sample, zeros{}, size)) }()
	if _, err := Read(r, key, heap, anySize); err != nil || heap.written != size || heap.most > size/8 {
		t.Errorf("%d bytes took %d of memory: %v", heap.written, heap.most, err)
	}
}

func TestRecipientsFile(t *testing.T) {
	path, keys := filepath.Join(t.TempDir(), "keys"), newKey(t).Recipients()
	if err := keys.Save(path); err != nil {
		t.Fatal(err)
	}
	private, _, _ := NewKey()
	for _, bad := range []string{private, strings.ToLower(private), "age1", "", keys[0] + "\n" + keys[0]} {
		if err := (Recipients{bad}).Save(path); err == nil || strings.Contains(strings.ToUpper(err.Error()), private[:30]) {
			t.Errorf("%q as a public key: %v", bad, err)
		}
	}
	if got, err := LoadRecipients(path); err != nil || !cmp.Equal(got, keys) {
		t.Errorf("%v, %v", got, err)
	}
	if err := os.Chmod(path, 0o664); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadRecipients(path); err == nil {
		t.Error("it trusts a file that the group can write")
	}
}

// Anybody with the public key can encrypt, so the plain text is outside input.
func FuzzUnpack(f *testing.F) {
	key := newKey(f)
	plain, err := age.Decrypt(bytes.NewReader(written(f, key.Recipients(), "the data")), key.identities...)
	if err != nil {
		f.Fatal(err)
	}
	seed, _ := io.ReadAll(decompress(plain))
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := unpack(bytes.NewReader(data), io.Discard, anySize); err == nil && (c.Format != format || len(c.Files) > maxFiles) {
			t.Errorf("it accepted %+v", c)
		}
	})
}
