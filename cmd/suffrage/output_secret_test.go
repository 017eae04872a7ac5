package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/fleet/settings"
)

// watchedFile is a file that the shell has opened. chmod stands for its filesystem.
type watchedFile struct {
	file  *os.File
	chmod func(fs.FileMode) error
	// modeAtWrite is the mode that the file had at the first write.
	modeAtWrite fs.FileMode
}

func (f *watchedFile) Stat() (fs.FileInfo, error)   { return f.file.Stat() }
func (f *watchedFile) Fd() uintptr                  { return f.file.Fd() }
func (f *watchedFile) Chmod(mode fs.FileMode) error { return f.chmod(mode) }

func (f *watchedFile) Write(p []byte) (int, error) {
	if info, err := f.Stat(); err == nil && f.modeAtWrite == 0 {
		f.modeAtWrite = info.Mode()
	}
	return f.file.Write(p)
}

func TestNewKeyGoesOnlyToAPrivateFile(t *testing.T) {
	answers := func(err error) func(fs.FileMode) error { return func(fs.FileMode) error { return err } }
	for name, tt := range map[string]struct {
		output string
		before fs.FileMode
		chmod  func(fs.FileMode) error
		// want is 0 if no key may be written.
		want  fs.FileMode
		warns bool
	}{
		"text":                      {output: "text", before: 0o644, want: 0o600},
		"JSON":                      {output: "json", before: 0o666, want: 0o600},
		"no permission":             {output: "text", before: 0o640, chmod: answers(syscall.EPERM)},
		"no permission, private":    {output: "text", before: 0o600, chmod: answers(syscall.EPERM), want: 0o600},
		"modes are ignored":         {output: "text", before: 0o755, chmod: answers(nil), want: 0o755, warns: true},
		"modes are not implemented": {output: "json", before: 0o755, chmod: answers(syscall.ENOSYS), want: 0o755, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := settings.Default()
			s.Dir, s.Data = t.TempDir(), t.TempDir()
			file, err := os.Create(filepath.Join(t.TempDir(), "backup.key"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close() //nolint:errcheck // nothing reads it
			out := &watchedFile{file: file, chmod: tt.chmod}
			if tt.chmod == nil {
				out.chmod = file.Chmod
			}
			var errs strings.Builder
			root := newRoot()
			root.SetOut(&safeWriter{Writer: out})
			root.SetErr(&errs)
			if err := errors.Join(file.Chmod(tt.before), root.ParseFlags([]string{"-o", tt.output})); err != nil {
				t.Fatal(err)
			}

			err = addNewKey(root, s, nil, nil)
			isUsed := durable.Exists(filepath.Join(s.Dir, "backup-recipients"))
			if out.modeAtWrite != tt.want || isUsed != (tt.want != 0) || isUsed != (err == nil) {
				t.Errorf("written with mode %o, want %o; the key is used: %t; %v", out.modeAtWrite, tt.want, isUsed, err)
			}
			if strings.Contains(errs.String(), "no file modes") != tt.warns {
				t.Errorf("stderr has %q", &errs)
			}
		})
	}
}

func TestOnlyRegularFilesAreMadePrivate(t *testing.T) {
	null, nullErr := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	r, pipe, err := os.Pipe()
	if err := errors.Join(nullErr, err); err != nil {
		t.Fatal(err)
	}
	for _, file := range []*os.File{null, pipe} {
		root := newRoot()
		root.SetOut(&safeWriter{Writer: &watchedFile{file: file, chmod: func(fs.FileMode) error {
			t.Errorf("it changes %s", file.Name())
			return nil
		}}})
		if err := makeAnswerPrivate(root); err != nil {
			t.Error(err)
		}
	}
	if err := errors.Join(null.Close(), pipe.Close(), r.Close()); err != nil {
		t.Error(err)
	}
}
