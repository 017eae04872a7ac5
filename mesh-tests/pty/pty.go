// Package pty runs a test's program on a pseudo-terminal.
package pty

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// Terminal is a pseudo-terminal with a program on it.
type Terminal struct {
	// Done gets the program's result.
	Done chan error

	t           *testing.T
	ours, their *os.File
	before      *term.State

	mu  sync.Mutex
	out bytes.Buffer
}

// Start starts a program on a terminal of its own, which is its only one.
func Start(t *testing.T, cmd *exec.Cmd, width, height int) *Terminal {
	t.Helper()
	x := &Terminal{t: t, Done: make(chan error, 1)}
	x.ours, x.their = Open(t)
	x.Resize(width, height)
	x.before = x.mode()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = x.their, x.their, x.their
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		b := make([]byte, 4096)
		for {
			n, err := x.ours.Read(b)
			x.mu.Lock()
			x.out.Write(b[:n])
			x.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	go func() { x.Done <- cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = x.their.Close() // the last one: the read ends with EIO
		<-read
		_ = x.ours.Close()
	})
	return x
}

// Resize changes the terminal's size. The kernel tells the program.
func (x *Terminal) Resize(width, height int) {
	x.t.Helper()
	if err := unix.IoctlSetWinsize(int(x.ours.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(width), Row: uint16(height)}); err != nil {
		x.t.Fatal(err)
	}
}

// All returns what the program has written so far.
func (x *Terminal) All() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.out.String()
}

// Press types keys.
func (x *Terminal) Press(keys string) {
	x.t.Helper()
	if _, err := x.ours.WriteString(keys); err != nil {
		x.t.Fatal(err)
	}
}

// HasFirstMode reports whether the terminal has the mode from before the program's start.
func (x *Terminal) HasFirstMode() bool { return reflect.DeepEqual(x.mode(), x.before) }

func (x *Terminal) mode() *term.State {
	x.t.Helper()
	mode, err := term.GetState(int(x.their.Fd()))
	if err != nil {
		x.t.Fatal(err)
	}
	return mode
}

// Open returns both ends of a new pseudo-terminal.
func Open(t *testing.T) (ours, their *os.File) {
	t.Helper()
	ours, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals here: %v", err)
	}
	fd := int(ours.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	their, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return ours, their
}
