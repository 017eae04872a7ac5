package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/founding"
	"suffrage/internal/setup"
	"suffrage/internal/view"
	"suffrage/membership/host"
)

func newClusterCreateCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "create",
		Short: "Create the first cluster, on each of its hosts",
		Long: `Creates an empty datastore on this host, as a member of a NEW cluster. The members
are the hosts in member.initial_cluster. Run the command on each of them, starting
with the first by name. Then start suffrage-member on all.

The agents must run. The command asks every host of the roster. It refuses if one
has a datastore, a fence or other traces of a cluster, or if etcd answers.
Datastores that were moved aside do not count. You must confirm each host that
does not answer.

If the command refuses, it changes nothing. If it is interrupted, run it again.
Until then no member starts on this host.

Run it as the user that runs the member and the agent: sudo -u suffrage.

Exit codes: 0 created; 1 refused or not created, with the reason; 2 wrong
settings, or not confirmed.`,
		Example: `  sudo -u suffrage suffrage cluster create
  sudo -u suffrage suffrage cluster create --confirm 'create h1,h2,h3'`,
		Args: cobra.NoArgs,
		RunE: createCluster,
	}
	confirmFlag(c)
	return c
}

func createCluster(c *cobra.Command, _ []string) error {
	f, m, agents, err := setup.OpenFounder(configPath(c), c.CommandPath())
	if err != nil {
		return err
	}
	defer agents.Close()
	if m.InitialCluster[f.Host] == "" {
		return config.Invalid(fmt.Errorf("%s: member.initial_cluster does not name %s. It lists the first members; other hosts join later", configPath(c), f.Host))
	}
	if err := setup.CheckPeerURL(m); err != nil {
		return config.Invalid(fmt.Errorf("%s: %w", configPath(c), err))
	}
	stop := noteSlow(c, "Waiting for the other hosts")
	defer stop()
	p, err := f.PlanCreate(c.Context(), m.InitialCluster)
	if err != nil {
		return err
	}
	stop()
	if len(p.Refusals) > 0 {
		return refusedFounding(c, p)
	}
	view.PrintCreatePlan(c.ErrOrStderr(), f, p)
	if err := confirmText(c, p.Confirm); err != nil {
		return err
	}
	defer noteSlow(c, "Checking all hosts again and creating the datastore")()
	p, err = f.Create(c.Context(), p)
	if err != nil {
		return foundingFailed(c, f, p, err)
	}
	if wantsJSON(c) {
		return view.WriteJSON(c.OutOrStdout(), p)
	}
	out := c.OutOrStdout()
	fmt.Fprintf(out, "created: member %s of cluster %s on %s\n", p.Member, p.Cluster, f.Host)
	if len(p.Missing) > 0 {
		fmt.Fprintf(out, "next: run suffrage cluster create on %s, and then start suffrage-member on all members\n", strings.Join(p.Missing, ", "))
	} else {
		fmt.Fprintf(out, "next: start suffrage-member on %s\n", strings.Join(slices.Sorted(maps.Keys(p.Members)), ", "))
	}
	return nil
}

// foundingFailed says how far it came, and of a reset that was begun how to give it up:
// the cluster that it was to replace may be back by now, and waits.
func foundingFailed(c *cobra.Command, f founding.Founder, p founding.Plan, err error) error {
	if len(p.Refusals) > 0 {
		return refusedFounding(c, p)
	}
	err = fmt.Errorf("%w; to continue, run the same suffrage cluster %s command again", err, p.By)
	if r, _ := host.ClusterRecord(f.Data); r == nil || r.Made || r.By != host.ByReset {
		return err
	}
	return fmt.Errorf("%w\n%s", err, view.Wrap(fmt.Sprintf("Until the reset is complete, no member starts on %s, and members of the old cluster wait. To keep the old cluster instead: move %s aside, put the old datastore back there, then remove %s (docs/recovery.md).",
		f.Host, f.Datastore, filepath.Join(f.Data, "cluster.json")), ""))
}

// refusedFounding prints a plan that was refused, and is the command's error.
func refusedFounding(c *cobra.Command, p founding.Plan) error {
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), p); err != nil {
			return err
		}
	}
	var text strings.Builder
	for _, r := range p.Refusals {
		fmt.Fprintf(&text, "\n%s\n%s", view.Wrap(r.String(), "  "), view.Wrap("→ "+r.Next, "    "))
	}
	return fmt.Errorf("nothing was changed: cluster %s is refused:%s", p.By, text.String())
}
