package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/host/compose"
	"suffrage/internal/show/view"
)

func newContainerSetupCmd() *cobra.Command {
	var o compose.Options
	c := &cobra.Command{
		Use:   "setup",
		Short: "Add Suffrage to a Compose project whose K3s server runs",
		Long: `Writes an override file beside your Compose file, which stays as it is. Run it in
the project's directory. SERVICE is your name for K3s's server:

    ` + compose.Command("SERVICE") + `

It reads the container's /etc from stdin, as a tar archive. From that it keeps
what a new container would lose: the Node's name, its password, and your
settings in /etc/rancher. No container changes until you run docker compose up.

If the project has an override file already, or lists its files in .env, this
writes compose.suffrage.yaml and adds it to COMPOSE_FILE in .env.`,
		Example: "  suffrage container setup --service server",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.Entrypoint != "" && o.Entrypoint != compose.Keep && o.Entrypoint != compose.Replace {
				return config.Invalid(fmt.Errorf("--entrypoint %q: allowed are keep and replace", o.Entrypoint))
			}
			if atTerminal(c) {
				return config.Invalid(errors.New("this command reads an archive of the container's /etc. Run:\n    " + compose.Command("SERVICE")))
			}
			o.Etc = c.InOrStdin()
			r, err := compose.Setup(o)
			if err != nil {
				return err
			}
			return printResult(c, r, func(w io.Writer) { printComposeSetup(w, r, o.Entrypoint) })
		},
	}
	c.Flags().StringVar(&o.Dir, "dir", "/compose", "the project's directory")
	c.Flags().StringVar(&o.Service, "service", "", "the service that runs K3s's server (default: detected)")
	c.Flags().StringVar(&o.Entrypoint, "entrypoint", "", `for an image or an entry point of your own: "keep" or "replace"`)
	return c
}

func printComposeSetup(w io.Writer, r compose.Result, entrypoint string) {
	done := fmt.Sprintf("Wrote %s for the service %s. The Node keeps its name (the container's hostname is %s).", r.File, r.Service, r.Hostname)
	if r.Settings != "" {
		done += " Its password and your K3s settings are now in " + r.Settings + "."
	}
	if r.ComposeFile != "" {
		done += " Added COMPOSE_FILE to .env. If a playbook writes .env, add " + r.File + " to its list too."
	}
	fmt.Fprintf(w, "%s\n\n", view.Wrap(done, ""))
	if entrypoint == compose.Keep {
		fmt.Fprintf(w, "In your entry script, change the line that starts the server. Keep its flags:\n\n  %s\n\n", compose.ScriptLine)
	}
	warning := "WARNING: the next command replaces K3s's container. Its pods end, and its vote is missing until K3s is back. " +
		"Do one server at a time, while the others are healthy."
	always := "If you start Compose with -f, add -f " + r.File + " from now on."
	fmt.Fprintf(w, "%s\n\n  %s\n\n%s\n", view.Wrap(warning, ""), r.UpCommand(), view.Wrap(always, ""))
	fmt.Fprintf(w, "On the first server then run this. It prints the lines for the others.\n\n  %s\n",
		advice.Sudo("suffrage init").For(&advice.Docker{}))
}
