package founding

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"suffrage/internal/datastore/offline"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// Sources of a reset, besides the path of a snapshot.
const (
	Latest = "latest" // the newest snapshot in Founder.Snapshots
	Own    = "own"    // this host's own datastore
)

// NoChecksum is what the owner confirms for a backup without a checksum.
const NoChecksum = "no checksum"

// ErrNoSource means that there is no usable snapshot or datastore to reset from.
var ErrNoSource = errors.New("founding: nothing to reset from")

// ResetOptions say what the new cluster begins with.
type ResetOptions struct {
	// From is a path, Latest or Own.
	From string
	// Aside allows the reset to move this host's datastore aside. Own implies it.
	Aside bool
	// Bump is how far the revision is raised. 0 means snapshots.DefaultBump.
	Bump int64
}

// PlanReset surveys all hosts, and plans a reset on this one. It verifies the whole snapshot, and
// changes nothing.
func (f Founder) PlanReset(ctx context.Context, o ResetOptions) (Plan, error) {
	p, local, err := f.planResetWithoutSource(ctx, o)
	if err != nil || len(p.Refusals) > 0 {
		return p, err
	}
	if p.GoesOn && local.Datastore {
		p.From = local.Record.From // it is in place, and only has to be completed
		return p, nil
	}
	return p, f.resolveSource(ctx, &p, o.From, local)
}

// planResetWithoutSource surveys all hosts and plans a reset, but does not read the snapshot. It also
// returns this host's state.
func (f Founder) planResetWithoutSource(ctx context.Context, o ResetOptions) (Plan, host.Standing, error) {
	s, err := f.surveyHosts(ctx)
	if err != nil {
		return Plan{}, s.Local, err
	}
	record := findInterrupted(s.Local, host.ByReset)
	p := Plan{
		By: host.ByReset, Host: f.Host, Members: map[string]string{f.Host: f.Look.Self}, Silent: s.Silent(),
		Token: newToken(), GoesOn: record != nil, bump: o.Bump, Aside: s.Local.Datastore && record == nil,
	}
	if record != nil {
		p.Token, p.Members = record.Token, record.Members
	}
	if err := p.computeIDs(); err != nil {
		return Plan{}, s.Local, err
	}
	p.Replaces = s.Replaced(p.Cluster)
	for _, other := range s.Others {
		if other.Standing != nil && other.Standing.Datastore {
			p.Stopped = append(p.Stopped, other.Host)
		}
	}
	p.Confirm = "reset to " + f.Host
	if len(p.Silent) > 0 {
		p.Confirm += "; etcd is dead on " + strings.Join(p.Silent, ",")
	}
	p.setRefusals(ResetRefusals(s, o.Aside || o.From == Own))
	return p, s.Local, nil
}

// resolveSource writes into the plan which snapshot or datastore the reset starts from. It verifies a
// snapshot, and checks that the disk has room.
func (f Founder) resolveSource(ctx context.Context, p *Plan, from string, local host.Standing) error {
	switch from {
	case Own:
		if !local.Datastore {
			return fmt.Errorf("%w: there is no datastore in %s%s", ErrNoSource, f.Datastore, asideHint(local))
		}
		p.From = Own
		return snapshots.Room(f.Datastore, 0)
	case Latest:
		newest, err := snapshots.Latest(f.Snapshots)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoSource, err)
		}
		from = newest.Path
	}
	var err error
	if p.From, err = filepath.Abs(from); err != nil {
		return fmt.Errorf("founding: %w", err)
	}
	facts, err := snapshots.Verify(ctx, p.From)
	if err != nil {
		return err
	}
	if backup, _ := snapshots.SplitEntry(p.From); p.Aside && isBackupInside(backup, facts.Entry, f.Datastore) {
		return fmt.Errorf("%w: %s is in this host's datastore, which the reset moves aside: use --from own, or copy it elsewhere first", ErrNoSource, p.From)
	}
	if p.Snapshot = &facts; facts.NoChecksum {
		p.Confirm += "; " + NoChecksum
	}
	return snapshots.Room(f.Datastore, facts.Size)
}

// isBackupInside reports whether the database of a backup is a file in dir.
func isBackupInside(backup, entry, dir string) bool {
	file, err := filepath.EvalSymlinks(filepath.Join(backup, entry))
	if err != nil { // the entry is in an archive
		file, _ = filepath.EvalSymlinks(backup)
	}
	dir, err = filepath.EvalSymlinks(dir)
	return err == nil && strings.HasPrefix(file, dir+"/")
}

// asideHint returns advice for an error if a datastore was moved aside on this host, and otherwise "".
func asideHint(local host.Standing) string {
	if len(local.Aside) == 0 {
		return ""
	}
	return fmt.Sprintf("; one was moved aside to %s: if that was an interrupted reset, its copy is the newest snapshot: --from latest", local.Aside[len(local.Aside)-1].Path)
}

// Reset makes the datastore of the planned cluster. It surveys the hosts again at its start, and once
// more before it moves anything. It returns ErrChanged if the plan is out of date. step gets progress.
func (f Founder) Reset(ctx context.Context, p Plan, o ResetOptions, step func(string)) (Plan, error) {
	again, err := f.PlanReset(ctx, o)
	if err != nil {
		return p, err
	}
	if !p.isConfirmedBy(again) || p.From != again.From {
		return again, ErrChanged
	}
	if p.From == Own {
		step("copying this host's datastore to " + f.Snapshots + ", and reading it to its end")
		saved, err := offline.Rescue(ctx, f.Datastore, f.Host, f.Snapshots, step)
		if err != nil {
			return p, fmt.Errorf("%w; nothing was moved: begin with a snapshot: --from latest", err)
		}
		p.From, p.Snapshot = saved.Path, &saved.Facts
		if err := snapshots.Room(f.Datastore, saved.Size); err != nil {
			return p, err
		}
	}
	making, err := f.lockAndRecheck(ctx, func(l host.Standing) []membership.Refusal {
		if !p.GoesOn && l.Datastore != p.Aside {
			// Make would take a new datastore for its own, and mark it as the new cluster's.
			return []membership.Refusal{newRefusal(membership.DatastorePresent, f.Host, "look again", "a datastore has come or gone here since it was looked at")}
		}
		return localResetRefusals(f.Host, l, o.Aside || o.From == Own)
	})
	if err != nil {
		return p, err
	}
	defer making.Close()
	// To read and copy a datastore takes minutes, in which other hosts may have come
	// back. Once this reset is recorded, their members ask for it before they start.
	if again, _, err = f.planResetWithoutSource(ctx, o); err != nil {
		return p, err
	}
	noChecksum := p.Snapshot != nil && p.Snapshot.NoChecksum
	if noChecksum { // this plan did not read the backup
		again.Confirm += "; " + NoChecksum
	}
	if !p.isConfirmedBy(again) {
		return again, ErrChanged
	}
	if p.Aside {
		step("moving the datastore aside")
		local, err := host.StandingOf(f.Data, f.Datastore, Identity)
		if err != nil {
			return p, err
		}
		if p.AsideAs, err = making.Aside(local.Member); err != nil {
			return p, err
		}
	}
	return p, making.Make(p.clusterRecord(), func(dir string) error {
		step("making the datastore of cluster " + p.Cluster + " from " + p.From)
		options := snapshots.RestoreOptions{Dir: dir, Name: f.Host, Cluster: p.Members, Token: p.Token, Bump: p.bump}
		if noChecksum {
			options.Confirm = func(snapshots.Facts) error { return nil } // the plan's text was confirmed
		}
		made, err := snapshots.Restore(ctx, p.From, options)
		p.Revision = made.Revision
		return err
	})
}
