// Package loopback tests the built program with the demo's fleet, whose hosts are processes on this machine. It needs no root.
// make fleet runs most of the tests.
//
// The tests of cmd/suffrage start programs with the exported functions too.
package loopback

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// InFull skips a test that takes minutes and has real probes, unless make fleet runs it.
func InFull(t *testing.T) {
	t.Helper()
	if os.Getenv("SUFFRAGE_FLEET") == "" {
		t.Skip("takes minutes; make fleet runs it")
	}
}

// RanBeside runs a test of a fleet beside others, in a process of its own. It returns false in that process,
// where all hosts report that they are fit.
func RanBeside(t *testing.T) bool {
	t.Helper()
	return apart.RanScripted(t, scripted.Script{})
}

// Program builds the program without the race detector: a demo is ten of
// its processes. A test that runs beside others gets the lab program.
func Program(t *testing.T) string {
	t.Helper()
	if apart.Inside() {
		return os.Getenv("SUFFRAGE_BIN")
	}
	path := filepath.Join(t.TempDir(), "suffrage")
	build := exec.Command("go", "build", "-o", path, "suffrage/cmd/suffrage")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make build has it, or Go compiles everything again
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return path
}

// Ahead starts a process of a test fleet with a higher priority, where that is
// allowed: a late sample weighs nothing. A priority is a thread's, and inherited.
func Ahead(start func() error) error {
	if apart.Inside() { // scripted samples are never late, and the owner's commands need their share
		return start()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	was, err := unix.Getpriority(unix.PRIO_PROCESS, unix.Gettid())
	if err == nil && unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -10) == nil {
		defer func() { _ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), 20-was) }() // it tells 20 less nice
	}
	return start()
}

// LeftNothing is for after a demo that ended by itself: nothing may be left at
// that moment.
func LeftNothing(t *testing.T, dir string) {
	t.Helper()
	for _, p := range Processes(t, dir) {
		t.Errorf("a process is left: %s", p)
	}
}

// Processes have the demo's directory in their command line, the demo among
// them. A zombie has no command line.
func Processes(t *testing.T, dir string) []string {
	t.Helper()
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, l := range lines {
		if b, err := os.ReadFile(l); err == nil && bytes.Contains(b, []byte(dir)) {
			out = append(out, string(bytes.ReplaceAll(b, []byte{0}, []byte(" "))))
		}
	}
	return out
}
