package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/rules/agreement"
	"suffrage/internal/rules/retention"
	"suffrage/membership"
	"suffrage/snapshots"
)

// Repair is one run of a confirmed plan. Every step can be repeated, so a second run completes an
// interrupted one. It deletes no key.
type Repair struct {
	Plan Plan
	// By is shown to another repair that waits.
	By string
	// SnapshotDir gets a snapshot before any history is dropped. If it is empty, none is saved.
	SnapshotDir string
	// Force defragments even while another voter is in maintenance, shuts down or is cut off.
	Force bool
}

// Repaired is what a repair did.
type Repaired struct {
	Plan     Plan   `json:"plan"`
	Snapshot string `json:"snapshot,omitempty"`
	// Members are those that answered.
	Members []RepairedMember `json:"members"`
	// Writable is set if etcd accepts writes again.
	Writable bool `json:"writable"`
}

// RepairedMember has the sizes of one member's database in bytes.
type RepairedMember struct {
	Name   string `json:"name"`
	Before int64  `json:"size_before"`
	Size   int64  `json:"size"`
	InUse  int64  `json:"in_use"`
	// Quota is 0 if etcd does not report it.
	Quota int64 `json:"quota"`
	Room  bool  `json:"room"`
	// Obstacle is why it was not defragmented.
	Obstacle string `json:"obstacle,omitempty"`
}

// slowCallTimeout bounds a compaction or a defragmentation. They take minutes for 8 GiB on a slow disk.
const slowCallTimeout = time.Hour

// Repair carries out the plan. If there is still no room afterwards, the alarm stays and there is no error.
func (c *Cluster) Repair(ctx context.Context, r Repair) (Repaired, error) {
	done := Repaired{Plan: r.Plan, Members: []RepairedMember{}}
	l := c.newLock(r.By)
	err := l.runLocked(ctx, c.reportLockWait, func() error { return c.runRepairSteps(ctx, r, l, &done) })
	return done, err
}

// newLock returns a repair lock in this cluster. Its calls time out early enough to try another voter
// before the lock expires.
func (c *Cluster) newLock(who string) *repairLock {
	return newRepairLock(&clusterRoles{c.respondingVoters(), min(c.Timeout, lockTimeout/5)}, who)
}

// reportLockWait tells the owner whose repair holds the lock.
func (c *Cluster) reportLockWait(who string) {
	c.reportProgress("Waiting for the repair by %s; if it is dead, this takes %v", who, lockTimeout)
}

// runRepairSteps frees space as planned, and clears the alarm if every member then has room. It writes
// the results into done. The caller holds the lock.
func (c *Cluster) runRepairSteps(ctx context.Context, r Repair, l *repairLock, done *Repaired) (err error) {
	var full []string
	if r.Plan.Full { // another repair may have made room meanwhile
		if full, err = c.findFullMembers(ctx); err != nil {
			return err
		}
	}
	before, obstacles := slices.Clone(c.members), map[string]string{}
	if r.Plan.DropTo > 0 && (!r.Plan.Full || len(full) > 0) {
		if r.SnapshotDir != "" {
			if done.Snapshot, err = c.saveSnapshot(ctx, r.SnapshotDir); err != nil {
				return err
			}
		}
		if err := c.compactHistory(ctx, r.Plan.DropTo); err != nil {
			return err
		}
		if r.Plan.Full {
			if err := c.defragmentMembers(ctx, l, r.Force, obstacles); err != nil {
				return err
			}
		}
	}
	if r.Plan.Full {
		full, err = c.findFullMembers(ctx)
	} else {
		err = c.refreshSizes(ctx)
	}
	if err != nil {
		return err
	}
	for i, m := range c.members {
		if m.Responding {
			room := !slices.Contains(full, m.ID)
			done.Members = append(done.Members, RepairedMember{m.Label(), before[i].DBSize, m.DBSize, m.DBInUse, m.Quota, room, obstacles[m.ID]})
		}
	}
	if r.Plan.Full && len(full) == 0 {
		if err := c.guard(ctx); err != nil {
			return err
		}
		if err = l.renew(ctx); err == nil {
			err = c.clearNoSpaceAlarms(ctx)
		}
	}
	done.Writable = err == nil && len(full) == 0
	return err
}

// ErrNoSnapshot is wrapped by the error of a snapshot that failed. Nothing was changed then.
var ErrNoSnapshot = errors.New("no snapshot was saved")

// saveSnapshot saves a snapshot of one voter in dir, of a follower if possible. It passes over voters whose data differ.
func (c *Cluster) saveSnapshot(ctx context.Context, dir string) (path string, err error) {
	voters := c.respondingVoters()
	differs := func(m member) bool { return agreement.Of(c.View.Data, m.ID) == agreement.Differs }
	if sound := slices.DeleteFunc(slices.Clone(voters), differs); len(sound) > 0 {
		voters = sound
	}
	for _, m := range voters {
		c.reportProgress("Saving a snapshot of %s (%s)", m.Label(), formatBytes(m.DBSize))
		src := snapshots.Source{Host: cmp.Or(m.Host, m.ID), Member: m.ID, Etcd: m.config, Cluster: c.observation, HashKeys: c.HashKeys}
		saved, err := snapshots.Archive{Dir: dir}.Save(ctx, src, retention.Operation, nil)
		if err != nil {
			return "", fmt.Errorf("%w: %w", ErrNoSnapshot, err)
		}
		if path = saved.Path; saved.Doubt == "" {
			break
		}
		c.reportProgress("That snapshot is suspect, because %s", saved.Doubt.Reason())
	}
	return path, nil // a suspect one must not keep a full database from its repair
}

// compactHistory drops the history before a revision, and waits until every responding voter has done
// so. One call compacts all members, but waits only for the member that got it. The others refuse their
// calls as already done, but they wait too (updateCompactRev in server/storage/mvcc).
func (c *Cluster) compactHistory(ctx context.Context, revision int64) error {
	c.reportProgress("Compacting to revision %d", revision)
	for _, m := range c.respondingVoters() {
		err := m.callWithTimeout(ctx, slowCallTimeout, "compact", func(ctx context.Context) error {
			_, err := m.Compact(ctx, revision, clientv3.WithCompactPhysical())
			return ignoreError(err, rpctypes.ErrCompacted)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// defragmentMembers defragments each member that lacks room or can shrink by a quarter, the leader last.
// It notes in obstacles why it had to skip one. A member keeps voting meanwhile, but serves nothing. So
// all must answer before the next one starts.
func (c *Cluster) defragmentMembers(ctx context.Context, l *repairLock, force bool, obstacles map[string]string) error {
	for i := range c.members {
		full, err := c.findFullMembers(ctx)
		if err != nil {
			return err
		}
		m := c.members[i]
		worthwhile := slices.Contains(full, m.ID) || m.DBInUse <= m.DBSize*3/4
		if !m.Responding || !worthwhile {
			continue
		}
		if err := c.guard(ctx); err != nil {
			return err
		}
		in, err := c.gatherInputs(ctx) // each time, because the snapshot takes space and a defragmentation takes minutes
		if err != nil {
			return err
		}
		h, _ := in.View.HostNamed(m.Host)
		if obstacles[m.ID] = findDefragObstacle(m.Member, h); obstacles[m.ID] != "" {
			continue
		}
		if refusals := membership.CanRepair(in, m.Member); len(refusals) > 0 && !force {
			return fmt.Errorf("%w to defragment %s: %s", ErrUnsafe, m.Label(), refusals[0])
		}
		c.reportProgress("Defragmenting %s (%s, of which %s are in use)", m.Label(), formatBytes(m.DBSize), formatBytes(m.DBInUse))
		if err := l.renew(ctx); err != nil {
			return err
		}
		// etcd would go on after Ctrl-C, so the lock must stay until the end.
		err = m.callWithTimeout(context.WithoutCancel(ctx), slowCallTimeout, "defragment", func(ctx context.Context) error {
			_, err := m.Defragment(ctx, m.config.Endpoints[0])
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ErrUnsafe is wrapped by the error of a repair that stopped because of another voter.
var ErrUnsafe = errors.New("it is not safe")

// gatherInputs returns the present state of the hosts, with the members that the repair began with.
func (c *Cluster) gatherInputs(ctx context.Context) (in membership.Inputs, err error) {
	if c.Inputs != nil {
		in, err = c.Inputs(ctx)
	}
	in.Now, in.View.Members = time.Now(), c.View.Members
	in.View.Error = "" // with K3s, a full database may stop the API server that has the marks
	return in, err
}

// clearNoSpaceAlarms clears every NOSPACE alarm, also those of absent or former members, and proves that writes pass.
func (c *Cluster) clearNoSpaceAlarms(ctx context.Context) error {
	c.reportProgress("Clearing the alarm")
	first := c.respondingVoters()[0]
	err := first.callWithTimeout(ctx, 2*c.Timeout, "clear the alarm", func(ctx context.Context) error {
		list, err := first.AlarmList(ctx)
		if err != nil {
			return err
		}
		for _, a := range list.Alarms {
			if a.Alarm == pb.AlarmType_NOSPACE {
				_, failed := first.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: a.MemberID, Alarm: a.Alarm})
				err = errors.Join(err, failed)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return c.checkWritable(ctx)
}

// checkWritable returns an error unless every responding voter accepts a write. It stores nothing.
func (c *Cluster) checkWritable(ctx context.Context) error {
	for _, m := range c.respondingVoters() {
		err := m.callWithTimeout(ctx, c.Timeout, "write", func(ctx context.Context) error {
			// etcd treats this as a write, although the put never happens.
			_, err := m.Txn(ctx).If(clientv3.Compare(clientv3.Version(checkKey), "<", 0)).Then(clientv3.OpPut(checkKey, "")).Commit()
			return ignoreError(err, rpctypes.ErrAuthOldRevision) // the lock outdates a JWT, and etcd checks the quota first
		})
		if err != nil {
			return err
		}
	}
	return nil
}
