package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/service/backup"
	"suffrage/internal/show/view"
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
  when saved   it was intact when it was saved, and was not read now
  now          it is intact; --verify has just read all of it
  no checksum  --verify has read all of it, but it has no checksum to compare
  not checked  --verify did not read it; the reason is below the table
  no           Suffrage did not name this file, and did not read it now
  SUSPECT      it may not restore the cluster; the reason is below the table
  BAD          it is damaged or incomplete; the reason is below the table

--verify reads the backups on this host, and with --key also its bundles. With
--dir it has to read every backup in that place, and at least one.

Exit codes: 0 listed; 1 the directory could not be read, or --verify found a bad
file or could not read one that it had to; 2 wrong arguments or settings.`,
		Example: `  suffrage snapshot list
  suffrage snapshot list --dir /mnt/backup --verify
  suffrage snapshot list --dir https://s3.example.org/bucket/folder
  suffrage snapshot list -o json | jq -r '.[0].path'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			first, files, err := listSnapshots(c, dir)
			if err != nil {
				return err
			}
			passed := true
			if verify {
				if passed, err = verifyListed(c, files, dir != ""); err != nil {
					return err
				}
			}
			err = printResult(c, append([]snapshots.File{}, files...), func(w io.Writer) { view.PrintSnapshots(w, first, files) }) // never null
			if verify && !slices.ContainsFunc(files, func(f snapshots.File) bool {
				return f.State == snapshots.StateVerified || f.State == snapshots.StateBad
			}) {
				progressOf(c).Printf("not checked: no backup was read")
				passed = passed && dir == ""
			}
			if err == nil && !passed {
				err = &exitError{code: exitFailed}
			}
			return err
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "list only this directory, or the bucket with this URL")
	c.Flags().BoolVar(&verify, "verify", false, "read every snapshot on this host and check it")
	c.Flags().String("key", "", "file with the private key for --verify to read bundles, or - for stdin")
	return c
}

// verifyListed notes in each file what it found. It fails a file that is bad, and a backup that it had to
// read and could not. With all that is every backup. Otherwise those elsewhere and locked ones are exempt.
func verifyListed(c *cobra.Command, files []snapshots.File, all bool) (passed bool, err error) {
	opener, hasKey := backupOpener(c, os.TempDir()), c.Flag("key").Value.String() != ""
	errLocked := errors.New("it is encrypted: add --key FILE")
	if !hasKey {
		opener.Key = func() (bundle.Key, error) { return bundle.Key{}, errLocked }
	} else if _, err := opener.Key(); err != nil {
		return false, err
	}
	defer noteSlow(c, "Reading "+text.Count(len(files), "file"))()
	passed = true
	for i, f := range files {
		var facts snapshots.Facts
		exempt := false
		switch remote := backupfile.IsRemote(f.Path); {
		case remote && !all:
			exempt, err = true, advice.Errorf("it is not on this host: give its name to %s", advice.Run("suffrage snapshot verify"))
		case remote && !hasKey && strings.HasSuffix(f.Path, ".age"): // a download would prove nothing
			err = errLocked
		default:
			var doubt snapshots.Doubt
			facts, doubt, err = verifyFile(c.Context(), opener, f.Path)
			f.Doubt = cmp.Or(doubt, f.Doubt)
			exempt = f.IsUnrelated(err) || errors.Is(err, errLocked) && !all
		}
		if c.Context().Err() != nil {
			return false, context.Cause(c.Context())
		}
		if errors.Is(err, bundle.ErrDamaged) {
			f.State, f.Problem = snapshots.StateBad, err.Error()
		} else {
			f = f.Checked(facts, err)
		}
		files[i], passed = f, passed && f.State != snapshots.StateBad && (err == nil || exempt)
	}
	return passed, nil
}

func verifyFile(ctx context.Context, opener backupfile.Opener, path string) (facts snapshots.Facts, doubt snapshots.Doubt, err error) {
	b, err := opener.Open(ctx, path)
	if err != nil {
		return facts, "", err
	}
	defer b.Close()
	if facts, err = snapshots.Verify(ctx, b.Path); err != nil {
		return facts, "", b.Explain(err)
	}
	doubt, err = b.CheckRestorable(ctx)
	return facts, doubt, err
}

// listSnapshots lists one place, or all. It also returns the first one.
func listSnapshots(c *cobra.Command, dir string) (first string, files []snapshots.File, err error) {
	defer noteSlow(c, "Waiting for the other places (timeout 10s)")()
	switch {
	case backup.IsURL(dir):
		files, err = backupfile.ListBucket(c.Context(), configPath(c), dir)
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
	offerK3sBucket(c, s)
	more, unread := backupfile.ListElsewhere(c.Context(), s)
	for _, err := range unread {
		progressOf(c).Printf("%s", view.Wrap("note: not listed: "+err.Error(), ""))
	}
	return s.Snapshots.Dir, append(files, more...), nil
}
