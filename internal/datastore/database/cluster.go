// Package database looks into etcd's database, and repairs a full one. It talks to each member directly, and
// needs neither a controller nor the Lease, because a full database accepts no write.
package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Cluster is an etcd cluster as one observation found it. Close it after use.
type Cluster struct {
	View membership.View
	// Timeout bounds one ordinary call.
	Timeout time.Duration
	// Inputs returns what the agents know now, and which host is in maintenance. It may be nil.
	Inputs func(context.Context) (membership.Inputs, error)
	// HashKeys is that of a snapshots.Source.
	HashKeys etcd.KeysHasher
	// Progress gets lines for a person who waits.
	Progress func(line string)

	// observation is the one that View comes from.
	observation etcd.Observation
	// members are those that can be called: the followers, then the leader, then the learners.
	members []member
	// freePercent is the part of each quota that must be free before the alarm is cleared.
	freePercent int64
	// guard can stop a repair before each defragmentation, and before the alarm is cleared.
	guard func(context.Context) error
}

// defaultFreePercent is the freePercent of a repair that the owner runs. With less, the next writes
// would raise the alarm again.
const defaultFreePercent = 5

// member is a connection to one member.
type member struct {
	membership.Member
	*clientv3.Client
	config etcd.Config
}

// Open prepares a connection to each member that answered in ob. v is the view of that observation, to
// which the caller may have added facts.
func Open(cfg etcd.Config, ob etcd.Observation, v membership.View, timeout time.Duration, progress func(string)) (*Cluster, error) {
	if len(ob.Clusters) > 1 || len(ob.Members) == 0 {
		return nil, advice.Errorf("%s: see %s, or %s", ob.Error, advice.Run("suffrage status"), advice.Run("suffrage observe"))
	}
	c := &Cluster{View: v, Timeout: timeout, Progress: progress, freePercent: defaultFreePercent, guard: func(context.Context) error { return nil }}
	c.observation = ob
	for _, m := range v.Members {
		url := ob.Reached[m.ID]
		if url == "" {
			continue
		}
		if slices.Contains(ob.Shared, url) {
			c.Close()
			return nil, fmt.Errorf("%s leads to several members, as a load balancer does: run this where the members' own addresses can be reached", url)
		}
		cfg.Endpoints = []string{url}
		client, err := cfg.Client()
		if err != nil {
			c.Close()
			return nil, err
		}
		c.members = append(c.members, member{m, client, cfg})
	}
	if len(c.members) == 0 {
		return nil, advice.Errorf("no member of etcd answers: see %s, or %s", advice.Run("suffrage status"), advice.Run("suffrage observe"))
	}
	rank := func(m member) int {
		switch {
		case m.Learner:
			return 0
		case !m.Responding:
			return 1
		case m.ID == v.Leader():
			return 2
		default:
			return 3
		}
	}
	slices.SortStableFunc(c.members, func(a, b member) int { return rank(b) - rank(a) })
	return c, nil
}

// Close closes all connections.
func (c *Cluster) Close() {
	for _, m := range c.members {
		_ = m.Close() // it only repeats that its context has ended
	}
}

func (c *Cluster) reportProgress(format string, args ...any) {
	if c.Progress != nil {
		c.Progress(fmt.Sprintf(format, args...))
	}
}

// respondingVoters returns the voters that answered through a quorum, the leader last.
func (c *Cluster) respondingVoters() []member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m member) bool { return m.Learner || !m.Responding })
}

// callWithTimeout runs one call to the member. An error names what was tried, and the member.
func (m member) callWithTimeout(ctx context.Context, timeout time.Duration, what string, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := do(ctx); {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%s on %s: no answer within %v", what, m.Label(), timeout)
	default:
		return fmt.Errorf("%s on %s: %w", what, m.Label(), err)
	}
}

// readStatus reads the member's present state, and checks that the same member answers.
func (m member) readStatus(ctx context.Context, timeout time.Duration) (s *clientv3.StatusResponse, err error) {
	err = m.callWithTimeout(ctx, timeout, "read the status", func(ctx context.Context) error {
		if s, err = m.Status(ctx, m.config.Endpoints[0]); err == nil && etcd.ID(s.Header.GetMemberId()) != m.ID {
			return etcd.ErrOtherMember
		}
		return err
	})
	return s, err
}
