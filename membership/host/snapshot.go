package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/membership"
)

const (
	// recordSuffix ends the name of a snapshot's record: a file that has its operation, and what was verified.
	recordSuffix = ".operation"
	// MaxSnapshots limits how many snapshots a host reports.
	MaxSnapshots = 16
)

// saveSnapshot saves a snapshot and its record for the order's operation, unless that has one already.
func (s *Server) saveSnapshot(ctx context.Context, o Order) error {
	have, err := Snapshots(s.options.Snapshots)
	if err != nil {
		return newFailure(membership.SnapshotFailed, "%w", err)
	}
	if slices.ContainsFunc(have, func(f fitness.SnapshotFacts) bool { return f.Operation == o.Operation }) {
		return nil
	}
	s.files.MarkCrashPoint("save", "snapshot")
	got, err := s.options.Save(ctx, o.Operation)
	if err != nil {
		return newFailure(membership.SnapshotFailed, "%w", err)
	}
	got.Operation = o.Operation
	d := durable.Folder{Path: filepath.Dir(got.File), Before: s.files.Before}
	if err := d.WriteJSON(filepath.Base(got.File)+recordSuffix, got); err != nil {
		return newFailure(membership.SnapshotFailed, "%w", err)
	}
	return removeOrphanedRecords(d.Path)
}

// removeOrphanedRecords removes the records of snapshots that were pruned.
func removeOrphanedRecords(dir string) error {
	names, err := listSnapshotRecords(dir)
	for _, n := range names {
		file := filepath.Join(dir, strings.TrimSuffix(n, recordSuffix))
		if _, gone := os.Lstat(file); errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, n)))
		}
	}
	return err
}

// Snapshots lists the snapshots that were saved for operations and still have their verified size. It returns at
// most MaxSnapshots, the newest first, and skips those whose record cannot be read.
func Snapshots(dir string) ([]fitness.SnapshotFacts, error) {
	names, err := listSnapshotRecords(dir)
	if err != nil {
		return nil, err
	}
	var out []fitness.SnapshotFacts
	for _, n := range names {
		var f fitness.SnapshotFacts
		if _, err := (durable.Folder{Path: dir}).ReadJSON(n, &f); err != nil || f.Operation == "" {
			continue
		}
		file := filepath.Join(dir, strings.TrimSuffix(n, recordSuffix))
		if info, err := os.Stat(file); err != nil || info.Size() != f.Size {
			continue
		}
		f.File = file // the directory may have been moved
		if out = append(out, f); len(out) == MaxSnapshots {
			break
		}
	}
	return out, nil
}

// Held returns the paths of the snapshots that were saved for the open operations, for snapshots.Archive.Held.
// They must not be pruned.
func Held(dir string, open ...string) ([]string, error) {
	all, err := Snapshots(dir)
	if err != nil {
		return nil, err
	}
	var held []string
	for _, f := range all {
		if slices.Contains(open, f.Operation) {
			held = append(held, f.File)
		}
	}
	return held, nil
}

// listSnapshotRecords returns the file names of the snapshots' records, the newest first. It sorts by name,
// which begins with the time.
func listSnapshotRecords(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("host: list snapshots: %w", err)
	}
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), recordSuffix) && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(b, a) })
	return names, nil
}
