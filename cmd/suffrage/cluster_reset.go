package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/founding"
	"suffrage/internal/setup"
	"suffrage/internal/view"
	"suffrage/snapshots"
)

func newClusterResetCmd() *cobra.Command {
	var o founding.ResetOptions
	c := &cobra.Command{
		Use:   "reset --from FILE|latest|own",
		Short: "Replace a lost cluster by a new one on this host",
		Long: `Use this if the quorum is lost for good or the data are damaged. It makes a NEW
cluster with this host as its only member. Everything written after the snapshot
is lost. docs/recovery.md describes the whole recovery.

--from  FILE    a snapshot (suffrage snapshot list)
        latest  the newest snapshot on this host
        own     this host's own datastore, copied and verified first. After a
                crash it may lack the last writes: if the member still runs, use
                suffrage snapshot save instead

--aside moves an old datastore aside. Nothing is deleted, and no member is
started. The revision is raised, so that API servers and other clients with a
cache read everything again.

The command refuses if another host of the roster runs etcd, because there would
be two clusters. If a host does not answer, you must check that its etcd is dead,
and type the text that is shown.

If the command refuses, it changes nothing. If it is interrupted, run it again.
Until it is complete, no member starts on this host, and old members that can
reach this host wait. Afterwards they refuse to start.

Run it as the user that runs the member and the agent: sudo -u suffrage.

Exit codes: 0 done; 1 refused or not done, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: `  sudo -u suffrage suffrage cluster reset --from latest
  sudo -u suffrage suffrage cluster reset --from latest --aside
  sudo -u suffrage suffrage cluster reset --from own --confirm 'reset to h3; etcd is dead on h1,h2'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return resetCluster(c, o) },
	}
	p := c.Flags()
	p.StringVar(&o.From, "from", "", "snapshot file, latest or own")
	p.BoolVar(&o.Aside, "aside", false, "move an existing datastore aside; it is kept")
	p.Int64Var(&o.Bump, "bump-revision", snapshots.DefaultBump, "how much to raise the revision; must exceed the changes since the snapshot")
	confirmFlag(c)
	return c
}

func resetCluster(c *cobra.Command, o founding.ResetOptions) error {
	if o.From == "" {
		return config.Invalid(errors.New("choose the data for the new cluster: --from FILE, latest or own; suffrage snapshot list shows the files"))
	}
	if o.From != founding.Latest && o.From != founding.Own {
		o.From = savedAs(c, o.From)
	}
	if o.Bump < 1 {
		return config.Invalid(fmt.Errorf("--bump-revision %d: it must be at least 1, or clients with a cache keep old data", o.Bump))
	}
	if o.Bump > 1<<60 { // snapshots.Restore refuses it too, when the datastore is aside already
		return config.Invalid(fmt.Errorf("--bump-revision %d: it must be at most %d", o.Bump, int64(1<<60)))
	}
	f, _, agents, err := setup.OpenFounder(configPath(c), c.CommandPath())
	if err != nil {
		return err
	}
	defer agents.Close()
	stop := noteSlow(c, "Waiting for the other hosts and reading the snapshot")
	defer stop()
	p, err := f.PlanReset(c.Context(), o)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	stop()
	if len(p.Refusals) > 0 {
		return refusedFounding(c, p)
	}
	view.PrintResetPlan(c.ErrOrStderr(), f, p)
	if err := confirmText(c, p.Confirm); err != nil {
		return err
	}
	defer noteSlow(c, "Checking all hosts again and reading the snapshot")()
	began := time.Now()
	p, err = f.Reset(c.Context(), p, o, func(step string) {
		fmt.Fprintf(c.ErrOrStderr(), "%5.1fs %s\n", time.Since(began).Seconds(), step)
	})
	if err != nil {
		return foundingFailed(c, f, p, err)
	}
	return printResult(c, p, func(w io.Writer) { view.PrintReset(w, p) })
}
