package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/datastore/database"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view/dbview"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// RepairDatabase makes room in a full database and clears its alarm.
//
// It runs in the caller's process. No controller can begin a step while etcd refuses writes.
type RepairDatabase struct {
	Actor
	// SnapshotDir gets a snapshot first, unless it is empty.
	SnapshotDir string
	// Record adds the repair to the fleet's history.
	Record bool
	// Force defragments even while another voter is in maintenance, shuts down or is cut off.
	Force bool
	// shown is the last plan, if there was one.
	shown database.Plan
}

// Prepare reads no state, because that needs the Lease. The commit returns no error if the keys themselves fill the
// quota. The result then shows them.
func (a *RepairDatabase) Prepare(ctx context.Context, f *fleet.Client, _ StateFunc) (p Preview, _ Commit[dbview.Repair], err error) {
	c, err := f.Database(ctx)
	if err != nil {
		return p, nil, dbview.AdviseOnRestarts(err, f.Settings, withK3sHosts(ctx, f, membership.View{}))
	}
	defer c.Close()
	plan, err := c.Plan(ctx)
	if errors.Is(err, database.ErrNotFull) {
		return p, nil, cmp.Or(checkAbsentServers(ctx, f, c.View, plan), ErrNothingToDo)
	} else if err != nil {
		return p, nil, dbview.AdviseOnRestarts(fmt.Errorf("nothing was changed: %w", err), f.Settings, withK3sHosts(ctx, f, c.View))
	}
	compacts := plan.DropTo > 0
	if compacts && a.shown.DropTo > 0 { // a second plan drops no more history than the operator has seen
		plan.DropFrom, plan.DropTo = a.shown.DropFrom, a.shown.DropTo
	}
	a.shown = plan
	p = Preview{
		Report:   dbview.RepairPlan(plan, a.SnapshotDir, f.Key != nil) + ReadPauseNote(ctx, f),
		Question: "No key is deleted.",
		Digest:   Digest(plan.Full, compacts, slices.Sorted(slices.Values(plan.Absent)), a.SnapshotDir),
	}
	return p, func() (dbview.Repair, error) {
		r, err := a.runRepair(ctx, f, plan)
		if err != nil && plan.Full && ctx.Err() == nil {
			err = dbview.AdviseOnRestarts(err, f.Settings, withK3sHosts(ctx, f, c.View))
		}
		return r, err
	}, nil
}

// checkAbsentServers returns an error if the repair cannot reach a full K3s server.
func checkAbsentServers(ctx context.Context, f *fleet.Client, v membership.View, plan database.Plan) error {
	if len(plan.Absent) == 0 {
		return nil
	}
	if v = withK3sHosts(ctx, f, v); len(v.StoppedByQuota()) == 0 {
		return nil
	}
	err := fmt.Errorf("nothing was changed: etcd does not answer on %s, and the other members have room", strings.Join(plan.Absent, ", "))
	return dbview.AdviseOnRestarts(err, f.Settings, v)
}

// withK3sHosts adds the reports of the agents beside K3s to a view. They know the databases while etcd is down.
func withK3sHosts(ctx context.Context, f *fleet.Client, v membership.View) membership.View {
	if f.Key != nil && f.Settings.Distro().Embedded {
		defer f.Progress.IfSlow("Asking the agents")()
		in, _ := f.NewGatherer(nil).Gather(ctx) // without hosts, the advice is more general
		v.At, v.Hosts = in.Now, in.View.Hosts
	}
	return v
}

// runRepair carries a plan out, and adds the repair to the history.
func (a *RepairDatabase) runRepair(ctx context.Context, f *fleet.Client, plan database.Plan) (r dbview.Repair, err error) {
	c, err := f.Database(ctx)
	if err != nil {
		return r, err
	}
	defer c.Close()
	done, err := c.Repair(ctx, database.Repair{Plan: plan, By: a.By, SnapshotDir: a.SnapshotDir, Force: a.Force})
	if errors.Is(err, database.ErrNoSnapshot) {
		return r, fmt.Errorf("nothing was changed, because %w; choose another place with --snapshot-dir, or add --no-snapshot", err)
	} else if errors.Is(err, database.ErrUnsafe) {
		return r, fmt.Errorf("the repair stopped, because %w; run the same command again when that is over, or add --force", err)
	} else if err != nil {
		return r, fmt.Errorf("the repair stopped: %w; to continue, run the same command again", err)
	}
	var prefixes []database.Prefix
	if !done.Writable {
		if prefixes, err = c.Prefixes(ctx, 10); err != nil {
			f.Progress.Printf("warning: %v", err)
		}
	} else if a.Record {
		if err := f.Call(ctx, func(ctx context.Context) error { return etcd.SaveLogEntry(ctx, f.KV, a.historyEntry("db repair")) }); err != nil {
			f.Progress.Printf("warning: the history does not show this repair: %v", err)
		}
	}
	v := c.View
	if !done.Writable || len(plan.Absent) > 0 {
		v = withK3sHosts(ctx, f, v)
	}
	return dbview.NewRepair(f.Settings, done, prefixes, v), nil
}
