package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/hostconfig"
)

func changeSecrets(c *cobra.Command, change settings.Change, local bool) error {
	if err := hostconfig.CheckSecretChange(change, local); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(change.Set)) {
		if change.Set[key] == "-" {
			change.Set[key] = readSecret(c, "Paste the value of "+key+" (it is not shown): ")
		}
	}
	if err := c.Context().Err(); err != nil {
		return err
	}
	done, err := hostconfig.ChangeSecrets(configPath(c), change)
	if err != nil {
		return err
	}
	return printResult(c, done, func(w io.Writer) {
		done.PrintLocal(w)
		if change.Set[secret.KeyNotify] != "" {
			fmt.Fprintf(w, "Next: %s\n", advice.Sudo("suffrage notify test"))
		}
		if change.Set[secret.KeyHeartbeatURL] != "" {
			fmt.Fprintln(w, "Set it on each voter. Your monitor should show a call within two minutes.")
		}
	})
}

// readSecret reads all of stdin, or one line from the terminal without showing it. It is empty after an error.
func readSecret(c *cobra.Command, prompt string) string {
	read := func() ([]byte, error) { return io.ReadAll(io.LimitReader(c.InOrStdin(), secret.MaxSize+1)) }
	if atTerminal(c) {
		fd := int(c.InOrStdin().(*os.File).Fd())
		if state, err := term.GetState(fd); err == nil {
			defer term.Restore(fd, state) // also after Ctrl-C
		}
		fmt.Fprint(c.ErrOrStderr(), prompt)
		defer fmt.Fprintln(c.ErrOrStderr())
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	return readUntilCancelled(c, func() string {
		if typed, err := read(); err == nil {
			return string(typed)
		}
		return ""
	})
}
