package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

func newSnapshotCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, check and restore snapshots of etcd",
		Long: `A snapshot is a copy of one voter's datastore, in one file named
TIME_HOST_REVISION.db. It holds every secret of the cluster. Guard it, and keep a
copy on another machine.

After a lost quorum see docs/recovery.md.`,
		Example: `  suffrage snapshot save --from h2
  suffrage snapshot list
  suffrage snapshot verify --drill FILE
  suffrage snapshot restore FILE --to /var/lib/suffrage/etcd`,
	}
	c.AddCommand(newSnapshotSaveCmd(), newSnapshotListCmd(), newSnapshotVerifyCmd(), newSnapshotRestoreCmd(), newSnapshotScratchCmd())
	return c
}

func newSnapshotSaveCmd() *cobra.Command {
	var from, dir string
	c := &cobra.Command{
		Use:   "save",
		Short: "Save a snapshot of one voter on this host",
		Long: `Copies the datastore of one voter to a file on this host and verifies it. It needs
free space for the whole database. If it is interrupted, there is no new snapshot.
It also works without a quorum, but then the latest writes may be missing; it says
so.

The copy loads the voter's disk, so prefer a voter that is not the leader.

Exit codes: 0 saved and verified; 1 not saved, with the reason; 2 wrong arguments
or settings, or the host is not in the roster.`,
		Example: `  suffrage snapshot save                          # of this host's own member
  suffrage snapshot save --from h2 --dir /mnt/backup
  suffrage snapshot save --from h2 -o json | jq -r .path`,
		Args: cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			f.CheckSplit(c.Context())
			if from == "" {
				from = f.Settings.Host
			}
			hosts := []string{from}
			if err := f.CheckHosts(hosts); err != nil {
				return err
			}
			if dir == "" {
				dir = f.Settings.Snapshots.Dir
			}
			s, err := saveSnapshot(c, f, hosts[0], dir)
			if err != nil {
				return err
			}
			if wantsJSON(c) {
				return view.WriteJSON(c.OutOrStdout(), s)
			}
			w := c.OutOrStdout()
			fmt.Fprintln(w, s.Path)
			fmt.Fprintf(w, "saved from %s (member %s) and verified in %.1f s: revision %d, %d keys, %s\n", s.Host, s.Member, float64(s.Took)/1000, s.Revision, s.Keys, view.Bytes(s.Size))
			return nil
		}),
	}
	c.Flags().StringVar(&from, "from", "", "host of the voter to copy (default: this host)")
	c.Flags().StringVar(&dir, "dir", "", "directory for the snapshot (default: snapshots under data)")
	_ = c.RegisterFlagCompletionFunc("from", func(c *cobra.Command, _ []string, s string) ([]string, cobra.ShellCompDirective) {
		return completeHosts(c, nil, s)
	})
	return c
}

func saveSnapshot(c *cobra.Command, f *fleet.Client, from, dir string) (snapshots.Saved, error) {
	stop := noteSlow(c, "Waiting for a voter to answer")
	ob := fleet.Observe(c.Context(), f.Settings.Etcd, f.Roster())
	stop()
	src, err := snapshots.SourceOf(ob, f.Settings.Etcd, from)
	if errors.Is(err, snapshots.ErrNoVote) {
		return snapshots.Saved{}, fmt.Errorf("%w; name one of them: --from HOST", err)
	}
	if err != nil {
		return snapshots.Saved{}, err
	}
	if ob.Error != "" {
		fmt.Fprintln(c.ErrOrStderr(), view.Wrap("note: there is no quorum ("+ob.Error+"); this is what "+from+" has, and newer writes may be elsewhere", ""))
	}
	p := newTransfer(c.ErrOrStderr())
	s, err := snapshots.Save(c.Context(), src, dir, p.say)
	p.end()
	if call := (*etcd.CallError)(nil); errors.As(err, &call) && c.Context().Err() == nil {
		what, next := etcd.Explain(err, call.Endpoint)
		return s, fmt.Errorf("nothing was saved from %s (%s): %s; %s", from, call.Endpoint, what, next)
	}
	return s, err
}

// transfer shows how far a save is, once it takes long.
type transfer struct {
	w        io.Writer
	terminal bool
	last     time.Duration
}

func newTransfer(w io.Writer) *transfer {
	w, terminal := overwritten(w)
	return &transfer{w: w, terminal: terminal}
}

func (t *transfer) say(p snapshots.Progress) {
	switch {
	case p.Elapsed < 2*time.Second:
	case t.terminal:
		t.last = p.Elapsed
		fmt.Fprintf(t.w, "\rsaving: %-60s", p)
	case p.Elapsed-t.last >= 5*time.Second || p.Bytes == p.Total:
		t.last = p.Elapsed
		fmt.Fprintf(t.w, "saving: %v\n", p)
	}
}

func (t *transfer) end() {
	if t.terminal && t.last > 0 {
		fmt.Fprintf(t.w, "\r%68s\r", "")
	}
}
