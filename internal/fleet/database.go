package fleet

import (
	"context"
	"time"

	"suffrage/internal/datastore/database"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// Database observes etcd and connects to each member. It needs neither the Lease nor an API server, because
// a full database stops both.
func (f *Client) Database(ctx context.Context) (*database.Cluster, error) {
	defer f.Progress.IfSlow("Waiting for etcd")()
	var v membership.View
	ob := etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Observe(ctx)
	ob.Fill(&v)
	if ob.Error == "" {
		call, cancel := f.Limit(ctx)
		v.Data, _ = etcd.LoadData(call, f.KV) // else the growth is unknown
		cancel()
	}
	c, err := database.Open(f.Settings.Etcd, ob, v, f.CallTimeout(), f.Progress)
	if err == nil {
		c.Inputs, c.HashKeys = f.repairInputs, f.keysHasher()
	}
	return c, err
}

// SnapshotSource returns a host's voter, with what it takes to compare its snapshot with the other voters.
func (f *Client) SnapshotSource(ob etcd.Observation, host string) (snapshots.Source, error) {
	src, err := snapshots.SourceOf(ob, f.Settings.Etcd, host)
	src.HashKeys = f.keysHasher()
	return src, err
}

// keysHasher returns nil if this client has no key for the agents.
func (f *Client) keysHasher() etcd.KeysHasher {
	if f.Key == nil {
		return nil
	}
	return f.Agents.HashKeys
}

// repairInputs asks the agents, and reads from etcd itself which host is in maintenance. A gathering leaves
// that out if the API server does not answer.
func (f *Client) repairInputs(ctx context.Context) (in membership.Inputs, err error) {
	if f.Key != nil {
		if in, err = f.NewGatherer(nil).Gather(ctx); err != nil {
			return in, err
		}
	}
	err = f.Call(ctx, func(ctx context.Context) (err error) {
		in.Downtime, in.StandbysDown, err = etcd.LoadDowntimes(ctx, f.KV)
		return err
	})
	return in, err
}

// RepairUnattended repairs a full database if the conditions for doing that unasked hold. Otherwise the error says why not.
func (f *Client) RepairUnattended(ctx context.Context, progress Progress) (r membership.UnattendedRepair, err error) {
	c, err := f.Database(ctx)
	if err != nil {
		return r, err
	}
	defer c.Close()
	c.Inputs, c.Progress = f.unattendedInputs(), progress
	done, err := c.RepairUnattended(ctx, database.Unattended{Host: f.Settings.Host, SnapshotDir: f.Settings.Snapshots.Dir, Patience: time.Minute})
	r = membership.UnattendedRepair{At: time.Now().UTC(), Host: f.Settings.Host, Snapshot: done.Snapshot}
	for _, m := range done.Members {
		r.Before, r.Size = max(r.Before, m.Before), max(r.Size, m.Size)
	}
	return r, err
}

// unattendedInputs gathers with the API server if it answers. A full database may have stopped it. Then the mode and
// the maintenance still come from etcd.
func (f *Client) unattendedInputs() func(context.Context) (membership.Inputs, error) {
	g, whole, etcdOnly := f.NewGatherer(nil), f.newStore(nil), f.newStore(nil)
	etcdOnly.nodes, etcdOnly.sharedLease, etcdOnly.removesByNode = nil, nil, false
	return func(ctx context.Context) (membership.Inputs, error) {
		g.Book = whole
		in, err := g.Gather(ctx)
		f.addUpgrades(ctx, &in.View)
		if err != nil || in.View.Error == "" || f.Nodes == nil {
			return in, err
		}
		g.Book = etcdOnly
		return g.Gather(ctx)
	}
}

// isFull reports whether etcd has raised an alarm.
func (f *Client) isFull(ctx context.Context) bool {
	ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
	defer cancel()
	list, err := f.KV.AlarmList(ctx)
	return err == nil && len(list.Alarms) > 0
}
