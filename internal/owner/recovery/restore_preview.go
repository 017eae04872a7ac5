package recovery

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

// describePlan returns the preview that the operator reads before the confirmation.
func (r *restorer) describePlan(ctx context.Context, facts snapshots.Facts) string {
	source, lost := text.Line(r.From), "Everything written after that is lost."
	if facts.Entry != "" {
		source = facts.Entry + " in " + source
	}
	if b := r.state.Bundle; b != nil {
		source += ", saved " + view.Ago(b.Time, time.Now())
	}
	if r.From == founding.Own {
		source, lost = "its own datastore", "Writes that never reached this host are lost."
	}
	lines := []string{fmt.Sprintf("This creates a NEW fleet on %s from %s (revision %d, %d keys). %s",
		r.state.Host, source, facts.Revision, facts.Keys, lost)}
	lastWrite := offline.LastWrite(r.snapshotFile())
	lines = append(lines, describeLastWrite(lastWrite))
	if r.doubt != "" {
		lines = append(lines, view.WarnOfDoubt(r.doubt))
	}
	lines = append(lines, facts.Warnings()...)
	if facts.Auth && !r.keepsAuth() {
		lines = append(lines, "etcd's authentication is turned off, because this host's settings have no etcd.user. "+
			"Its users and roles stay. Every client needs a certificate of the new CA.")
	}
	if r.state.K3sUnit != "" {
		lines = append(lines, "K3s stops, restores the data itself, and starts as the only server.")
	} else {
		lines = append(lines, fmt.Sprintf("It gets a new CA, a new cluster ID and %s. This host is at %s.",
			text.Count(r.state.Voters, "voter"), r.state.Address))
	}
	if durable.Exists(r.s.Member.DataDir) || durable.Exists(r.s.HostList().List) {
		lines = append(lines, "This host's old datastore and keys are moved aside, and kept.")
	}
	if r.warnsOfProof || signReplacement(r.s) != nil {
		lines = append(lines, replacementWarning)
	}
	for i, line := range lines {
		lines[i] = view.Wrap(line, "")
	}
	if r.From == founding.Own || r.From == founding.Latest { // an owner who names a backup may want an earlier state
		lines = slices.Insert(lines, 2, r.describeNewerBackup(ctx, facts.Revision, lastWrite))
	}
	lines = append(lines, r.k3sNotes...)
	if len(r.state.Gone) > 0 { // last, because the owner confirms it
		lines = append(lines, view.Wrap("NOT ANSWERING: "+strings.Join(r.state.Gone, ", ")+". Check them yourself. "+
			"If etcd runs there behind a broken network, there will be two clusters with different data.", ""))
	}
	return strings.Join(lines, "\n")
}

// describeLastWrite says how old the data are.
func describeLastWrite(at time.Time) string {
	if at.IsZero() {
		return "The data do not show when they were last written."
	}
	return fmt.Sprintf("The last write with a timestamp was at %s, %s ago.", text.UTCMinute(at), text.Age(time.Since(at)))
}

// describeNewerBackup names the newest backup that has later writes than the data. It looks on this host, on the hosts
// that answer, and in the bucket.
func (r *restorer) describeNewerBackup(ctx context.Context, revision int64, lastWrite time.Time) string {
	defer r.Progress.IfSlow("Looking for a newer backup")()
	files, _ := snapshots.List(r.s.Snapshots.Dir) // lost hosts cannot answer, so the result says where it has looked
	elsewhere, _ := backupfile.ListElsewhere(ctx, r.s)
	files = slices.DeleteFunc(append(files, elsewhere...), func(f snapshots.File) bool {
		// An older backup with a higher revision is of a cluster that was restored since.
		return f.State == snapshots.StateBad || f.Doubt == snapshots.DataDiffer ||
			f.Revision <= revision || f.Time.Before(lastWrite.Truncate(time.Second))
	})
	if len(files) == 0 {
		return "No host or bucket that answers has a newer backup."
	}
	newest := slices.MaxFunc(files, func(a, b snapshots.File) int { return cmp.Compare(a.Revision, b.Revision) })
	restore := unfinished.WithConfig(advice.Sudo("suffrage init --from %s", text.Line(newest.Path)), r.Config)
	if filepath.Ext(newest.Path) == ".age" {
		restore = restore.With("--key", "KEY-FILE")
	}
	return fmt.Sprintf("A NEWER BACKUP has revision %d, and was saved %s ago.\n  → To restore that instead: %s",
		newest.Revision, text.Age(time.Since(newest.Time)), restore)
}
