package recovery

import (
	"context"
	"errors"
	"strings"

	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

// RestoreDirectory makes a new data directory from a backup, in one step. It needs no client and no state.
type RestoreDirectory struct {
	Backup   *backupfile.Backup
	Options  snapshots.RestoreOptions
	Progress fleet.Progress
}

// Prepare verifies the backup. One without a checksum needs a confirmation.
func (a *RestoreDirectory) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[snapshots.Restored], err error) {
	defer a.Progress.IfSlow("Verifying the snapshot")()
	b, o := a.Backup, a.Options
	facts, err := snapshots.PlanRestore(ctx, b.Path, o)
	if err != nil {
		return p, nil, b.Explain(err)
	}
	o.Verified, o.IsOwnCopy = facts, b.Bundle != nil
	doubt, err := b.CheckRestorable(ctx)
	if err != nil && !errors.Is(err, bundle.ErrDamaged) { // only a whole fleet needs the other files of a bundle
		return p, nil, err
	}

	var report strings.Builder
	view.PrintWarnings(&report, facts)
	view.PrintDoubt(&report, doubt)
	if facts.NoChecksum {
		p.Phrase = founding.NoChecksum
		o.Confirm = func(snapshots.Facts) error { return nil } // the caller has asked for the phrase
	}
	p.Report, p.Digest = report.String(), action.Digest(p.Phrase, facts.Revision, facts.HashKV)
	return p, func() (snapshots.Restored, error) {
		defer a.Progress.IfSlow("Restoring the snapshot")()
		made, err := snapshots.Restore(ctx, b.Path, o)
		return made, b.Explain(err)
	}, nil
}
