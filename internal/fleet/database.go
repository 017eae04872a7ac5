package fleet

import (
	"context"

	"suffrage/internal/database"
	"suffrage/membership"
	"suffrage/membership/etcd"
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
		c.Inputs = f.repairInputs
	}
	return c, err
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

// isFull reports whether etcd has raised an alarm.
func (f *Client) isFull(ctx context.Context) bool {
	ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
	defer cancel()
	list, err := f.KV.AlarmList(ctx)
	return err == nil && len(list.Alarms) > 0
}
