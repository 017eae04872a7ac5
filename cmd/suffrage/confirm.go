package main

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/config"
)

// confirm asks the person at the terminal. --yes is for scripts, which have no terminal.
// Without either, nothing is done.
func confirm(c *cobra.Command, question string) error {
	if yes, _ := c.Flags().GetBool("yes"); yes {
		return nil
	}
	if !atTerminal(c) {
		return config.Invalid(fmt.Errorf("nothing was changed: %s needs a confirmation, and there is no terminal: add --yes", c.CommandPath()))
	}
	return confirmed(c, question)
}

func confirmed(c *cobra.Command, question string) error {
	fmt.Fprintf(c.ErrOrStderr(), "%s\nType yes to go on: ", question)
	if line(c) != "yes" {
		return fmt.Errorf("not confirmed; nothing was changed")
	}
	return nil
}

// confirmText wants one text exactly, which no habit of saying yes gives: from
// --confirm, or typed.
func confirmText(c *cobra.Command, want string) error {
	got, _ := c.Flags().GetString("confirm")
	switch {
	case got == "" && !atTerminal(c):
		return config.Invalid(fmt.Errorf("nothing was changed: %s needs a confirmation, and there is no terminal: add --confirm \"%s\" if that is true", c.CommandPath(), want))
	case got == "":
		return typed(c, want)
	}
	return sameText(want, got)
}

func typed(c *cobra.Command, want string) error {
	fmt.Fprintf(c.ErrOrStderr(), "Type exactly this to go on: %s\n> ", want)
	return sameText(want, line(c))
}

func sameText(want, got string) error {
	if got != want {
		return fmt.Errorf("not confirmed: the text is exactly %q, not %q; nothing was changed", want, got)
	}
	return nil
}

func atTerminal(c *cobra.Command) bool {
	f, ok := c.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// line is what the person types. It is empty after Ctrl-C.
func line(c *cobra.Command) string {
	return typing(c, func() string {
		s := bufio.NewScanner(io.LimitReader(c.InOrStdin(), 1<<10))
		s.Scan()
		return s.Text()
	})
}

// typing reads what the person types, until Ctrl-C.
func typing(c *cobra.Command, read func() string) string {
	ended, text := c.Context().Done(), make(chan string, 1)
	go func() { text <- read() }()
	select {
	case s := <-text:
		return s
	case <-ended:
		return ""
	}
}

func confirmFlag(c *cobra.Command) {
	c.Flags().String("confirm", "", "confirm with the exact text that the command shows, for scripts")
}
