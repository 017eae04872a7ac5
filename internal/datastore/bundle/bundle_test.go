package bundle

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"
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

func TestEachRecipientAndNobodyElseReads(t *testing.T) {
	a, b := newKey(t), newKey(t)
	file := written(t, append(a.Recipients(), b.Recipients()...), "the data")
	if !bytes.HasPrefix(file, []byte("age-encryption.org/")) || bytes.Contains(file, []byte("secret")) {
		t.Fatalf("that is not encrypted: %q", file)
	}
	for _, key := range []Key{a, b} {
		var snapshot strings.Builder
		c, err := Read(bytes.NewReader(file), key, &snapshot)
		if err != nil || snapshot.String() != "the data" || c.Host != "h1" || !cmp.Equal(c.Files, sample.Files) {
			t.Errorf("read %+v and %q: %v", c, &snapshot, err)
		}
	}
	if _, err := Read(bytes.NewReader(file), newKey(t), io.Discard); !errors.Is(err, ErrWrongKey) {
		t.Errorf("another key: %v", err)
	}
}

func TestDamageIsFoundAnywhere(t *testing.T) {
	key := newKey(t)
	file := written(t, key.Recipients(), strings.Repeat("x", 128<<10-3072)) // age's last chunk has only tar's padding
	for at := len(file) - 1; at >= 0; at -= 1 + min(at, len(file)-at)/8 {
		flipped := bytes.Clone(file)
		flipped[at] ^= 1
		for what, file := range map[string][]byte{"cut": file[:at], "flipped": flipped} {
			if _, err := Read(bytes.NewReader(file), key, io.Discard); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrWrongKey) {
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
	if _, err := Read(r, key, heap); err != nil || heap.written != size || heap.most > size/8 {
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
	seed, _ := io.ReadAll(plain)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := unpack(bytes.NewReader(data), io.Discard); err == nil && (c.Format != format || len(c.Files) > maxFiles) {
			t.Errorf("it accepted %+v", c)
		}
	})
}
