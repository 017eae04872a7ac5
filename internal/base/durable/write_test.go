package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestFailedWriteKeepsTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := errors.Join(WriteFile(path, []byte("first"), 0o600), WriteFile(path, []byte("second"), 0o666)); err != nil {
		t.Fatal(err)
	}
	for want, w := range map[error]Writer{
		fs.ErrExist:      {Exclusive: true},
		fs.ErrPermission: {Prepare: func(*os.File) error { return fs.ErrPermission }},
	} {
		err := w.WriteFile(path, []byte("third"), 0o600)
		data, _ := os.ReadFile(path)
		files, _ := os.ReadDir(filepath.Dir(path))
		if !errors.Is(err, want) || string(data) != "second" || len(files) != 1 {
			t.Errorf("error %v, content %q, files %v; want %v and no change", err, data, files, want)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o666 {
		t.Errorf("got %v, %v; want mode 0666", info, err)
	}
}

func TestWriteRemovesStaleFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, age := range map[string]time.Duration{".suffrage-new-1": time.Hour, ".suffrage-new-2": 0, "other": time.Hour} {
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chtimes(name, time.Time{}, time.Now().Add(-age)), WriteFile("file", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(name); (err != nil) != (name == ".suffrage-new-1") {
			t.Errorf("%s, %s old: %v", name, age, err)
		}
	}
}

func TestErrorsNameTheTarget(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]error{filepath.Join(dir, "missing", "a"): syscall.ENOENT, dir: syscall.EEXIST} {
		if err := (Writer{Exclusive: true}).WriteFile(path, nil, 0o600); !errors.Is(err, want) || err.Error() != "write "+path+": "+want.Error() {
			t.Errorf("%s: %v", path, err)
		}
	}
}
