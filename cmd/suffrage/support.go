package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/owner/bugreport"
)

// writeSupport is report --support.
func writeSupport(c *cobra.Command, file string, args []string) error {
	all, _ := c.Flags().GetBool("all-hosts")
	example := advice.Sudo("suffrage report --support support.tar.gz")
	if all {
		example = example.With("--all-hosts")
	}
	if o, _ := c.Flags().GetString("output"); file == "" || file == "-" || len(args) > 0 || o == "html" || c.Flags().Changed("from") || c.Flags().Changed("to") {
		return config.Invalid(advice.Errorf("an archive needs --support with only the name of a new file: %s", example))
	}
	var flags []string
	if c.Flags().Changed("config") {
		flags = []string{"--config", configPath(c)}
	}
	run := func(ctx context.Context, args []string, stdout io.Writer) error {
		err := runCommand(ctx, "suffrage", append(args, flags...), &safeWriter{Writer: stdout}, &safeWriter{Writer: io.Discard})
		if errors.As(err, new(*exitError)) {
			return fmt.Errorf("it ended with %w", err)
		}
		return err
	}
	write, note := bugreport.Write, "Waiting for etcd, the agents and the journal (timeout 1m)"
	if all {
		write, note = bugreport.WriteAllHosts, "Waiting for the parts of all hosts (timeout 3m for each)"
	}
	stop := noteSlow(c, note)
	r, err := write(c.Context(), file, configPath(c), run)
	stop()
	if err != nil {
		return err
	}
	return printResult(c, r, r.Print)
}
