package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/hostconfig"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

func newConfigShowCmd() *cobra.Command {
	return onAnyHost(&cobra.Command{
		Use:   "show",
		Short: "Show the fleet's shared settings, and where hosts differ",
		Long: `Lists every setting that the fleet can share, with its value and its bounds. Then
it names the hosts that differ or need a restart. If etcd does not answer, the
fleet's values are unknown. It then shows those with which this host would start.
It changes nothing.`,
		Example: "  suffrage config show\n  suffrage config show -o json | jq .settings",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return useState(c, func(f *fleet.Client, l fleet.State) error {
				s := view.NewSharedSettings(f.Settings, readSharedValues(c.Context(), f, l), l.Inputs.View)
				return printResult(c, s, s.Print)
			})
		},
	})
}

// readSharedValues returns the values in etcd, or nil if they cannot be read. They need no API server, unlike the state.
func readSharedValues(ctx context.Context, f *fleet.Client, l fleet.State) *map[string]string {
	if v := l.Inputs.View; v.Error != "" && (v.QuorumState() != membership.QuorumServing || len(v.Clusters) > 1) {
		return nil
	}

	stored, err := f.SharedSettings(ctx)
	if err != nil {
		f.Progress.Printf("warning: %v", err)
	}
	if err != nil || stored.Unreadable {
		return nil
	}
	return &stored.Values
}

func newConfigSetCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "set KEY VALUE [KEY VALUE]...",
		Short: "Change a setting for the whole fleet, or for this host",
		Long: `Stores shared settings in etcd. Every host copies them, also one that joins later.
'suffrage config show' lists the keys. A key in a host's own file wins.

The command says when the change applies. Usually that is within a minute, and
neither etcd nor K3s restarts. Only the keys that Suffrage's own etcd reads need
'suffrage rollout restart'. A changed limit moves no vote at once, because it
counts only from its change.

With --local, root changes a key in this host's own file. Comments stay. The
command also installs the permissions that the setting needs, and restarts the agent
and the controller, but not etcd. If it is interrupted, run it again. Reboots, the
virtual IP and all else that gives power over a host can only be set this way.

The secrets notify, heartbeat_url, s3_access_key, s3_secret_key, s3_session_token
and s3_proxy need --local too. They go into secrets.yaml beside the host's key,
and nothing restarts. Give - as the value: the command then asks for it or reads
stdin, so it stays out of the shell's history.

Write a list with commas, and a size as 512MiB, 4GiB or 4Gi.`,
		Example: `  suffrage config set member.quota 4GiB --reason "the database grows"
  suffrage config set snapshots.at 00:00,08:00,16:00 snapshots.keep 9
  sudo suffrage config set --local agent.reboot true
  sudo suffrage config set --local notify -`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 || len(args)%2 != 0 {
				return fmt.Errorf("each key needs one value; usage: %s", c.UseLine())
			}
			return nil
		},
		ValidArgsFunction: func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args)%2 != 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return completeSettings(c, args, typed)
		},
		RunE: func(c *cobra.Command, args []string) error {
			change := settings.Change{Set: map[string]string{}}
			for pair := range slices.Chunk(args, 2) {
				change.Set[pair[0]] = pair[1]
			}
			if dry, _ := c.Flags().GetBool("dry-run"); dry {
				return previewSettings(c, change)
			}
			return changeSettings(c, change)
		},
	}
	settingsFlags(c)
	c.Flags().Bool("dry-run", false, "only check shared settings, and say whether they would change")
	return c
}

func previewSettings(c *cobra.Command, change settings.Change) error {
	if local, _ := c.Flags().GetBool("local"); local {
		return config.Invalid(errors.New("--dry-run is only for shared settings: leave --local out"))
	}
	change, err := change.ForFleet()
	if err != nil {
		return config.Invalid(fmt.Errorf("it would be refused: %w", err))
	}
	return useFleet(c, func(f *fleet.Client) error {
		would, err := action.PreviewSettings(c.Context(), f, change)
		switch {
		case err != nil:
			return err
		case would.Changed:
			return printResultf(c, would, "the fleet's settings would change\n")
		}
		return printResultf(c, would, "the fleet has these settings already\n")
	})
}

func newConfigUnsetCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "unset KEY...",
		Short: "Remove a setting from the fleet, or from this host's file",
		Long: `Removes shared settings, so that their defaults count. It says when the change
applies, as 'suffrage config set' does.

With --local, root removes keys or whole sections from this host's own file, so that
the fleet's values count. The command also revokes the permissions that they
needed, and restarts the agent and the controller, but not etcd.`,
		Example:           "  suffrage config unset maintenance.window\n  sudo suffrage config unset --local address",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSettings,
		RunE: func(c *cobra.Command, args []string) error {
			return changeSettings(c, settings.Change{Unset: args})
		},
	}
	settingsFlags(c)
	return c
}

func settingsFlags(c *cobra.Command) {
	c.Flags().Bool("local", false, "change this host's own file, as root")
	actorFlags(c)
}

func completeSettings(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	if local, _ := c.Flags().GetBool("local"); local {
		return append(slices.Sorted(maps.Keys(settings.Defaults(distro.Etcd))), secret.Keys...), cobra.ShellCompDirectiveNoFileComp
	}
	return settings.SharedKeys(), cobra.ShellCompDirectiveNoFileComp
}

func changeSettings(c *cobra.Command, change settings.Change) error {
	local, _ := c.Flags().GetBool("local")
	if local && (c.Flags().Changed("reason") || c.Flags().Changed("by")) {
		return config.Invalid(errors.New("--local writes no history, so it takes neither --reason nor --by"))
	}
	if hostconfig.IsSecretChange(change) {
		return changeSecrets(c, change, local)
	}
	if local {
		done, err := hostconfig.ChangeLocal(c.Context(), configPath(c), change, progressOf(c))
		if err == nil {
			err = syncHost(c)
		}
		if err != nil {
			done.PrintLocal(c.ErrOrStderr())
			return err
		}
		return printResult(c, done, done.PrintLocal)
	}
	change, err := change.ForFleet() // before anything is opened
	if err != nil {
		return config.Invalid(fmt.Errorf("nothing was changed: %w", err))
	}
	return useFleetAs(c, nil, func(f *fleet.Client, actor action.Actor) error {
		done, err := action.ChangeSettings(c.Context(), f, actor, change)
		if err != nil {
			return err
		}
		return printResult(c, done, func(w io.Writer) { done.Print(w, f.Settings) })
	})
}
