package database

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
)

// A full etcd refuses puts and leases, but it still adds and deletes roles, in the order of its log
// (applierV3Capped in server/etcdserver/apply). So the lock between two repairs is a role without users or
// permissions, named "suffrage-repair ID COUNT WHO". One that stays behind does no harm.
//
// A repair adds its role, and holds the lock if it then sees no other. It renews the lock by adding a role
// with the next count. Others delete a role that they have seen for lockTimeout, so no clocks are compared.
const (
	rolePrefix  = "suffrage-repair "
	renewEvery  = 2 * time.Second
	lockTimeout = 30 * time.Second
)

var errLockLost = errors.New("another repair has taken over")

// roleStore is etcd's list of roles. After an error, an add or a remove may still take effect.
type roleStore interface {
	listRoles(ctx context.Context) ([]string, error)
	addRole(ctx context.Context, name string) error
	removeRole(ctx context.Context, name string) error
}

// repairLock lets only one repair run at a time. It works while etcd is full.
type repairLock struct {
	roles   roleStore
	id, who string

	mu            sync.Mutex
	count         int
	confirmedRole string // the last role that was confirmed
}

// newRepairLock returns a lock that is not held yet. Other repairs show who while they wait for it.
func newRepairLock(r roleStore, who string) *repairLock {
	return &repairLock{roles: r, id: rolePrefix + rand.Text() + " ", who: who}
}

// listLockRoles returns this repair's roles and those of other repairs.
func (l *repairLock) listLockRoles(ctx context.Context) (own, others []string, err error) {
	all, err := l.roles.listRoles(ctx)
	for _, name := range all {
		if strings.HasPrefix(name, l.id) {
			own = append(own, name)
		} else if strings.HasPrefix(name, rolePrefix) {
			others = append(others, name)
		}
	}
	return own, others, err
}

// addNextRole adds this repair's role with the next count, and returns its name.
func (l *repairLock) addNextRole(ctx context.Context) (name string, err error) {
	l.count++
	name = fmt.Sprintf("%s%d %s", l.id, l.count, l.who)
	return name, l.roles.addRole(ctx, name)
}

// removeRoles tries to delete each of the roles, even if one deletion fails.
func (l *repairLock) removeRoles(ctx context.Context, names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, l.roles.removeRole(ctx, name))
	}
	return err
}

// acquire waits for the lock, and deletes the roles of repairs that have stopped renewing it. If it has
// to wait, it calls waiting once with the name of the holder.
func (l *repairLock) acquire(ctx context.Context, waiting func(who string)) error {
	firstSeen := map[string]time.Time{}
	for {
		own, others, err := l.listLockRoles(ctx)
		if err == nil && len(others) == 0 {
			if l.confirmedRole, err = l.addNextRole(ctx); err == nil {
				own, others, err = l.listLockRoles(ctx)
			}
			if err == nil && len(others) == 0 && slices.Contains(own, l.confirmedRole) {
				return nil
			}
		}
		if err != nil {
			return err
		}
		if len(firstSeen) == 0 && len(others) > 0 {
			parts := strings.SplitN(others[0], " ", 4)
			waiting(text.Clip(text.Line(parts[len(parts)-1]), 60))
		}
		toRemove := own // withdraw, so that two waiting repairs do not block each other
		for _, name := range others {
			if firstSeen[name].IsZero() {
				firstSeen[name] = time.Now()
			} else if time.Since(firstSeen[name]) > lockTimeout {
				toRemove = append(toRemove, name)
			}
		}
		if err := l.removeRoles(ctx, toRemove); err != nil {
			return err
		}
		if !poll.Sleep(ctx, renewEvery/4+mathrand.N(renewEvery/2)) { // random, so that two repairs do not collide again
			return ctx.Err()
		}
	}
}

// renew replaces this repair's role with the next one, so nobody takes the lock for lockTimeout. It
// returns errLockLost unless the lock was held without a gap.
func (l *repairLock) renew(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := l.addNextRole(ctx)
	if err != nil {
		return err
	}
	own, _, err := l.listLockRoles(ctx)
	if err != nil {
		return err
	}
	older := slices.DeleteFunc(slices.Clone(own), func(name string) bool { return name == next })
	if !slices.Contains(older, l.confirmedRole) || !slices.Contains(own, next) {
		return errors.Join(errLockLost, l.removeRoles(ctx, own))
	}
	l.confirmedRole = next
	return l.removeRoles(ctx, older)
}

// runLocked acquires the lock, renews it while do runs, and releases it. do has to call renew before
// each step that must not overlap with another repair.
func (l *repairLock) runLocked(ctx context.Context, waiting func(who string), do func() error) error {
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	var renewer sync.WaitGroup
	defer func() {
		stop()
		renewer.Wait()
		release, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), 2*renewEvery, 2*rtt.Quorum)
		defer cancel()
		own, _, _ := l.listLockRoles(release) // if this fails, the next repair deletes the role
		_ = l.removeRoles(release, own)
	}()
	if err := l.acquire(ctx, waiting); err != nil {
		return err
	}
	renewer.Go(func() {
		for poll.Sleep(renewing, renewEvery) {
			if err := l.renew(context.WithoutCancel(ctx)); errors.Is(err, errLockLost) {
				return
			}
		}
	})
	return do()
}

// clusterRoles is the roleStore of a real cluster.
type clusterRoles struct {
	voters  []member
	timeout time.Duration
}

// callAnyVoter tries the voters in turn until a call succeeds. A voter that defragments does not answer,
// so the one that answered last goes first.
func (r *clusterRoles) callAnyVoter(ctx context.Context, do func(context.Context, member) error) (err error) {
	for range r.voters {
		m := r.voters[0]
		if err = m.callWithTimeout(ctx, r.timeout, "use the repair lock", func(ctx context.Context) error { return do(ctx, m) }); err == nil {
			return nil
		}
		r.voters = append(r.voters[1:], m)
	}
	return err
}

func (r *clusterRoles) listRoles(ctx context.Context) (names []string, err error) {
	err = r.callAnyVoter(ctx, func(ctx context.Context, m member) error {
		list, err := m.RoleList(ctx)
		if err == nil {
			names = list.Roles
		}
		return err
	})
	return names, err
}

// addRole adds a role. It is no error if the role exists, because an earlier attempt may have added it.
func (r *clusterRoles) addRole(ctx context.Context, name string) error {
	return r.callAnyVoter(ctx, func(ctx context.Context, m member) error {
		_, err := m.RoleAdd(ctx, name)
		return ignoreError(err, rpctypes.ErrRoleAlreadyExist)
	})
}

// removeRole deletes a role. It is no error if the role is gone already.
func (r *clusterRoles) removeRole(ctx context.Context, name string) error {
	return r.callAnyVoter(ctx, func(ctx context.Context, m member) error {
		_, err := m.RoleDelete(ctx, name)
		return ignoreError(err, rpctypes.ErrRoleNotFound)
	})
}

// ignoreError returns nil if err is the harmless error, and otherwise err.
func ignoreError(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
