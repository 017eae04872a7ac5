package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/lists"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/host/writehold"
	"suffrage/lease"
	"suffrage/membership/etcd"
)

const (
	// An agent reads the Lease on a new connection, and systemd starts a unit. The unit may first rest from the last hold.
	prepareHoldTimeout = 3 * time.Second
	prepareHoldTrips   = 2*rtt.Connect + rtt.Request + rtt.Quorum
)

var errLateHold = errors.New("it did not answer in time")

// Changer returns a Changer that has the voters hold their writes while it moves the leader. term is 0 for the hand-over of this
// host's own leader. If until is not zero, the Changer waits for no hold beyond that time.
func (f *Client) Changer(term lease.Term, until time.Time) *etcd.Changer {
	changer := etcd.NewChanger(f.Settings.Etcd, f.Settings.Member.ElectionTimeout.Std())
	// Suffrage's own etcd needs no hold, because the endpoint sends a dropped write again.
	if f.Settings.Distro().OwnMember || f.Settings.Agentless() {
		return changer
	}
	prepare := func(ctx context.Context, host string) (preparedHold, error) {
		hold, err := f.Agents.PrepareHold(ctx, host, uint64(term))
		if err != nil {
			return preparedHold{}, err
		}
		return preparedHold{hold.Limit, hold.Begin}, nil
	}
	changer.HostOf = f.hostOf
	changer.Hold = func(ctx context.Context, hosts []string) string {
		return writeHolder{prepare, prepareHoldTimeout + prepareHoldTrips.Duration(), until}.holdWrites(ctx, hosts)
	}
	return changer
}

// writeHolder has hosts hold their writes at the same time.
type writeHolder struct {
	prepare     func(ctx context.Context, host string) (preparedHold, error)
	prepareTime time.Duration
	until       time.Time
}

// preparedHold is what writeHolder needs of an agent.RemoteHold.
type preparedHold struct {
	limit time.Duration
	begin func() error
}

// holdWrites returns once the leader may move. It says which hosts do not hold their writes, and why. The holds end with the context
// at the latest.
func (w writeHolder) holdWrites(ctx context.Context, hosts []string) (unheld string) {
	// No host begins before all are ready, because each reads the Lease, perhaps through the API server of another one.
	ready, failed := askEach(ctx, hosts, w.share(w.prepareTime), func(host string) (preparedHold, error) { return w.prepare(ctx, host) })

	limit := writehold.LongestLimit
	for _, hold := range ready {
		limit = min(limit, hold.limit)
	}
	flushTime := w.share(limit * 5 / 8) // the move needs three of the limit's eight round trips
	_, late := askEach(ctx, slices.Collect(maps.Keys(ready)), flushTime, func(host string) (any, error) { return nil, ready[host].begin() })
	maps.Copy(failed, late)
	return describeUnheld(failed)
}

// share cuts a wait to half of the time that is left.
func (w writeHolder) share(wait time.Duration) time.Duration {
	if w.until.IsZero() {
		return wait
	}
	return min(wait, time.Until(w.until)/2)
}

// askEach asks the hosts side by side, and waits for their answers for a limited time. It does not end a call that is late.
func askEach[T any](ctx context.Context, hosts []string, wait time.Duration, ask func(string) (T, error)) (map[string]T, map[string]error) {
	type answer struct {
		host  string
		value T
		err   error
	}
	answers, values, failed := make(chan answer, len(hosts)), map[string]T{}, map[string]error{}
	for _, host := range hosts {
		failed[host] = errLateHold
		go func() {
			value, err := ask(host)
			answers <- answer{host, value, err}
		}()
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for range hosts {
		select {
		case <-ctx.Done():
			return values, failed
		case a := <-answers:
			if a.err != nil {
				failed[a.host] = a.err
				continue
			}
			values[a.host] = a.value
			delete(failed, a.host)
		}
	}
	return values, failed
}

// describeUnheld names each reason once, with its hosts.
func describeUnheld(failed map[string]error) string {
	var clauses []string
	for _, alike := range lists.GroupBy(slices.Sorted(maps.Keys(failed)), func(host string) string { return failed[host].Error() }) {
		clauses = append(clauses, fmt.Sprintf("writes were not held on %s (%v)", text.JoinNames(alike), failed[alike[0]]))
	}
	return strings.Join(clauses, "; ")
}
