package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
)

// Plan is what a repair would do.
type Plan struct {
	// Full is set if etcd refuses writes. Otherwise the repair only compacts: a defragmentation then has to
	// wait for its turn, as suffrage db defrag does.
	Full bool `json:"full"`
	// The compaction drops the revisions from DropFrom to below DropTo. Both are 0 if there is room already.
	DropFrom int64 `json:"drop_from"`
	DropTo   int64 `json:"drop_to"`
	// Absent are the members that do not answer.
	Absent []string `json:"absent"`
}

// ErrNotFull means that there is nothing to repair.
var ErrNotFull = errors.New("the database is not full")

// Plan works out what a repair would do, and changes nothing. It returns ErrNotFull if no repair is
// needed.
func (c *Cluster) Plan(ctx context.Context) (Plan, error) {
	v, p := c.View, Plan{Absent: []string{}}
	if quorum := v.QuorumState(); quorum != membership.QuorumServing {
		return p, fmt.Errorf("a repair needs a quorum, but %s: start the voters that do not answer (docs/5-trouble/recovery.md)", quorum)
	}
	if v.Error != "" {
		return p, fmt.Errorf("etcd's members cannot be read: %s (docs/reference/refusals.md#membership-unknown)", v.Error)
	}
	if slices.ContainsFunc(v.Alarms, func(a membership.Alarm) bool { return a.Kind != "NOSPACE" }) {
		why, next := v.ExplainWriteFailure()
		return p, fmt.Errorf("%s, and a repair would not help: %s", why, next)
	}
	p.Full = len(v.Alarms) > 0
	nearlyFull := false
	for _, m := range v.Members {
		if !m.Responding {
			p.Absent = append(p.Absent, m.Label())
		}
		atQuota := m.Quota > 0 && m.DBSize+writeOverhead >= m.Quota
		p.Full = p.Full || atQuota
		nearlyFull = nearlyFull || m.NearlyFull()
	}
	if !p.Full && !nearlyFull {
		return p, ErrNotFull
	}
	if p.Full {
		full, err := c.findFullMembers(ctx)
		if err != nil {
			return p, err
		}
		if len(full) == 0 {
			return p, nil // the quota was raised, so the history can stay
		}
	}
	var err error
	p.DropFrom, p.DropTo, err = c.findRevisionRange(ctx)
	return p, err
}

// writeOverhead is what etcd adds to each write when it checks the quota (server/storage/quota.go).
const writeOverhead = 256

// checkKey is the key for test reads and test writes. It is never stored.
const checkKey = "/suffrage/check"

// findRevisionRange returns the oldest revision that is not compacted, and the present one. It finds the
// oldest by a binary search.
func (c *Cluster) findRevisionRange(ctx context.Context) (oldest, present int64, err error) {
	m := c.respondingVoters()[0]
	read := func(revision int64) (r *clientv3.GetResponse, err error) {
		err = m.callWithTimeout(ctx, c.Timeout, "read the history", func(ctx context.Context) error {
			r, err = m.Get(ctx, checkKey, clientv3.WithCountOnly(), clientv3.WithRev(revision))
			return err
		})
		return r, err
	}
	r, err := read(0)
	if err != nil {
		return 0, 0, err
	}
	oldest, present = 1, r.Header.Revision
	for readable := present; oldest < readable; {
		middle := oldest + (readable-oldest)/2
		if _, err := read(middle); errors.Is(err, rpctypes.ErrCompacted) {
			oldest = middle + 1
		} else if err != nil {
			return 0, 0, err
		} else {
			readable = middle
		}
	}
	return oldest, present, nil
}

// refreshSizes reads the members' present sizes. It fails if one has stopped answering.
func (c *Cluster) refreshSizes(ctx context.Context) error {
	for i := range c.members {
		if m := &c.members[i]; m.Responding {
			s, err := m.readStatus(ctx, c.Timeout)
			if err != nil {
				return err
			}
			m.DBSize, m.DBInUse, m.Quota = s.DbSize, s.DbSizeInUse, s.DbSizeQuota
		}
	}
	return nil
}

// leavesEnoughFree reports whether a database of this size leaves freePercent of the quota free. A
// negative quota means no limit.
func (c *Cluster) leavesEnoughFree(size, quota int64) bool {
	return quota < 0 || float64(size) <= float64(quota)*float64(100-c.freePercent)/100
}

// findFullMembers refreshes the sizes, and returns the IDs of the responding members that have too
// little room.
func (c *Cluster) findFullMembers(ctx context.Context) (ids []string, err error) {
	if err := c.refreshSizes(ctx); err != nil {
		return nil, err
	}
	for _, m := range c.members {
		room := !m.Responding || c.leavesEnoughFree(m.DBSize, m.Quota)
		if m.Responding && m.Quota == 0 {
			if room, err = c.probeRoom(ctx, m); err != nil {
				return nil, err
			}
		}
		if !room {
			ids = append(ids, m.ID)
		}
	}
	return ids, nil
}

// probeRoom asks an etcd that does not report its quota whether 1 MiB fits. etcd checks the quota before it
// rejects the empty key (quotaKVServer in server/etcdserver/api/v3rpc), so nothing is written.
func (c *Cluster) probeRoom(ctx context.Context, m member) (bool, error) {
	if m.Learner { // it takes no put
		return true, nil
	}
	err := m.callWithTimeout(ctx, c.Timeout, "check for room", func(ctx context.Context) error {
		_, err := m.Put(ctx, "", string(make([]byte, 1<<20)))
		return ignoreError(err, rpctypes.ErrEmptyKey)
	})
	return err == nil, ignoreError(err, rpctypes.ErrNoSpace)
}

// findDefragObstacle returns why a member must not be defragmented, or "". It may be a learner, lack
// disk space, or run an unsafe version of etcd.
func findDefragObstacle(m membership.Member, h membership.Host) string {
	const logRoom = 128 << 20 // etcd's next log files
	if m.Learner {
		return "etcd does not defragment a learner"
	}
	need := m.DBInUse + m.DBInUse/10 + logRoom
	diskKnown := h.Reachable && h.Facts.Disk != ""
	if diskKnown && h.Facts.DiskFree < need {
		return fmt.Sprintf("its disk has %s free, and the copy needs %s", formatBytes(h.Facts.DiskFree), formatBytes(need))
	}
	return membership.DefragUnsafe(m.Version)
}

func formatBytes(n int64) string { return fitness.Figure(n).Text("B") }
