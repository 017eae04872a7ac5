package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/rules/retention"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

func newSnapshotCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, check and restore snapshots of etcd",
		Long: `A snapshot is a copy of one voter's datastore, in one file named
TIME_HOST_REVISION.db. It holds every secret of the cluster. Guard it. With a key
(suffrage snapshot key) each scheduled one also leaves its host, encrypted.

After a lost quorum see docs/5-trouble/recovery.md.`,
		Example: `  suffrage snapshot save --from h2
  suffrage snapshot list
  suffrage snapshot verify --drill FILE
  suffrage snapshot restore FILE --to /var/lib/suffrage/etcd`,
	}
	c.AddCommand(newSnapshotSaveCmd(), newSnapshotKeyCmd(), newSnapshotBackupCmd(), newSnapshotImportS3Cmd(), newSnapshotListCmd(), newSnapshotVerifyCmd(), newSnapshotRestoreCmd(), newSnapshotScratchCmd())
	return c
}

func newSnapshotSaveCmd() *cobra.Command {
	var from, dir, bundlePath string
	c := &cobra.Command{
		Use:   "save",
		Short: "Save a snapshot of one voter on this host",
		Long: `Copies the datastore of one voter to a file on this host and verifies it. It needs
free space for the whole database. If it is interrupted, there is no new snapshot.
It also works without a quorum, but then the latest writes may be missing; it says
so.

The copy loads the voter's disk, so prefer a voter that is not the leader. If its
data differ from those of the other voters, the snapshot is marked as suspect.
Suffrage never deletes this snapshot.

--bundle also writes one encrypted file with the snapshot, the CA, the host list, the
settings and K3s's token. 'sudo suffrage init --from FILE' restores the fleet from it. It
needs root, and a key: see suffrage snapshot key. Without --dir, the snapshot that it
is made from counts as an extra one, and later extra ones replace it.

Exit codes: 0 saved and verified; 1 not saved, with the reason; 2 wrong arguments
or settings, or the host is not in the host list.`,
		Example: `  suffrage snapshot save                          # of this host's own member
  sudo suffrage snapshot save --bundle /mnt/backup/fleet.age
  suffrage snapshot save --from h2 --dir /mnt/backup
  suffrage snapshot save --from h2 -o json | jq -r .path`,
		Args: cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			f.CheckSplit(c.Context())
			from = cmp.Or(from, f.Settings.Host)
			hosts := []string{from}
			if err := f.CheckHosts(hosts); err != nil {
				return err
			}
			dir = cmp.Or(dir, f.Settings.Snapshots.Dir)
			if err := container.CheckKept(dir); err != nil && !c.Flags().Changed("bundle") {
				return config.Invalid(err)
			}
			var bundle *backupfile.BundleWriter
			var err error
			if c.Flags().Changed("bundle") {
				if bundle, err = backupfile.NewBundleWriter(c.Context(), f, bundlePath); err != nil {
					return err
				}
			}
			kind := retention.Owner
			if bundle != nil && !c.Flags().Changed("dir") { // the owner wants the bundle, and a daily job must not fill this disk
				kind = retention.Extra
			}
			s, err := saveSnapshot(c, f, hosts[0], dir, kind)
			if err == nil && bundle != nil {
				s.Doubt, err = bundle.Save(c.Context(), s)
			}
			if err != nil {
				return err
			}
			view.PrintDoubt(c.ErrOrStderr(), s.Doubt)
			return printResultf(c, view.SavedSnapshot{Saved: s, Bundle: bundlePath}, "%s\nsaved from %s (member %s) and verified in %.1f s: revision %d, %d keys, %s\n",
				cmp.Or(bundlePath, s.Path), s.Host, s.Member, float64(s.Took)/1000, s.Revision, s.Keys, view.Bytes(s.Size))
		}),
	}
	c.Flags().StringVar(&from, "from", "", "host of the voter to copy (default: this host)")
	c.Flags().StringVar(&dir, "dir", "", "directory for the snapshot (default: snapshots under data)")
	c.Flags().StringVar(&bundlePath, "bundle", "", "also write an encrypted backup of the whole fleet to this file")
	_ = c.RegisterFlagCompletionFunc("from", func(c *cobra.Command, _ []string, s string) ([]string, cobra.ShellCompDirective) {
		return completeHosts(c, nil, s)
	})
	return c
}

func saveSnapshot(c *cobra.Command, f *fleet.Client, from, dir string, kind retention.Kind) (snapshots.Saved, error) {
	stop := noteSlow(c, "Waiting for a voter to answer")
	ob := fleet.Observe(c.Context(), f.Settings.Etcd, f.Roster())
	stop()
	src, err := f.SnapshotSource(ob, from)
	if errors.Is(err, snapshots.ErrNoVote) {
		return snapshots.Saved{}, fmt.Errorf("%w; name one of them: --from HOST", err)
	}
	if err != nil {
		return snapshots.Saved{}, err
	}
	if ob.Error != "" {
		var v membership.View
		ob.Fill(&v)
		note := fmt.Sprintf("note: %s (%s); this is what %s has, and newer writes may be elsewhere", v.QuorumState(), ob.Error, from)
		fmt.Fprintln(c.ErrOrStderr(), view.Wrap(note, ""))
	}
	w, terminal := terminalOf(c.ErrOrStderr())
	p := &transfer{w: w, terminal: terminal}
	var s snapshots.Saved
	if own := f.Settings.Snapshots; isSameDir(dir, own.Dir) {
		s, err = snapshots.Archive{Dir: dir, Keep: own.Keep}.Save(c.Context(), src, kind, p.say)
	} else {
		s, err = snapshots.Save(c.Context(), src, dir, p.say)
	}
	p.end()
	if s.NoQuorum && ob.Error == "" {
		fmt.Fprintln(c.ErrOrStderr(), view.Wrap("note: "+from+" has no leader, so its data may be old; to copy another voter, add --from HOST", ""))
	}
	if call := (*etcd.CallError)(nil); errors.As(err, &call) && c.Context().Err() == nil {
		what, next := etcd.Explain(err, call.Endpoint)
		return s, fmt.Errorf("nothing was saved from %s (%s): %s; %s", from, call.Endpoint, what, next)
	}
	return s, err
}

// isSameDir reports whether two paths lead to one directory. If a does not exist yet, it judges by their parents.
func isSameDir(a, b string) bool {
	a, b = filepath.Clean(a), filepath.Clean(b)
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errors.Is(errA, fs.ErrNotExist) && a != b && filepath.Base(a) == filepath.Base(b) {
		return isSameDir(filepath.Dir(a), filepath.Dir(b))
	}
	return a == b || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// transfer shows how far a save is, once it takes long.
type transfer struct {
	w        io.Writer
	terminal bool
	last     time.Duration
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

func newSnapshotVerifyCmd() *cobra.Command {
	var drill bool
	c := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a snapshot or a bundle is intact",
		Long: `Reads the whole snapshot and checks its SHA-256, every page and key, and the
revision in its name. FILE is a path, a name from suffrage snapshot list, HOST:NAME,
or a URL in a bucket.

FILE may also be a bare database file or etcd's data directory. These have no
checksum, so only their pages and keys are checked. Each may be in a directory, in
a zip or tar archive, or compressed. If it has several databases, name one as
FILE#ENTRY. docs/reference/backups.md lists all kinds.

A backup is unpacked and decrypted into TMPDIR. The key is not stored. On a host
of its fleet, a decrypted bundle ends the reminder in status.

--drill also restores it to a temporary directory (TMPDIR), starts an etcd there
that only you can reach, and compares keys, revision and hash. Then it removes
everything. It needs free space for another copy of the data and 128 MiB more,
and takes at most 10 minutes.

An intact backup gets a warning if it is suspect: its voter's data differed from
those of the other voters, or it is a bundle that lacks K3s's token.

Exit codes: 0 intact; 1 damaged or not readable, with the reason; 2 wrong
arguments.`,
		Example: `  suffrage snapshot verify /var/lib/suffrage/snapshots/20260806T120000Z_h3_48213.db
  suffrage snapshot verify --drill FILE -o json`,
		Args: exactArgs("FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			v, err := verifyBackup(c, resolveSnapshot(c, args[0]), drill)
			if v.OK = err == nil; !v.OK {
				v.Problem = err.Error()
			}
			if errors.Is(err, fs.ErrNotExist) {
				return advice.Errorf("%w; %s shows the snapshots on this host", err, advice.Run("suffrage snapshot list"))
			}
			if wantsJSON(c) {
				if printed := view.WriteJSON(c.OutOrStdout(), v); printed != nil || err == nil {
					return printed
				}
				return &exitError{code: exitFailed}
			}
			if err != nil {
				return err
			}
			view.PrintVerified(c.OutOrStdout(), v)
			return nil
		},
	}
	c.Flags().BoolVar(&drill, "drill", false, "also start a temporary etcd from it")
	keyFlag(c)
	return c
}

// resolveSnapshot is a snapshot's file as it was given, or with the name that snapshot list
// shows of it.
func resolveSnapshot(c *cobra.Command, file string) string {
	if filepath.Base(file) != file {
		return file
	}
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return file
	}
	s, err := settings.Load(configPath(c))
	if err != nil {
		return file
	}
	return cmp.Or(backupfile.FindSnapshot(c.Context(), s, file), file)
}

// verifyBackup downloads and decrypts a backup if necessary, and verifies it.
func verifyBackup(c *cobra.Command, from string, drill bool) (view.Verified, error) {
	b, err := backupOpener(c, os.TempDir()).Open(c.Context(), from)
	if err != nil {
		return view.Verified{Path: from}, err
	}
	defer b.Close()
	v, err := verifySnapshot(c, b.Path, drill)
	v.Path = from
	if err != nil {
		return v, b.Explain(err)
	}
	if b.Bundle != nil {
		v.Bundle = view.NewBundleContent(*b.Bundle)
	}
	v.Doubt, err = b.CheckRestorable(c.Context())
	if err != nil || b.Bundle == nil {
		return v, err
	}
	if err := backupfile.NoteDecrypted(c.Context(), configPath(c), b.Bundle.Manifest); err != nil {
		progressOf(c).Printf("note: status will still remind you: %v", err)
	}
	return v, nil
}

func verifySnapshot(c *cobra.Command, path string, drill bool) (view.Verified, error) {
	var v view.Verified
	var err error
	if drill {
		defer noteSlow(c, "Starting a temporary etcd from the snapshot (timeout 10 min)")()
		var d snapshots.Drilled
		d, err = snapshots.Drill(c.Context(), path, snapshots.ScratchCommand)
		if d.Snapshot.Size > 0 {
			v.Facts = &d.Snapshot
		}
		if d.Took > 0 {
			v.Drill = &d
		}
	} else {
		defer noteSlow(c, "Reading the snapshot")()
		var f snapshots.Facts
		if f, err = snapshots.Verify(c.Context(), path); err == nil {
			v.Facts = &f
		}
	}
	if v.Facts != nil {
		v.Warnings = v.Facts.Warnings()
	}
	return v, err
}

func newSnapshotScratchCmd() *cobra.Command {
	return &cobra.Command{
		Use:    "scratch",
		Short:  "The etcd of 'snapshot verify --drill', in a process of its own",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return snapshots.Scratch(c.Context(), c.InOrStdin(), c.OutOrStdout())
		},
	}
}
