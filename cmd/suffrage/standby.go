package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

func newStandbyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "standby",
		Short:   "Prepare this host for a vote, and check what is missing",
		Example: "  sudo suffrage standby prepare\n  sudo suffrage standby check",
	}
	c.AddCommand(newStandbyCheckCmd(), newStandbyPrepareCmd(), newStandbyRemoveCmd(), newStandbyAgentSettingsCmd(), newStandbyBeforeStartCmd(), newStandbyNotReplacedCmd())
	return c
}

// withStandby loads this host for the body of a command.
func withStandby(run func(*cobra.Command, standby.Host) error) runFunc {
	return func(c *cobra.Command, _ []string) error {
		h, err := hostcheck.LoadStandby(configPath(c))
		if err != nil {
			return err
		}
		return run(c, h)
	}
}

func newStandbyCheckCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Check what this host needs before it can get a vote",
		Long: `Checks the settings, the services and their permissions, certificates, ports, the
clock, the disk and the kernel. Each check is ok, missing, wrong or unknown. Run
it as root, or some checks stay unknown. It changes nothing.

Beside K3s it also compares K3s's settings with the servers'. A warning names a
setting that K3s ignores, or that this host would lack. A check that does not apply
is skipped. Neither keeps the host from a vote. The lines "added" say what
Suffrage adds to K3s's settings, and why.

The agent repeats the checks of services, certificates, ports and kernel every
half minute. If one fails, the host gets no vote (not-qualified).

Exit codes: 0 the host is ready; 1 a check is missing, wrong or unknown; 2 wrong
arguments or settings.`,
		Example: "  sudo suffrage standby check\n  suffrage standby check -o json",
		Args:    cobra.NoArgs,
		RunE: withStandby(func(c *cobra.Command, h standby.Host) error {
			stop := noteSlow(c, "Checking this host and waiting for the agents of the others")
			checks := slices.Concat(h.Check(c.Context()), h.CheckK3sRemarks(c.Context()), h.CompareWithServers(c.Context()),
				hostcheck.CheckAdditions(c.Context(), h), hostcheck.UnitConditions{Host: h}.Checks(c.Context()),
				hostcheck.CheckListedAddress(c.Context(), h), h.CheckUnappliedChanges(c.Context()))
			stop()
			return printChecks(c, h.Entry.Name, checks)
		}),
	}
}

// newStandbyAgentSettingsCmd is what the unit of K3s's agent runs before it starts.
func newStandbyAgentSettingsCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "agent-settings",
		Short:  "Write the config file of the K3s agent",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: withStandby(func(c *cobra.Command, h standby.Host) error {
			if h.K3s == nil {
				return config.Invalid(errors.New("flavour is not k3s, so no agent of K3s runs here"))
			}
			// Without its disk, a try must end at once, and must write nothing below the mount point.
			hasDisk := !h.WaitsForMarker(h.K3s.AgentUnit)
			if hasDisk {
				hostcheck.UpdateAdditions(c.Context(), h, c.ErrOrStderr())
			}
			ctx, cancel := rtt.WithTimeout(c.Context(), 20*time.Second, 2*(rtt.Connect+rtt.Quorum))
			defer cancel()
			k, err := h.Guest(ctx)
			if err != nil {
				return err
			}
			if err := k.WriteAgentFile(ctx); err != nil {
				return err
			}
			if hasDisk {
				hostcheck.SeedServerCache(c.Context(), k, c.ErrOrStderr())
			}
			return nil
		}),
	}
}

// newStandbyBeforeStartCmd is what the unit of K3s's server runs before a start without a datastore.
func newStandbyBeforeStartCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "before-start",
		Short:  "Refuse a start with which K3s would found a second cluster, or undo a removal",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, err := hostcheck.LoadStandby(configPath(c))
			if err != nil {
				return errors.New(err.Error()) // only exit status 1 stops the unit
			}
			if h.K3s == nil {
				return nil
			}
			if err := hostcheck.CheckMayJoin(c.Context(), h); err != nil {
				return err
			}
			hostcheck.UpdateAdditions(c.Context(), h, c.ErrOrStderr())
			ctx, cancel := rtt.WithTimeout(c.Context(), 20*time.Second, 2*(rtt.Connect+rtt.Quorum))
			defer cancel()
			if err := h.BeforeStart(ctx); err != nil {
				return err
			}
			if note := h.ExplainAddedServer(ctx); note != "" {
				fmt.Fprintln(c.ErrOrStderr(), note)
			}
			return nil
		},
	}
}

// newStandbyNotReplacedCmd is what the unit of K3s's server runs before every start. It also updates Suffrage's
// additions to K3s's settings, and refuses if a setting leads K3s away from its datastore. It fails for no other
// reason, because a mistake in Suffrage's settings must not stop a voter.
func newStandbyNotReplacedCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "not-replaced",
		Short:  "Refuse a start of a K3s server whose cluster a restore has replaced",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			h, _ := hostcheck.LoadStandby(configPath(c)) // after an error it has no K3s to check
			ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
			defer cancel()
			datastore, err := h.CheckMovedDatastore(ctx)
			if err != nil {
				return err
			}
			if err := fleet.CheckNotReplacedIn(c.Context(), configPath(c), datastore); err != nil {
				return err
			}
			hostcheck.UpdateAdditions(c.Context(), h, c.ErrOrStderr()) // last, so that its timeout cannot skip a guard
			return nil
		},
	}
}

func printChecks(c *cobra.Command, name string, checks []standby.Check) error {
	out := view.StandbyCheck{Host: name, Ready: standby.Ready(checks)}
	for _, k := range checks {
		if k.IsNote() {
			out.Notes = append(out.Notes, k)
		} else {
			out.Checks = append(out.Checks, k)
		}
	}
	if err := printResult(c, out, func(w io.Writer) { view.PrintChecks(w, out) }); err != nil {
		return err
	}
	if !out.Ready {
		return &exitError{code: exitFailed}
	}
	return nil
}

func newStandbyPrepareCmd() *cobra.Command {
	var dry, forPackage, forUnit bool
	c := &cobra.Command{
		Use:   "prepare",
		Short: "Install the services and files that a standby needs",
		Long: `Creates the data directory, installs the systemd units, enables them at boot, and
permits the agent to start and stop etcd. It also fences the host, so that etcd
cannot start before the host gets a vote. Hosts that vote, or are in
member.initial_cluster, are not fenced.

It creates no keys or certificates. At the end it lists what is still missing. You
can run it again at any time. suffrage standby remove undoes it, with the old
files in /var/lib/suffrage-standby.

It also repairs a host on which K3s was uninstalled and installed again. Only then
does it start anything: Suffrage's agent, and on a standby the K3s agent. A voter
on which you have installed K3s as an agent becomes a standby.

Exit codes: 0 done, or nothing to do; 1 something could not be done, with the
reason; 2 wrong arguments or settings.`,
		Example: "  suffrage standby prepare --dry-run\n  sudo suffrage standby prepare",
		Args:    cobra.NoArgs,
		RunE: withStandby(func(c *cobra.Command, h standby.Host) error {
			if err := unfinished.CheckNoMoveAt(configPath(c)); err != nil {
				return err
			}
			if forUnit {
				did, err := h.FollowOwnersUnit(c.Context())
				return printDone(c, view.StandbyDone{Host: h.Entry.Name, Did: did}, err)
			}
			h.IsUpgrade = forPackage
			defer noteSlow(c, "Installing, and checking what is missing")()
			did, err := h.Prepare(c.Context(), dry)
			for _, prepare := range []func(string, bool) ([]string, error){authority.PrepareRootKey, localk3s.PrepareEndpointTrust} {
				if err == nil {
					var more []string
					more, err = prepare(configPath(c), dry)
					did = append(did, more...)
				}
			}
			if len(did) > 0 {
				err = cmp.Or(err, syncHost(c))
			}
			out := view.StandbyDone{Host: h.Entry.Name, DryRun: dry, Did: did}
			if err == nil && !dry {
				out.Lacks = slices.DeleteFunc(h.Check(c.Context()), func(k standby.Check) bool { return k.State == standby.OK })
			}
			if err := printDone(c, out, err); err != nil {
				return err
			}
			if len(out.Lacks) > 0 && !wantsJSON(c) {
				fmt.Fprintln(c.OutOrStdout(), "\nleft to do:")
				for _, k := range out.Lacks {
					view.PrintCheck(c.OutOrStdout(), k)
				}
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be done")
	c.Flags().BoolVar(&forPackage, "for-package", false, "enable nothing that you have disabled; the package's script runs this")
	c.Flags().BoolVar(&forUnit, "for-unit", false, "only update the unit for K3s's other role; suffrage-follow.service runs this")
	c.Flags().Lookup("for-package").Hidden, c.Flags().Lookup("for-unit").Hidden = true, true
	c.MarkFlagsMutuallyExclusive("dry-run", "for-unit")
	return c
}

func newStandbyRemoveCmd() *cobra.Command {
	var dry, forPackage bool
	c := &cobra.Command{
		Use:   "remove",
		Short: "Undo standby prepare on this host",
		Long: `Stops the agent and the controller and restores the units, drop-ins and boot
settings from before the first suffrage standby prepare. Nothing is deleted: the
datastore and other new data move to DATA.removed-TIME. Files that you changed later
are kept, and the command lists them. K3s's server will not start at boot, because it
would join the cluster again.

The command refuses while this host is a member of etcd, or if it cannot read the
member list. Beside K3s it also refuses a host that has a datastore, lacks its disk, or
is in a swap. suffrage leave asks you what to do there.

Exit codes: 0 done, or nothing to do; 1 refused, or something could not be done,
with the reason; 2 wrong arguments or settings.`,
		Example: "  sudo suffrage standby remove --dry-run\n  sudo suffrage standby remove",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			remove := install.RemoveStandby
			if forPackage {
				remove = install.ReleaseK3s
			}
			defer noteSlow(c, "Checking whether this host is a member, and restoring what was there")()
			done, err := remove(c.Context(), configPath(c), dry)
			if done.Host == "" {
				return err
			}
			return printDone(c, done, cmp.Or(err, syncHost(c)))
		},
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be done")
	c.Flags().BoolVar(&forPackage, "for-package", false, "only give K3s's units back; the package's script runs this")
	c.Flags().Lookup("for-package").Hidden = true
	return c
}

// printDone says what was done, and gives the error that ended it.
func printDone(c *cobra.Command, out view.StandbyDone, err error) error {
	out.Did = append([]string{}, out.Did...) // never null
	w := c.OutOrStdout()
	switch {
	case wantsJSON(c):
		return errors.Join(err, view.WriteJSON(w, out))
	case err == nil && len(out.Did) == 0:
		fmt.Fprintln(w, "nothing to do")
	case out.DryRun && len(out.Did) > 0:
		fmt.Fprintln(w, "would:")
	}
	for _, d := range out.Did {
		fmt.Fprintln(w, d)
	}
	return err
}
