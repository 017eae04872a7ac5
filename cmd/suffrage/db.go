package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership/rollout"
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

With --k3s or --endpoints it needs no config file.`,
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
interrupted, run it again. With --k3s or --endpoints it needs no config file.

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

func newDBDefragCmd() *cobra.Command {
	var length, soak time.Duration
	a := &action.Defragment{}
	c := &cobra.Command{
		Use:   "defrag",
		Short: "Shrink the database files, one member at a time",
		Long: `Gives the unused space in etcd's database files back. It deletes no key and no
history. Suffrage saves a snapshot first. Then one voter at a time goes into
maintenance, hands over its leadership and its clients, and defragments. The
command refuses a disk without room for a copy, and versions of etcd with known
faults.

A member serves no request while it defragments. With K3s the API server on that
host waits too.

This is a rollout, in every mode: see suffrage rollout. Ctrl-C ends only the
report. Without agents the command does the work itself, and Ctrl-C stops it.

Exit codes: 0 done, or not required; 1 not done, with the reason; 2 wrong
arguments or settings, or not confirmed.`,
		Example: `  suffrage db defrag
  suffrage db defrag --when-required --yes`,
		Args: exactArgs(),
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, _ []string) error {
			a.Actor, a.Save = actor, snapshotSaver(c, f)
			a.Rollout.For, a.Rollout.Soak = fitness.Duration(length), fitness.Duration(soak)
			ended, err := perform(c, f, a)
			if errors.Is(err, action.ErrNothingToDo) {
				return printResultf(c, ended, "nothing to do: no database is fragmented\n")
			}
			if err != nil {
				return err
			}
			return printRollout(c, ended)
		}),
	}
	c.Flags().BoolVar(&a.WhenRequired, "when-required", false, "only if a file has 100 MiB, and 45 % of it is unused")
	c.Flags().BoolVar(&a.Rollout.AllowPause, "allow-pause", false, "also if all clients must wait, as with one voter")
	paceFlags(c, rollout.Defragment, &length, &soak)
	actorFlags(c)
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}
