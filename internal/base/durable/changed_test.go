package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// nextTick returns a time after all earlier changes of files, and before all later ones.
func nextTick(t *testing.T) time.Time {
	t.Helper()
	probe := filepath.Join(t.TempDir(), "probe")
	touch := func() time.Time {
		writeErr := os.WriteFile(probe, []byte("tick"), 0o600)
		info, err := os.Stat(probe)
		if err := errors.Join(writeErr, err); err != nil {
			t.Fatal(err)
		}
		return changeTime(info)
	}

	for first := touch(); ; time.Sleep(time.Millisecond) {
		if now := touch(); now.After(first) {
			return now
		}
	}
}

func TestOnlyOurChangesAreSynced(t *testing.T) {
	write := func(name string) error { return os.WriteFile(name, []byte("new"), 0o600) }
	for _, c := range []struct {
		name   string
		change func() error
		want   []string
	}{
		{"nothing", func() error { return nil }, nil},
		{"content", func() error { return write("etc/units/old") }, []string{"etc/units/old"}},
		{"a mode", func() error { return os.Chmod("etc/units/old", 0o400) }, []string{"etc/units/old"}},
		{"a new file", func() error { return write("etc/units/new") }, []string{"etc/units", "etc/units/new"}},
		{"a removal", func() error { return os.Remove("etc/units/old") }, []string{"etc/units"}},
		{"a link", func() error { return os.Symlink("../../pods", "etc/units/wants") }, []string{"etc/units"}},
		{"a pipe", func() error { return syscall.Mkfifo("etc/units/pipe", 0o600) }, []string{"etc/units"}},
		{"a removed path", func() error { return os.RemoveAll("var/ours") }, []string{"var"}},
		{"a new path", func() error { return os.MkdirAll("var/new/ours", 0o700) }, []string{"var", "var/new", "var/new/ours"}},
		{"behind a path that is a link", func() error { return write("disk/token") }, []string{"disk", "disk/token"}},
		{"a pod's volume", func() error { return write("pods/volume") }, nil},
		{"behind a link below a path", func() error { return write("etc/to-pods/volume") }, nil},
		{"beside a path", func() error { return write("var/theirs/log") }, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := resolve(t.TempDir())
			t.Chdir(root)
			err := errors.Join(os.MkdirAll("etc/units", 0o700), os.MkdirAll("var/ours", 0o700), os.Mkdir("var/theirs", 0o700),
				os.Mkdir("disk", 0o700), os.Mkdir("pods", 0o700), write("etc/units/old"),
				os.Symlink("../disk", "var/linked"), os.Symlink("../pods", "etc/to-pods"))
			since := nextTick(t)
			if err := errors.Join(err, c.change()); err != nil {
				t.Fatal(err)
			}
			paths := []string{"", root + "/etc", root + "/etc/units", root + "/var/ours", root + "/var/new/ours", root + "/var/linked"}

			var got []string
			for _, path := range listChanged(since, paths) {
				if name, isBelow := strings.CutPrefix(path, root+"/"); isBelow {
					got = append(got, name)
				}
			}

			if !slices.Equal(got, c.want) {
				t.Errorf("it syncs %q, want %q", got, c.want)
			}
			if err := SyncChanged(since, paths...); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestChangesAreFoundAfterAStepOfTheClock(t *testing.T) {
	const elapsed = time.Minute
	file := filepath.Join(resolve(t.TempDir()), "token")
	before := nextTick(t)
	if err := os.WriteFile(file, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, clock := range map[string]struct{ since, now time.Time }{
		"no step":                  {before, before.Add(elapsed)},
		"back before the change":   {before.Add(time.Hour), before.Add(elapsed)},
		"back after the change":    {before, before.Add(-time.Hour)},
		"forward after the change": {before, before.Add(time.Hour)},
	} {
		if got := listChanged(earliestChangeTime(clock.since, clock.now, elapsed), []string{file}); !slices.Contains(got, file) {
			t.Errorf("%s: it syncs only %q", name, got)
		}
	}
}
