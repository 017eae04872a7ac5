package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"suffrage/internal/settings"
	"suffrage/internal/view"
	"suffrage/snapshots"
)

func newSnapshotListCmd() *cobra.Command {
	var dir string
	var verify bool
	c := &cobra.Command{
		Use:   "list",
		Short: "List the snapshots on this host, newest first",
		Long: `The column CHECKED shows whether a file is intact:
  when saved  it was intact when it was saved, and was not read now
  now         it is intact; --verify has just read all of it
  no          Suffrage did not name this file, and did not read it now
  BAD         it is damaged or incomplete; the reason is below the table

Exit codes: 0 listed; 1 the directory could not be read, or --verify found a bad
file; 2 wrong arguments or settings.`,
		Example: `  suffrage snapshot list
  suffrage snapshot list --dir /mnt/backup --verify
  suffrage snapshot list -o json | jq -r '.[0].path'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if dir == "" {
				s, err := settings.Load(configPath(c))
				if err != nil {
					return err
				}
				dir = s.Snapshots.Dir
			}
			files, err := snapshots.List(dir)
			if err != nil {
				return err
			}
			if verify {
				defer noteSlow(c, fmt.Sprintf("Reading %d files", len(files)))()
			}
			bad := 0
			for i, f := range files {
				if verify {
					if files[i], err = f.Check(c.Context()); err != nil {
						return err
					}
				}
				if files[i].State == snapshots.StateBad {
					bad++
				}
			}
			if wantsJSON(c) {
				if files == nil {
					files = []snapshots.File{}
				}
				err = view.WriteJSON(c.OutOrStdout(), files)
			} else {
				view.PrintSnapshots(c.OutOrStdout(), dir, files)
			}
			if err == nil && verify && bad > 0 {
				err = &exitError{code: exitFailed}
			}
			return err
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "directory to list (default: snapshots under data)")
	c.Flags().BoolVar(&verify, "verify", false, "read every file and check it")
	return c
}

func newSnapshotVerifyCmd() *cobra.Command {
	var drill bool
	c := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a snapshot is intact",
		Long: `Reads the whole snapshot and checks its SHA-256, every page and key, and the
revision in its name. FILE is a path, or a name from suffrage snapshot list.

--drill also restores it to a temporary directory (TMPDIR), starts an etcd there
that only you can reach, and compares keys, revision and hash. Then it removes
everything. It needs free space for the file and 128 MiB more, and takes at most
10 minutes.

Exit codes: 0 intact; 1 damaged or not readable, with the reason; 2 wrong
arguments.`,
		Example: `  suffrage snapshot verify /var/lib/suffrage/snapshots/20260806T120000Z_h3_48213.db
  suffrage snapshot verify --drill FILE -o json`,
		Args: exactly("FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			v, err := verifySnapshot(c, savedAs(c, args[0]), drill)
			if errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("%w; suffrage snapshot list shows the snapshots on this host", err)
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
	return c
}

// savedAs is a snapshot's file as it was given, or with the name that snapshot list
// shows of it.
func savedAs(c *cobra.Command, file string) string {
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
	saved := filepath.Join(s.Snapshots.Dir, file)
	if _, err := os.Stat(saved); err != nil {
		return file
	}
	return saved
}

func verifySnapshot(c *cobra.Command, path string, drill bool) (view.Verified, error) {
	v := view.Verified{Path: path}
	var err error
	if drill {
		defer noteSlow(c, "Starting a temporary etcd from the snapshot (timeout 10 min)")()
		var d snapshots.Drilled
		d, err = snapshots.Drill(c.Context(), path, scratchCommand)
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
	if v.OK = err == nil; !v.OK {
		v.Problem = err.Error()
	}
	return v, err
}

// scratchCommand is this program as the process that a drill runs.
func scratchCommand() *exec.Cmd {
	path, err := os.Executable()
	if err != nil {
		path = os.Args[0]
	}
	return exec.Command(path, "snapshot", "scratch")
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
