package control

import (
	"context"
	"slices"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// defragmentVoter puts a voter into maintenance and defragments it. delivered is false if etcd was not
// called.
//
// The Lease is free during the call, because its renewal could go to the blocked member. The maintenance
// lock keeps other work away until the member is healthy again, also after a failure.
func (c *Rollouts) defragmentVoter(ctx context.Context, m *Maintainer, r rollout.Rollout,
	want membership.Downtime) (delivered bool, err error) {
	var member membership.Member
	_, err = m.Down(ctx, want, r.For.Std(), func(_ context.Context, _ *Operator, in membership.Inputs, d membership.Downtime) error {
		i := slices.IndexFunc(in.View.Members, func(m membership.Member) bool { return m.ID == d.Member })
		if i < 0 { // it has just lost its vote, and the next round skips it
			return &NeededError{Host: d.Host, At: in.Now}
		}
		member = in.View.Members[i]
		return nil
	})
	if err != nil {
		return false, err
	}
	// This write also proves that the controller still leads.
	if c.updateIfRunning(ctx, r.ID, func(r rollout.Rollout) rollout.Rollout { return r.Defragmenting(want.Host) }) != nil {
		return false, nil // a later round tries again
	}
	call, cancel := context.WithTimeout(ctx, r.For.Std())
	defer cancel()
	failed := ""
	if err := c.Defragment(call, member); err != nil {
		failed = clipError(err)
	}
	// If this write fails, the size of the file decides.
	_ = c.updateIfRunning(ctx, r.ID, func(r rollout.Rollout) rollout.Rollout { return r.Defragmented(want.Host, failed) })
	return true, nil
}
