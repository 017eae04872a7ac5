package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/membership"
)

// A full etcd stores no key, so the time of the last unattended repair is a role too, as the lock is. It is added
// before the first step. So a repair that fails, or that crashes its host, counts as well.
const (
	attemptPrefix = "suffrage-unattended-repair "
	attemptEvery  = 24 * time.Hour
)

// unattendedFreePercent is the part of each quota that an unattended repair must leave free. With less,
// the database would soon be full again.
const unattendedFreePercent = 20

// Unattended is a repair that an agent begins by itself.
type Unattended struct {
	// Host is the agent's host. SnapshotDir is a directory on that host.
	Host, SnapshotDir string
	// Patience is how long it waits between two steps until the fleet is healthy again.
	Patience time.Duration
}

// RepairUnattended is Repair with stricter conditions, at most once a day. The cluster needs Inputs. Without an error
// the alarm is cleared.
func (c *Cluster) RepairUnattended(ctx context.Context, u Unattended) (done Repaired, err error) {
	c.freePercent = unattendedFreePercent
	c.guard = func(ctx context.Context) error { return c.waitHealthy(ctx, u.Host, u.Patience) }
	l := c.newLock("the agent of " + u.Host)
	if _, err := c.checkAttemptAllowed(ctx, l.roles, u.Host); err != nil {
		return done, err
	}
	err = l.runLocked(ctx, c.reportLockWait, func() error {
		earlier, err := c.checkAttemptAllowed(ctx, l.roles, u.Host) // another repair may have had the lock
		if err != nil {
			return err
		}
		if err := l.recordAttempt(ctx, earlier); err != nil {
			return err
		}
		if done.Plan, err = c.Plan(ctx); err != nil {
			return err
		}
		if done.Plan.DropTo > 0 {
			if err := c.checkKeysFit(ctx); err != nil {
				return err
			}
		}
		return c.runRepairSteps(ctx, Repair{Plan: done.Plan, SnapshotDir: u.SnapshotDir}, l, &done)
	})
	if err == nil && !done.Writable {
		err = fmt.Errorf("even after a defragmentation less than %d %% of a quota is free", unattendedFreePercent)
	}
	return done, err
}

// checkAttemptAllowed returns an error if the fleet is not healthy, or if an unattended repair began
// within the last day. Otherwise it returns the roles of earlier attempts. An attempt that is dated in
// the future counts as recent, so two hosts with different clocks cannot take turns.
func (c *Cluster) checkAttemptAllowed(ctx context.Context, r roleStore, host string) (earlier []string, err error) {
	if err := c.checkHealthy(ctx, host); err != nil {
		return nil, err
	}
	names, err := r.listRoles(ctx)
	for _, name := range names {
		stamp, is := strings.CutPrefix(name, attemptPrefix)
		if !is {
			continue
		}
		if at, err := time.Parse(time.RFC3339, stamp); err == nil && time.Since(at) < attemptEvery {
			return nil, fmt.Errorf("the last attempt was at %s, and there is at most one a day", stamp)
		}
		earlier = append(earlier, name)
	}
	return earlier, err
}

// recordAttempt stores the time of this unattended repair as a role, and deletes the roles of earlier
// attempts.
func (l *repairLock) recordAttempt(ctx context.Context, earlier []string) error {
	if err := l.renew(ctx); err != nil {
		return err
	}
	l.mu.Lock() // the renewer uses the roles too
	defer l.mu.Unlock()
	if err := l.roles.addRole(ctx, attemptPrefix+time.Now().UTC().Format(time.RFC3339)); err != nil {
		return err
	}
	return l.removeRoles(ctx, earlier)
}

// checkHealthy returns an error if the fleet's state forbids an unattended repair, or if the members
// differ from those to which the repair is connected.
func (c *Cluster) checkHealthy(ctx context.Context, host string) error {
	in, err := c.Inputs(ctx)
	if err != nil {
		return err
	}
	if why := membership.WhyNoUnattendedRepair(in, host); why != "" {
		return errors.New(why)
	}
	connected := c.respondingVoters()
	unknown := func(m membership.Member) bool {
		return !slices.ContainsFunc(connected, func(v member) bool { return v.ID == m.ID })
	}
	if len(connected) != len(in.View.Members) || slices.ContainsFunc(in.View.Members, unknown) {
		return errors.New("the members that answer have changed")
	}
	return nil
}

// waitHealthy retries checkHealthy until the timeout. A member that has just defragmented needs a moment
// to catch up.
func (c *Cluster) waitHealthy(ctx context.Context, host string, timeout time.Duration) error {
	for end := time.Now().Add(timeout); ; {
		err := c.checkHealthy(ctx, host)
		if err == nil || time.Now().After(end) || !poll.Sleep(ctx, renewEvery) {
			return err
		}
	}
}

// checkKeysFit returns an error if the present keys alone are too large for a member's quota. A repair
// would then drop the history and block the members for nothing.
func (c *Cluster) checkKeysFit(ctx context.Context) error {
	all, err := c.Prefixes(ctx, 0)
	if err != nil || len(all) == 0 {
		return err
	}
	for _, m := range c.members {
		if !c.leavesEnoughFree(all[0].Bytes, m.Quota) {
			return fmt.Errorf("the present keys take %s, and the quota of %s is %s", formatBytes(all[0].Bytes), m.Label(), formatBytes(m.Quota))
		}
	}
	return nil
}
