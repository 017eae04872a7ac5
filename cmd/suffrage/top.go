package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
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
			return view.Top(c.Context(), f, os.Stdin, os.Stdout, every, c.Long)
		},
	}
	c.Flags().DurationVar(&every, "every", 2*time.Second, fmt.Sprintf("time between two updates, %v to %v", minEvery, maxEvery))
	return c
}
