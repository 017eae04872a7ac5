package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/show/view"
)

func newConfigCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "config",
		Short:   "Show, change and check settings",
		Example: "  suffrage config show\n  suffrage config set member.quota 4GiB\n  suffrage config check",
	}
	c.AddCommand(newConfigShowCmd(), newConfigSetCmd(), newConfigUnsetCmd(), &cobra.Command{
		Use:     "example",
		Short:   "Print a config file with every key, its default and meaning",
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
		Short: "Check this host's settings, key and host list",
		Long: `Reports every mistake in the config file, the host key and the host list, with
file, line and key. It warns of mistakes in the secrets. If the settings have a
virtual IP, it also says why this host could not have it. A line that begins
with "not checked" names what it has no evidence for.

Exit codes: 0 nothing is wrong; 1 it could not read the secrets, or write the
answer; 2 something is wrong.`,
		Example: "  suffrage config check --config ./suffrage.yaml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return checkConfig(c) },
	})
	return c
}

func checkConfig(c *cobra.Command) error {
	s, check := hostcheck.Config(c.Context(), configPath(c))
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), check); err != nil {
			return err
		}
	} else {
		printConfigCheck(c.OutOrStdout(), s, check)
	}
	switch {
	case len(check.Problems) > 0:
		return &exitError{code: exitUsage}
	case !check.OK:
		return &exitError{code: exitFailed}
	}
	return nil
}

func printConfigCheck(w io.Writer, s settings.Settings, check view.ConfigCheck) {
	for _, p := range check.Problems {
		fmt.Fprintln(w, p)
	}
	if len(check.Problems) == 0 {
		if s.Agentless() {
			fmt.Fprintf(w, "%s is correct\n", s.Path)
		} else {
			fmt.Fprintf(w, "%s, %s and %s are correct\n", s.Path, s.KeyFile(), s.RosterFile())
		}
		for _, warning := range check.Warnings {
			fmt.Fprintln(w, text.Fold(view.Width, "warning: "+warning))
		}
	}
	printNotChecked(w, check.NotChecked, check.HowToCheck)
}

// printNotChecked gives each command a line of its own, so that it can be pasted.
func printNotChecked(w io.Writer, subjects []string, howToCheck map[string]view.SetupStep) {
	for _, subject := range subjects {
		if how, has := howToCheck[subject]; has {
			fmt.Fprintf(w, "%s\n  → %s\n", view.Wrap("not checked: "+how.Step+":", ""), how.Command)
		} else {
			fmt.Fprintln(w, view.Wrap("not checked: "+subject, ""))
		}
	}
}
