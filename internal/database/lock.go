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

	"suffrage/internal/poll"
	"suffrage/internal/rtt"
	"suffrage/internal/text"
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

// roles is etcd's list of roles. After an error, an add or a remove may still take effect.
type roles interface {
	list(ctx context.Context) ([]string, error)
	add(ctx context.Context, name string) error
	remove(ctx context.Context, name string) error
}

type lock struct {
	roles   roles
	id, who string

	mu    sync.Mutex
	count int
	held  string // the last role that was confirmed
}

func newLock(r roles, who string) *lock {
	return &lock{roles: r, id: rolePrefix + rand.Text() + " ", who: who}
}

// list returns this repair's roles and those of other repairs.
func (l *lock) list(ctx context.Context) (own, others []string, err error) {
	all, err := l.roles.list(ctx)
	for _, name := range all {
		if strings.HasPrefix(name, l.id) {
			own = append(own, name)
		} else if strings.HasPrefix(name, rolePrefix) {
			others = append(others, name)
		}
	}
	return own, others, err
}

func (l *lock) addNext(ctx context.Context) (name string, err error) {
	l.count++
	name = fmt.Sprintf("%s%d %s", l.id, l.count, l.who)
	return name, l.roles.add(ctx, name)
}

func (l *lock) removeAll(ctx context.Context, names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, l.roles.remove(ctx, name))
	}
	return err
}

// take waits for the lock. It calls waiting once, with the one who holds it.
func (l *lock) take(ctx context.Context, waiting func(who string)) error {
	seen := map[string]time.Time{}
	for {
		own, others, err := l.list(ctx)
		if err == nil && len(others) == 0 {
			if l.held, err = l.addNext(ctx); err == nil {
				own, others, err = l.list(ctx)
			}
			if err == nil && len(others) == 0 && slices.Contains(own, l.held) {
				return nil
			}
		}
		if err != nil {
			return err
		}
		if len(seen) == 0 && len(others) > 0 {
			parts := strings.SplitN(others[0], " ", 4)
			waiting(text.Clip(text.Line(parts[len(parts)-1]), 60))
		}
		for _, name := range others {
			if seen[name].IsZero() {
				seen[name] = time.Now()
			} else if time.Since(seen[name]) > lockTimeout {
				own = append(own, name)
			}
		}
		if err := l.removeAll(ctx, own); err != nil {
			return err
		}
		if !poll.Sleep(ctx, renewEvery/4+mathrand.N(renewEvery/2)) { // two that met do not meet again
			return ctx.Err()
		}
	}
}

// renew proves that the lock was held all the time. After that, nobody takes it for lockTimeout.
func (l *lock) renew(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := l.addNext(ctx)
	if err != nil {
		return err
	}
	own, _, err := l.list(ctx)
	if err != nil {
		return err
	}
	older := slices.DeleteFunc(slices.Clone(own), func(name string) bool { return name == next })
	if !slices.Contains(older, l.held) || len(older) == len(own) {
		return errors.Join(errLockLost, l.removeAll(ctx, own))
	}
	l.held = next
	return l.removeAll(ctx, older)
}

// hold runs do with the lock. do calls renew before each step that must not overlap another repair's.
func (l *lock) hold(ctx context.Context, waiting func(who string), do func() error) error {
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	var renewer sync.WaitGroup
	defer func() {
		stop()
		renewer.Wait()
		release, cancel := rtt.WithTimeout(context.WithoutCancel(ctx), 2*renewEvery, 2*rtt.Quorum)
		defer cancel()
		own, _, _ := l.list(release) // if this fails, the next repair deletes the role
		_ = l.removeAll(release, own)
	}()
	if err := l.take(ctx, waiting); err != nil {
		return err
	}
	renewer.Go(func() {
		for poll.Sleep(renewing, renewEvery) && !errors.Is(l.renew(context.WithoutCancel(ctx)), errLockLost) {
		}
	})
	return do()
}

// clusterRoles calls any voter that answers. One that defragments does not, so the last good one goes first.
type clusterRoles struct {
	voters  []member
	timeout time.Duration
}

func (r *clusterRoles) call(ctx context.Context, do func(context.Context, member) error) (err error) {
	for range r.voters {
		m := r.voters[0]
		if err = m.call(ctx, r.timeout, "use the repair lock", func(ctx context.Context) error { return do(ctx, m) }); err == nil {
			return nil
		}
		r.voters = append(r.voters[1:], m)
	}
	return err
}

func (r *clusterRoles) list(ctx context.Context) (names []string, err error) {
	err = r.call(ctx, func(ctx context.Context, m member) error {
		list, err := m.RoleList(ctx)
		if err == nil {
			names = list.Roles
		}
		return err
	})
	return names, err
}

func (r *clusterRoles) add(ctx context.Context, name string) error {
	return r.call(ctx, func(ctx context.Context, m member) error {
		_, err := m.RoleAdd(ctx, name)
		return unless(err, rpctypes.ErrRoleAlreadyExist)
	})
}

func (r *clusterRoles) remove(ctx context.Context, name string) error {
	return r.call(ctx, func(ctx context.Context, m member) error {
		_, err := m.RoleDelete(ctx, name)
		return unless(err, rpctypes.ErrRoleNotFound)
	})
}

// unless returns err, unless it is the harmless one.
func unless(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
