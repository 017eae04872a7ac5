package main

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

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
)

// The shortest and the longest time between two looks of top.
const (
	minEvery = time.Second
	maxEvery = time.Minute
)

func newTopCmd() *cobra.Command {
	var every time.Duration
	c := &cobra.Command{
		Use:   "top",
		Short: "Watch the fleet live in this terminal",
		Long: `Shows what status, explain, plan and operations show, and updates it every few
seconds. It changes nothing, and works even when the controller is down.

! marks a measurement that makes its host unfit. ? marks one that needs more
samples. If the terminal is too narrow for all columns, it names those that are
missing.

Keys:
  up, down or k, j   choose a host or an operation, or scroll
  enter              open it
  d, o               show the decision, the operations
  f or escape        go back to the fleet
  r                  update now
  ?                  show the keys
  q                  quit

Set NO_COLOR to turn colours off.

Exit codes: 0 ended by q or Ctrl-C; 1 the terminal was lost; 2 no terminal, or
wrong arguments or settings.`,
		Example: "  suffrage top\n  suffrage top --every 10s",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if every < minEvery || every > maxEvery {
				return config.Invalid(fmt.Errorf("--every %v: allowed are %v to %v", every, minEvery, maxEvery))
			}
			if wantsJSON(c) {
				return config.Invalid(errors.New("top has no JSON; use suffrage status -o json"))
			}
			if !term.IsTerminal(int(os.Stdin.Fd())) || !term.IsTerminal(int(os.Stdout.Fd())) {
				return config.Invalid(errors.New("top needs a terminal; without one, use suffrage status"))
			}
			f, err := fleet.Open(configPath(c), progressOf(c))
			if err != nil {
				return err
			}
			defer f.Close()
			return runTop(c.Context(), f, os.Stdin, os.Stdout, every)
		},
	}
	c.Flags().DurationVar(&every, "every", 2*time.Second, fmt.Sprintf("time between two updates, %v to %v", minEvery, maxEvery))
	return c
}

// What a terminal is told: another screen and no cursor, and both back.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l"
	leaveScreen = "\x1b[?25h\x1b[?1049l"
)

// seen is one look, or why there is none.
type seen struct {
	look fleet.State
	at   time.Time
	err  error
}

// runTop draws until it is ended. The terminal is given back however it ends, but
// for a kill.
func runTop(ctx context.Context, f *fleet.Client, in, out *os.File, every time.Duration) error {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("top: terminal: %w", err)
	}
	defer func() { _ = term.Restore(int(in.Fd()), before) }()
	fmt.Fprint(out, enterScreen)
	defer fmt.Fprint(out, leaveScreen)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	looks, again, keys := make(chan seen), make(chan struct{}, 1), make(chan key)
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

	s := &screen{from: f, colours: os.Getenv("NO_COLOR") == ""}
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
			s.take(l)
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

// watchState looks again and again. What the agents told before is kept, so that each
// look pulls only what is new.
func watchState(ctx context.Context, f *fleet.Client, every time.Duration, again <-chan struct{}, looks chan<- seen) {
	g := f.NewGatherer(nil)
	for {
		l, err := f.StateFrom(ctx, g)
		select {
		case looks <- seen{l, time.Now(), err}:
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
