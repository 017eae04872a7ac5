package etcd

import (
	"context"
	"errors"
	"time"

	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/agreement"
	"suffrage/membership"
)

const (
	// A host gets hashTime for its KeysHash, and one more second for each hashRate bytes.
	hashTime = 30 * time.Second
	hashRate = 4 << 20
)

// VoterData are one voter's data at a revision, in a snapshot or in the running member.
type VoterData struct {
	Member   string
	Revision int64
	// HashKV returns etcd's hash after a compaction, and false if that cannot be known. It may be nil.
	HashKV func(compact int64) (uint32, bool)
	// KeysHash returns their KeysHash.
	KeysHash func() (string, error)
}

// CompareVoter compares one voter's data with the other voters of an observation, until a majority agrees. It needs no
// quorum, and leaves out the voters that cannot be asked. etcd itself hashes a small database. A big one needs hashKeys,
// which may be nil.
func (c *Comparer) CompareVoter(ctx context.Context, ob Observation, own VoterData, hashKeys KeysHasher) agreement.Verdict {
	v := membership.View{Members: ob.Members}
	voters := v.Voters()
	if len(voters) == 0 || len(ob.Clusters) > 1 {
		return agreement.NotCompared
	}
	same, other := 1, 0
	for _, m := range sortLeaderLast(voters, v.Leader()) {
		if same >= membership.Quorum(len(voters)) { // each voter that is asked has work to do
			break
		}
		if m.ID == own.Member || ob.Reached[m.ID] == "" {
			continue
		}
		switch isSame, err := c.hasSameData(ctx, m, own, hashKeys); {
		case err != nil: // it is behind, has compacted the revision, or its agent does not answer
		case isSame:
			same++
		default:
			other++
		}
	}
	return agreement.Judge(same, other, len(voters))
}

var errNotComparable = errors.New("etcd: the voters have no hash in common")

func (c *Comparer) hasSameData(ctx context.Context, m membership.Member, own VoterData, hashKeys KeysHasher) (bool, error) {
	switch {
	case own.HashKV != nil && bytesInUse(m) <= c.maxHashedSize:
		return c.hasSameHistory(ctx, m, own)
	case hashKeys != nil:
		return hasSameKeys(ctx, m, own, hashKeys)
	}
	return false, errNotComparable
}

// hasSameHistory compares by etcd's HashKV.
func (c *Comparer) hasSameHistory(ctx context.Context, m membership.Member, own VoterData) (bool, error) {
	t, err := c.o.cfg.TLS()
	if err != nil {
		return false, err
	}
	theirs, err := c.fetchHashes(ctx, t, []membership.Member{m}, own.Revision, false)
	if err != nil {
		return false, err
	}
	hash, known := own.HashKV(max(0, theirs[0].CompactRevision)) // -1 is for no compaction
	if !known {
		return false, errNotComparable
	}
	return hash == theirs[0].Hash, nil
}

// hasSameKeys compares by KeysHash. The own hash comes first, so that the other voter has time to reach the revision.
func hasSameKeys(ctx context.Context, m membership.Member, own VoterData, hashKeys KeysHasher) (bool, error) {
	hash, err := own.KeysHash()
	if err != nil {
		return false, err
	}
	ctx, cancel := WithHashTimeout(ctx, bytesInUse(m))
	defer cancel()
	theirs, err := hashKeys(ctx, m.Host, own.Revision)
	return hash == theirs, err
}

// WithHashTimeout bounds the wait for the KeysHash of a database of this size.
func WithHashTimeout(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, hashTime+time.Duration(size/hashRate)*time.Second, rtt.Connect+rtt.Request)
}
