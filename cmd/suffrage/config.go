package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/view"
)

func newConfigCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "config",
		Short:   "Show, change and check settings",
		Example: "  suffrage config show\n  suffrage config set member.quota 4GiB\n  suffrage config check",
	}
	c.AddCommand(newConfigShowCmd(), newConfigSetCmd(), newConfigUnsetCmd(), &cobra.Command{
		Use:     "example",
		Short:   "Print a settings file with every key, its default and meaning",
		Example: "  suffrage config example | less",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var keys map[string]any // those of the file
			if err := yaml.Unmarshal([]byte(settings.Example), &keys); err != nil {
				return fmt.Errorf("config: %w", err)
			}
			return printResultf(c, keys, "%s", settings.Example)
		},
	}, &cobra.Command{
		Use:   "check",
		Short: "Check this host's settings, key and roster",
		Long: `Reports every mistake in the settings file, the host key and the roster, with
file, line and key. If the settings have a virtual IP, it also says why
this host could not have it.

Exit codes: 0 nothing is wrong; 1 the answer could not be written; 2 something is
wrong.`,
		Example: "  suffrage config check --config ./suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return checkConfig(c) },
	})
	return c
}

func checkConfig(c *cobra.Command) error {
	path := configPath(c)
	s, check := setup.CheckConfig(c.Context(), path)
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), check); err != nil {
			return err
		}
	} else if check.OK {
		fmt.Fprintf(c.OutOrStdout(), "%s, %s and %s are correct\n", path, s.KeyFile(), s.RosterFile())
		for _, w := range check.Warnings {
			fmt.Fprintln(c.OutOrStdout(), "warning: "+w)
		}
	} else {
		for _, p := range check.Problems {
			fmt.Fprintln(c.OutOrStdout(), p)
		}
	}
	if !check.OK {
		return &exitError{code: exitUsage}
	}
	return nil
}
