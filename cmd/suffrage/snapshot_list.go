package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/backup"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/view"
	"suffrage/snapshots"
)

func newSnapshotListCmd() *cobra.Command {
	var dir string
	var verify bool
	c := &cobra.Command{
		Use:   "list",
		Short: "List snapshots and backups in all places, newest first",
		Long: `Lists this host's snapshots, those that K3s saved here, and the bundles on all
hosts and in S3. It notes each place that it cannot read. To name a file in
another place, write HOST:FILE or the bucket's URL/FILE.

The column CHECKED shows whether a file is intact:
  when saved  it was intact when it was saved, and was not read now
  now         it is intact; --verify has just read all of it
  no          Suffrage did not name this file, and did not read it now
  BAD         it is damaged or incomplete; the reason is below the table

Exit codes: 0 listed; 1 the directory could not be read, or --verify found a bad
file; 2 wrong arguments or settings.`,
		Example: `  suffrage snapshot list
  suffrage snapshot list --dir /mnt/backup --verify
  suffrage snapshot list --dir https://s3.example.org/bucket/folder
  suffrage snapshot list -o json | jq -r '.[0].path'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			dir, files, err := listSnapshots(c, dir)
			if err != nil {
				return err
			}
			if verify {
				defer noteSlow(c, fmt.Sprintf("Reading %d files", len(files)))()
			}
			for i, f := range files {
				if verify && !setup.IsRemote(f.Path) {
					if files[i], err = f.Check(c.Context()); err != nil {
						return err
					}
				}
			}
			err = printResult(c, append([]snapshots.File{}, files...), func(w io.Writer) { view.PrintSnapshots(w, dir, files) }) // never null
			if err == nil && verify && slices.ContainsFunc(files, func(f snapshots.File) bool { return f.State == snapshots.StateBad }) {
				err = &exitError{code: exitFailed}
			}
			return err
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "list only this directory, or the bucket with this URL")
	c.Flags().BoolVar(&verify, "verify", false, "read every snapshot on this host and check it")
	return c
}

// listSnapshots lists one place, or all. It also returns the first one.
func listSnapshots(c *cobra.Command, dir string) (first string, files []snapshots.File, err error) {
	defer noteSlow(c, "Waiting for the other places (timeout 10s)")()
	switch {
	case backup.IsURL(dir):
		files, err = setup.ListBucket(c.Context(), configPath(c), dir)
		return dir, files, err
	case dir != "":
		files, err = snapshots.List(dir)
		return dir, files, err
	}
	s, err := settings.Load(configPath(c))
	if err == nil {
		files, err = snapshots.List(s.Snapshots.Dir)
	}
	if err != nil {
		return "", nil, err
	}
	more, unread := setup.ListElsewhere(c.Context(), s)
	for _, err := range unread {
		progressOf(c).Printf("%s", view.Wrap("note: not listed: "+err.Error(), ""))
	}
	return s.Snapshots.Dir, append(files, more...), nil
}
