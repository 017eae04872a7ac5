package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/founding"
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
	f, _, agents, err := openFounder(c)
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
	showReset(c, f, p)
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
	if wantsJSON(c) {
		return printJSON(c.OutOrStdout(), p)
	}
	printReset(c, p)
	return nil
}

func showReset(c *cobra.Command, f founding.Founder, p founding.Plan) {
	w := c.ErrOrStderr()
	if p.GoesOn {
		fmt.Fprintf(w, "This continues the interrupted reset to cluster %s. To give it up instead, see docs/recovery.md.\n", p.Cluster)
	}
	fmt.Fprintf(w, "This makes the new cluster %s of %s alone, in %s,\n", p.Cluster, f.Host, f.Datastore)
	switch {
	case p.Snapshot != nil:
		fmt.Fprintf(w, "from %s\n(revision %d, %d keys, %s).\n", p.From, p.Snapshot.Revision, p.Snapshot.Keys, savedAt(p.From))
	case p.From == founding.Own:
		fmt.Fprintf(w, "from this host's datastore. First a copy of it is saved in %s.\n", f.Snapshots)
	default:
		fmt.Fprintf(w, "from %s. Its datastore is already in place.\n", p.From)
	}
	fmt.Fprintln(w, "Everything written after that is lost.")
	if p.Aside {
		fmt.Fprintf(w, "The datastore in %s is moved aside, and kept.\n", f.Datastore)
	}
	if len(p.Stopped) > 0 {
		fmt.Fprintf(w, "%s\n", wrap(fmt.Sprintf("Stopped, with an old datastore: %s. It cannot start while this host's agent answers. Move it aside there, and keep it.", strings.Join(p.Stopped, ", ")), ""))
	}
	printSilent(c, p, "If etcd still runs there, or ever starts again, there are two clusters with different data.")
}

// savedAt is the age of a snapshot by its name.
func savedAt(path string) string {
	n, err := snapshots.ParseName(path[strings.LastIndexByte(path, '/')+1:])
	if err != nil {
		return "of unknown age"
	}
	return "saved " + age(time.Since(n.Time)) + " ago"
}

func printReset(c *cobra.Command, p founding.Plan) {
	w := c.OutOrStdout()
	fmt.Fprintf(w, "made: member %s of the new cluster %s, %s alone\n", p.Member, p.Cluster, p.Host)
	if p.Revision > 0 {
		fmt.Fprintf(w, "revision %d (the source's %d, raised), %d keys\n", p.Revision, p.Snapshot.Revision, p.Snapshot.Keys)
	}
	if p.AsideAs != "" {
		fmt.Fprintf(w, "moved aside: %s\n", p.AsideAs)
	}
	steps := []string{
		"start the member, now and at every boot: systemctl enable --now suffrage-member",
		"suffrage cluster accept " + p.Cluster + ": until then the controller refuses everything (cluster-replaced)",
		"on every other host: move the old datastore aside, and enable its member: systemctl enable suffrage-member",
		"then, in mode active, give them votes: suffrage target 3",
	}
	fmt.Fprintln(w, "\nnext:")
	for i, s := range steps {
		fmt.Fprintf(w, "  %d. %s\n", i+1, strings.TrimPrefix(wrap(s, "     "), "     "))
	}
}
