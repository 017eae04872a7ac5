package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/strict"
)

const (
	electionPrefix = "/suffrage/controller" // the controllers' election
	removerPrefix  = "/suffrage/removal"    // the removers' election
)

// DefaultTTL is how long a silent controller stays the leader. It is MinTTL for etcd's default election
// timeout of 1 s and the default Config.Timeout of 2 s.
const DefaultTTL = 20 * time.Second

// MinTTL is the shortest TTL with which a frozen voter costs no leadership. A renewal
// is due when a third of the TTL is over. If it goes to the frozen voter, it takes
// keepAlive and timeout until gRPC gives the connection up. If it goes to a follower
// of a frozen leader, the follower holds it for etcd's request timeout, 5 s + 2·E
// (internal/notes/etcd.md#request-timeout). After that the client tries again within a second.
func MinTTL(electionTimeout, timeout time.Duration) time.Duration {
	silent := max(keepAlive+timeout, 5*time.Second+2*electionTimeout) + time.Second
	return (silent*3/2 + time.Second - 1).Truncate(time.Second)
}

// keepAlive is how long a connection is silent before gRPC asks whether it is alive.
// gRPC raises anything shorter to this.
const keepAlive = 10 * time.Second

// MinStall is the shortest time after which a learner may be given up: etcd's request
// timeout of 5 s, and five election timeouts until a member that has just started has
// settled. A shorter one gives up every learner.
func MinStall(election time.Duration) time.Duration { return 5*time.Second + 5*election }

// ErrLost means that this process does not lead any more. It must end: whatever
// it believed while it led may be out of date.
var ErrLost = errors.New("etcd: leadership was lost")

// ErrNoLeader means that no controller leads at the moment.
var ErrNoLeader = errors.New("etcd: no controller leads")

// Candidate is a process that takes part in an election.
type Candidate struct {
	// Host is the host's name. Instance is new for each process, so a restarted one does not inherit the
	// leadership.
	Host     string
	Instance string
	// Stands is called with nil when the candidate enters the election, or with the reason why it cannot. It may
	// be nil.
	Stands func(error)
}

// campaignRetry is the time between two tries to take part in an election.
const campaignRetry = 3 * time.Second

// Leadership is the winner of an election, and when it won.
type Leadership struct {
	Host     string    `json:"host"`
	Instance string    `json:"instance"`
	Since    time.Time `json:"since"`

	key string
	rev int64
}

// Held returns the condition under which this leader's transactions may write: the election key that it
// created still exists.
func (l Leadership) Held() clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(l.key), "=", l.rev)
}

// Lead waits until the candidate wins the controllers' election. Then it calls lead with a context that ends
// with the leadership, and resigns when lead returns. It returns lead's error, ErrLost if the leadership
// ended first, or ctx's error. ttl counts in whole seconds, and is at least 1 s.
//
// With a full database or without a quorum nobody can take part. Lead then retries until ctx ends.
func Lead(ctx context.Context, client *clientv3.Client, who Candidate, ttl time.Duration, lead func(context.Context, Leadership) error) error {
	return campaign(ctx, client, electionPrefix, who, ttl, lead)
}

// campaign enters the election under prefix, and retries until it has won and lead has returned, or ctx
// ends.
func campaign(ctx context.Context, client *clientv3.Client, prefix string, who Candidate, ttl time.Duration, lead func(context.Context, Leadership) error) error {
	if who.Stands == nil {
		who.Stands = func(error) {}
	}
	for {
		led, err := campaignOnce(ctx, client, prefix, who, ttl, lead)
		if led {
			return err
		}
		if ctx.Err() == nil {
			who.Stands(err)
		}
		if !poll.Sleep(ctx, campaignRetry) {
			return ctx.Err()
		}
	}
}

// campaignOnce enters the election once, and calls lead if it wins. led reports whether it did.
func campaignOnce(ctx context.Context, client *clientv3.Client, prefix string, who Candidate, ttl time.Duration, lead func(context.Context, Leadership) error) (led bool, err error) {
	// alive ends with ctx, or with the session.
	alive, end := context.WithCancelCause(ctx)
	defer end(context.Canceled)
	// When the wait is cut short, the library deletes the candidate's key with the
	// context of its client. That must not outlast the wait: resign deletes the key too.
	own := clientv3.NewCtxClient(alive)
	own.KV, own.Lease, own.Watcher = client.KV, client.Lease, client.Watcher
	s, err := openSession(ctx, own, ttl)
	if err != nil {
		return false, err
	}
	defer resign(s)
	defer context.AfterFunc(s.Ctx(), func() { end(ErrLost) })()
	who.Stands(nil)
	e := concurrency.NewElection(s, prefix)
	l := Leadership{Host: who.Host, Instance: who.Instance, Since: time.Now().UTC()}
	// The wait is a watch. A member that is cut off from the others would keep it open and silent.
	if err := e.Campaign(clientv3.WithRequireLeader(alive), l.encode()); err != nil {
		return false, addErrLost(ctx, s, fmt.Errorf("etcd: wait for leadership: %w", err))
	}
	l.key, l.rev = e.Key(), e.Rev()
	l.Since = time.Now().UTC()
	// With a full database this process leads all the same. Others then read the start of
	// its wait as the start of its leadership.
	if err := e.Proclaim(alive, l.encode()); err != nil && !errors.Is(err, rpctypes.ErrNoSpace) {
		return false, addErrLost(ctx, s, fmt.Errorf("etcd: say who leads: %w", err))
	}
	return true, addErrLost(ctx, s, lead(alive, l))
}

// resignTimeout limits the revocation of a candidate's lease.
const resignTimeout = 2 * time.Second

// openSession gets an etcd lease and keeps it alive. The session outlives ctx, so that the leader can resign
// at once, and the others need not wait for the TTL.
func openSession(ctx context.Context, client *clientv3.Client, ttl time.Duration) (*concurrency.Session, error) {
	seconds := max(1, int(ttl/time.Second))
	asking, cancel := context.WithTimeout(ctx, ttl)
	defer cancel()
	grant, err := client.Grant(asking, int64(seconds))
	if err != nil {
		return nil, fmt.Errorf("etcd: ask for a lease: %w", err)
	}
	s, err := concurrency.NewSession(client, concurrency.WithLease(grant.ID),
		concurrency.WithContext(context.WithoutCancel(ctx)), concurrency.WithTTL(seconds))
	if err != nil {
		return nil, fmt.Errorf("etcd: keep the lease: %w", err)
	}
	return s, nil
}

// resign revokes the lease, which deletes the election key.
func resign(s *concurrency.Session) {
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(s.Ctx()), resignTimeout, rtt.Quorum)
	defer cancel()
	s.Orphan()
	_, _ = s.Client().Revoke(ctx, s.Lease()) // else it ends with its TTL
}

// addErrLost adds ErrLost to err if the session has ended although ctx has not.
func addErrLost(ctx context.Context, s *concurrency.Session, err error) error {
	select {
	case <-s.Done():
		if ctx.Err() == nil {
			return errors.Join(ErrLost, err)
		}
	default:
	}
	return err
}

// encode returns the JSON that is stored under the election key.
func (l Leadership) encode() string {
	b, err := json.Marshal(l)
	if err != nil {
		panic(err) // three plain fields
	}
	return string(b)
}

// Leader returns the controller that leads, or ErrNoLeader.
func Leader(ctx context.Context, kv clientv3.KV) (Leadership, error) {
	return loadLeader(ctx, kv, electionPrefix)
}

// Controllers are the hosts whose controllers lead or wait to lead, sorted. One that
// went silent counts until its TTL is over.
func Controllers(ctx context.Context, kv clientv3.KV) ([]string, error) {
	r, err := kv.Get(ctx, electionPrefix+"/", clientv3.WithPrefix())
	if err != nil {
		return nil, fmt.Errorf("etcd: read who waits to lead: %w", err)
	}
	var hosts []string
	for _, one := range r.Kvs {
		var l Leadership
		if err := strict.Stored(one.Value, maxMark, &l); err != nil {
			return nil, fmt.Errorf("etcd: read who waits to lead: %s: %w", one.Key, err)
		}
		hosts = append(hosts, l.Host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), nil
}

// loadLeader returns the winner of the election under prefix, which is the oldest key, or ErrNoLeader.
func loadLeader(ctx context.Context, kv clientv3.KV, prefix string) (Leadership, error) {
	r, err := kv.Get(ctx, prefix+"/", clientv3.WithFirstCreate()...)
	if err != nil {
		return Leadership{}, fmt.Errorf("etcd: read who leads: %w", err)
	}
	if len(r.Kvs) == 0 {
		return Leadership{}, ErrNoLeader
	}
	var l Leadership
	if err := strict.Stored(r.Kvs[0].Value, maxMark, &l); err != nil {
		return Leadership{}, fmt.Errorf("etcd: read who leads: %s: %w", r.Kvs[0].Key, err)
	}
	l.key, l.rev = string(r.Kvs[0].Key), r.Kvs[0].CreateRevision
	return l, nil
}
