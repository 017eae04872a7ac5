package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view/dbview"
)

func newDBCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "db",
		Short: "Show, defragment and repair etcd's database",
		Long: `etcd refuses all writes once a member's database reaches its quota. These commands
show what fills it, give free space back, and repair a full one. They work for
Suffrage's etcd, for K3s's and for any other. See docs/4-operate/database.md.`,
		Example: "  suffrage db status\n  suffrage db repair",
	}
	c.AddCommand(newDBStatusCmd(), newDBDefragCmd(), newDBRepairCmd())
	return c
}

func newDBStatusCmd() *cobra.Command {
	var target etcdFlags
	var top int
	c := &cobra.Command{
		Use:   "status",
		Short: "Show how full the database is, and what fills it",
		Long: `Shows each member's size, the part in use and the quota, when the database will be
full, and the largest key prefixes. It reads all keys from one follower, in small
pages. It prints no value and no whole key, and changes nothing.

With --k3s or --endpoints it needs no settings file.`,
		Example: "  suffrage db status\n  sudo suffrage db status --k3s\n  suffrage db status --top 0 -o json | jq .members",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if top < 0 || top > 1000 {
				return config.Invalid(fmt.Errorf("--top %d: allowed are 0 to 1000", top))
			}
			return target.use(c, func(f *fleet.Client) error {
				cluster, err := f.Database(c.Context())
				if err != nil {
					return err
				}
				defer cluster.Close()
				d, err := dbview.ReadDatabase(c.Context(), f.Settings, cluster, top)
				if err != nil {
					return err
				}
				return printResult(c, d, d.Print)
			})
		},
	}
	c.Flags().IntVar(&top, "top", 10, "number of prefixes to show; 0 reads no key")
	target.add(c)
	return c
}

func newDBRepairCmd() *cobra.Command {
	var target etcdFlags
	var dir string
	var noSnapshot, force bool
	c := &cobra.Command{
		Use:   "repair",
		Short: "Make room in a full database, and clear the alarm NOSPACE",
		Long: `Saves a snapshot, drops etcd's history, and defragments one member after the other.
It clears the alarm only if every member has room. It deletes no key. If the keys
themselves fill the quota, it shows them and says how to raise the quota.

If the database is nearly full but still accepts writes, it only drops the history.

It stops while another voter is in maintenance, shuts down or is cut off.

It needs a quorum, but no controller. A second repair waits for the first. If it is
interrupted, run it again. With --k3s or --endpoints it needs no settings file.

Exit codes: 0 etcd accepts writes; 1 it does not, with the reason; 2 wrong arguments
or settings, or not confirmed.`,
		Example: "  sudo suffrage db repair\n  sudo suffrage db repair --k3s --snapshot-dir /mnt/backup",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			actor, err := actorOf(c)
			if err != nil {
				return err
			}
			if noSnapshot && dir != "" {
				return config.Invalid(errors.New("give --snapshot-dir or --no-snapshot, not both"))
			}
			return target.use(c, func(f *fleet.Client) error {
				a := &action.RepairDatabase{Actor: actor, Record: !target.given(), Force: force}
				if !noSnapshot {
					if a.SnapshotDir, err = filepath.Abs(cmp.Or(dir, f.Settings.Snapshots.Dir, ".")); err != nil {
						return err
					}
				}
				r, err := perform(c, f, a)
				if errors.Is(err, action.ErrNothingToDo) {
					return printResultf(c, dbview.NoRepair(), "nothing to repair: the database has room, and there is no alarm\n")
				}
				if err == nil {
					err = printResult(c, r, r.Print)
				}
				if err == nil && !r.Writable {
					return &exitError{code: exitFailed}
				}
				return err
			})
		},
	}
	c.Flags().StringVar(&dir, "snapshot-dir", "", "directory for the snapshot (default: snapshots.dir, or else the current one)")
	c.Flags().BoolVar(&noSnapshot, "no-snapshot", false, "save no snapshot first")
	c.Flags().BoolVar(&force, "force", false, "defragment even while another voter is in maintenance")
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	actorFlags(c)
	target.add(c)
	return c
}
