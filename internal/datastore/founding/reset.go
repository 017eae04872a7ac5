package founding

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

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
	return f.planReset(ctx, o, snapshots.Facts{})
}

// planReset is PlanReset. It only hashes a snapshot that still has the facts of an earlier plan.
func (f Founder) planReset(ctx context.Context, o ResetOptions, earlier snapshots.Facts) (Plan, error) {
	p, local, err := f.planResetWithoutSource(ctx, o)
	if err != nil || len(p.Refusals) > 0 {
		return p, err
	}
	if p.GoesOn && local.Datastore {
		p.From = local.Record.From // it is in place, and only has to be completed
		return p, nil
	}
	return p, f.resolveSource(ctx, &p, o.From, local, earlier)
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
func (f Founder) resolveSource(ctx context.Context, p *Plan, from string, local host.Standing, earlier snapshots.Facts) error {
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
	facts, err := snapshots.Reverify(ctx, p.From, earlier)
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
