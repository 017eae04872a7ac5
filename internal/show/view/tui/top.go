// Package tui is the terminal UI of `suffrage top`. It reads keys, and draws the texts of package view.
package tui

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"

	"suffrage/internal/fleet"
)

// Run draws until the user quits or the context ends. Then it restores the terminal.
func Run(ctx context.Context, f *fleet.Client, in, out *os.File, every time.Duration, help string) error {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("top: terminal: %w", err)
	}
	defer func() { _ = term.Restore(int(in.Fd()), before) }()
	fmt.Fprint(out, enterScreen)
	defer fmt.Fprint(out, leaveScreen)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	looks, again, keys := make(chan update), make(chan struct{}, 1), make(chan key)
	done := make(chan struct{})
	go func() {
		defer close(done)
		watchState(ctx, f, every, again, looks)
	}()
	defer func() { cancel(); <-done }()
	// A read of a terminal cannot be ended; the process is about to.
	go readKeys(ctx, in, keys)
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)

	s := &screen{settings: f.Settings, help: help, colours: os.Getenv("NO_COLOR") == ""}
	for {
		width, height, err := term.GetSize(int(out.Fd()))
		if err != nil {
			return fmt.Errorf("top: terminal: %w", err)
		}
		if err := s.draw(out, width, height, time.Now()); err != nil {
			return fmt.Errorf("top: terminal: %w", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-resized:
		case <-time.After(time.Second): // the ages grow
		case l := <-looks:
			s.applyUpdate(l)
		case k, open := <-keys:
			switch {
			case !open:
				return errors.New("top: the terminal is gone")
			case k == keyQuit:
				return nil
			case k == keyAgain:
				select {
				case again <- struct{}{}:
				default:
				}
			default:
				s.press(k)
			}
		}
	}
}

// What a terminal is told: another screen and no cursor, and both back.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l"
	leaveScreen = "\x1b[?25h\x1b[?1049l"
)

// update is one look, or why there is none.
type update struct {
	state fleet.State
	at    time.Time
	err   error
}

// watchState looks again and again. What the agents told before is kept, so that each
// look pulls only what is new.
func watchState(ctx context.Context, f *fleet.Client, every time.Duration, again <-chan struct{}, looks chan<- update) {
	g := f.NewGatherer(nil)
	for {
		l, err := f.StateFrom(ctx, g)
		select {
		case looks <- update{l, time.Now(), err}:
		case <-ctx.Done():
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-again:
		case <-time.After(every):
		}
	}
}

// draw writes one picture over the one before: nothing flickers.
func (s *screen) draw(w io.Writer, width, height int, now time.Time) error {
	var b bytes.Buffer
	b.WriteString("\x1b[H")
	for i, line := range s.lines(width, height, now) {
		if i > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString(line + "\x1b[K")
	}
	b.WriteString("\x1b[J")
	_, err := w.Write(b.Bytes())
	return err
}

// key is what somebody pressed, as far as top knows it.
type key int

const (
	keyNone key = iota
	keyQuit
	keyUp
	keyDown
	keyPageUp
	keyPageDown
	keyEnter
	keyFleet
	keyDecision
	keyOperations
	keyHelp
	keyAgain
)

// keyBindings are the bytes that a terminal in raw mode sends. Arrows come in two
// forms: ESC [ A, and ESC O A in application mode.
var keyBindings = map[string]key{
	"q": keyQuit, "Q": keyQuit, "\x03": keyQuit, "\x04": keyQuit,
	"k": keyUp, "\x1b[A": keyUp, "\x1bOA": keyUp,
	"j": keyDown, "\x1b[B": keyDown, "\x1bOB": keyDown,
	"\x1b[5~": keyPageUp, "b": keyPageUp, "\x1b[6~": keyPageDown, " ": keyPageDown,
	"\r": keyEnter, "\n": keyEnter, "\x1b[C": keyEnter, "\x1bOC": keyEnter,
	"f": keyFleet, "\x1b": keyFleet, "\x7f": keyFleet, "\x1b[D": keyFleet, "\x1bOD": keyFleet,
	"d": keyDecision, "p": keyDecision, "o": keyOperations,
	"?": keyHelp, "h": keyHelp, "r": keyAgain,
}

// parseKeys takes what one read brought apart. An escape by itself is the key; one
// with a tail is a key that the terminal spells out, known or not.
func parseKeys(b []byte) []key {
	var out []key
	for len(b) > 0 {
		n := 1
		if b[0] == 0x1b && len(b) > 2 && (b[1] == '[' || b[1] == 'O') {
			n = 3
			for n < len(b) && b[1] == '[' && !isFinalByte(b[n-1]) {
				n++
			}
		}
		if k := keyBindings[string(b[:n])]; k != keyNone {
			out = append(out, k)
		}
		b = b[n:]
	}
	return out
}

// readKeys sends keys until the input ends, then closes the channel.
func readKeys(ctx context.Context, r io.Reader, keys chan<- key) {
	defer close(keys)
	b := make([]byte, 64)
	for {
		n, err := r.Read(b)
		for _, k := range parseKeys(b[:n]) {
			select {
			case keys <- k:
			case <-ctx.Done():
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// isFinalByte reports whether a byte ends a control sequence (ECMA-48, 5.4).
func isFinalByte(c byte) bool { return c >= 0x40 && c <= 0x7e }
