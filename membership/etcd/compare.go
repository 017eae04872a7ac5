package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

const (
	// SmallDatabase is how many bytes in use etcd may hash while it serves. It
	// serves no write meanwhile: for under 0.1 s with 16 MB, 0.7 s with 64 MB and
	// 12 s with 690 MB, as measured.
	SmallDatabase = 16 << 20
	// compareEvery is the time between two comparisons of small databases.
	compareEvery = 10 * time.Minute
	// compareRetry is the time until the next attempt after one that missed a voter.
	compareRetry = 15 * time.Second
)

// Comparer compares what the voters store, by etcd's own hashes (HashKV). It never makes etcd hash a big
// database.
//
// etcd hashes a small database at its present revision. For a big one, the Comparer uses the hashes that
// each member caches of its last ten compactions. Without a cached hash etcd computes one, unless the
// revision is compacted: then it fails at once (mvcc/hash.go and kvstore.go, HashByRev). So the Comparer
// asks for a compaction's hash only after a later compaction. A restarted member needs two compactions
// before it can be compared.
//
// One goroutine uses it at a time.
type Comparer struct {
	o             *Observer
	maxHashedSize int64     // SmallDatabase, except in tests
	lastAttempt   time.Time // the last comparison of small databases
	compaction    int64     // the last one that was seen, 0 for none
	last          *membership.Data
}

// NewComparer returns a Comparer without connecting. cfg must be valid.
func NewComparer(cfg Config) *Comparer {
	return &Comparer{o: NewObserver(cfg, Options{ReadOnly: true}), maxHashedSize: SmallDatabase}
}

// Compare returns the newest comparison of the voters' data. It makes a new one if that is due and possible.
// stored is the comparison that etcd has, or nil.
func (c *Comparer) Compare(ctx context.Context, v membership.View, stored *membership.Data) *membership.Data {
	if stored != nil && (c.last == nil || !stored.At.Before(c.last.At)) {
		c.last = stored
	}
	if d := c.tryComparison(ctx, v); d != nil {
		if c.last != nil {
			d.Sizes = c.last.Sizes
		}
		c.last = d
	}
	if c.last == nil {
		c.last = &membership.Data{At: v.At} // from now on the age of a comparison counts
	}
	c.last = c.last.Seen(v)
	return c.last
}

// tryComparison collects the hashes of all voters at one revision. It returns nil if no comparison is due, a
// voter does not answer, or the hashes are not comparable.
func (c *Comparer) tryComparison(ctx context.Context, v membership.View) *membership.Data {
	voters, leader := v.Voters(), v.Leader()
	if v.Error != "" || leader == "" || slices.ContainsFunc(voters, func(m membership.Member) bool { return !m.Responding }) {
		return nil
	}
	t, err := c.o.cfg.TLS()
	if err != nil {
		return nil // the observation says so
	}
	// One after the other, the leader last: a majority goes on serving writes.
	voters = sortLeaderLast(voters, leader)
	var hashes []*pb.HashKVResponse
	if !slices.ContainsFunc(voters, func(m membership.Member) bool { return bytesInUse(m) > c.maxHashedSize }) {
		if !c.isDue(v) {
			return nil
		}
		c.lastAttempt = v.At
		hashes, err = c.fetchHashes(ctx, t, voters, 0, false)
	} else {
		hashes, err = c.fetchCompactionHashes(ctx, t, voters)
	}
	if err != nil || len(hashes) == 0 {
		return nil
	}
	d := &membership.Data{At: v.At, Revision: hashes[0].HashRevision}
	for i, h := range hashes {
		// Hashes over different parts of the history say nothing of each other.
		if h.CompactRevision != hashes[0].CompactRevision {
			return nil
		}
		d.Hashes = append(d.Hashes, membership.MemberHash{Member: voters[i].ID, Hash: fmt.Sprintf("%08x", h.Hash)})
	}
	slices.SortFunc(d.Hashes, func(a, b membership.MemberHash) int { return cmp.Compare(a.Member, b.Member) })
	return d
}

// Majority returns the hash that a majority of all voters has up to a revision, and the revision to which
// they have compacted. An error says why there is none. A member calls it before it starts, so it is not
// among those that answer.
func (c *Comparer) Majority(ctx context.Context, revision int64) (hash uint32, compact int64, err error) {
	ob := c.o.Observe(ctx)
	if ob.Error != "" {
		return 0, 0, errors.New(ob.Error)
	}
	t, err := c.o.cfg.TLS()
	if err != nil {
		return 0, 0, err
	}
	voters := membership.View{Members: ob.Members}.Voters()
	responding := slices.DeleteFunc(slices.Clone(voters), func(m membership.Member) bool { return !m.Responding })
	if n := membership.Quorum(len(voters)); len(responding) < n {
		return 0, 0, fmt.Errorf("%d of %d voters answer, and %d have to agree", len(responding), len(voters), n)
	}
	if slices.ContainsFunc(responding, func(m membership.Member) bool { return bytesInUse(m) > c.maxHashedSize }) {
		return 0, 0, fmt.Errorf("the database is bigger than %d MiB, and the other voters would serve no write while they hash it", c.maxHashedSize>>20)
	}
	hashes, err := c.fetchHashes(ctx, t, responding, revision, false)
	if err != nil {
		return 0, 0, err
	}
	type data struct {
		hash    uint32
		compact int64
	}
	count := map[data]int{}
	for _, h := range hashes {
		d := data{h.Hash, max(0, h.CompactRevision)} // -1 is for no compaction
		if count[d]++; count[d] >= membership.Quorum(len(voters)) {
			return d.hash, d.compact, nil
		}
	}
	return 0, 0, errors.New("no majority of the voters agrees")
}

// sortLeaderLast returns a sorted copy of the voters.
func sortLeaderLast(voters []membership.Member, leader string) []membership.Member {
	return slices.SortedStableFunc(slices.Values(voters), func(a, b membership.Member) int {
		return cmp.Compare(btoi(a.ID == leader), btoi(b.ID == leader))
	})
}

// isDue reports whether small databases need a new comparison: the last one is old, or a voter has joined or
// been away since.
func (c *Comparer) isDue(v membership.View) bool {
	if v.At.Sub(c.lastAttempt) < compareRetry {
		return false
	}
	if c.last == nil {
		return true
	}
	age := v.At.Sub(c.last.At) // negative if the previous leader's clock was ahead
	return age < 0 || age >= compareEvery || slices.ContainsFunc(v.Voters(), func(m membership.Member) bool {
		return m.Since.After(c.last.At) || !slices.ContainsFunc(c.last.Hashes, func(h membership.MemberHash) bool { return h.Member == m.ID })
	})
}

// bytesInUse returns the used size of a member's database, or the file's size if the member does not report
// that.
func bytesInUse(m membership.Member) int64 { return cmp.Or(m.DBInUse, m.DBSize) }

// btoi returns 1 for true and 0 for false, for sorting.
func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// errNotCompacted means that no later compaction has followed the one whose hash is wanted.
var errNotCompacted = errors.New("etcd: this compaction is still the last one")

// fetchCompactionHashes returns the voters' cached hashes of the remembered compaction, once a later one has
// followed it. Then it remembers the newest compaction for the next call.
func (c *Comparer) fetchCompactionHashes(ctx context.Context, t *tls.Config, voters []membership.Member) (hashes []*pb.HashKVResponse, err error) {
	if c.compaction != 0 {
		if hashes, err = c.fetchHashes(ctx, t, voters, c.compaction, true); errors.Is(err, errNotCompacted) {
			return nil, err
		}
	}
	// If this fails, the next round asks for the compaction again.
	_ = c.callVoter(ctx, t, voters[0], func(ctx context.Context, conn *Conn, _ int64) (err error) {
		c.compaction, err = fetchCompactRevision(ctx, conn)
		return err
	})
	return hashes, err
}

// fetchHashes asks each voter for its hash up to a revision. 0 means the first voter's present revision.
// With cachedOnly it fails rather than make a voter compute a hash.
func (c *Comparer) fetchHashes(ctx context.Context, t *tls.Config, voters []membership.Member, revision int64, cachedOnly bool) ([]*pb.HashKVResponse, error) {
	var out []*pb.HashKVResponse
	for _, m := range voters {
		err := c.callVoter(ctx, t, m, func(ctx context.Context, conn *Conn, present int64) error {
			if revision == 0 {
				revision = present
			}
			if cachedOnly {
				if past, err := isCompacted(ctx, conn, revision); err != nil || !past {
					return cmp.Or(err, errNotCompacted)
				}
			}
			h, err := conn.maintenance().HashKV(ctx, &pb.HashKVRequest{Revision: revision})
			if err != nil {
				return conn.wrapError("hash", err)
			}
			h.HashRevision = revision // etcd 3.5 does not tell
			out = append(out, h)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// callVoter connects to one voter, and passes the connection and the voter's present revision to call.
func (c *Comparer) callVoter(ctx context.Context, t *tls.Config, m membership.Member, call func(ctx context.Context, conn *Conn, revision int64) error) error {
	ctx, cancel := rtt.WithTimeout(c.o.cfg.WithLogin(ctx), c.o.cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
	defer cancel()
	id, err := strconv.ParseUint(m.ID, 16, 64)
	if err != nil {
		return fmt.Errorf("etcd: member ID %q: %w", m.ID, err)
	}
	listed := &pb.Member{ID: id, ClientURLs: m.ClientURLs}
	shared := c.o.newSharedEndpoints(ctx, t, []*pb.Member{listed})
	defer shared.close()
	conn, s, err := c.o.connectMember(ctx, t, nil, listed, shared)
	if err != nil {
		return err
	}
	defer conn.Close()
	return call(ctx, conn, s.Header.GetRevision())
}

// isCompacted reports whether a member's history begins after a revision.
func isCompacted(ctx context.Context, c *Conn, revision int64) (bool, error) {
	_, err := c.kv().Range(ctx, &pb.RangeRequest{Key: []byte(checkKey), Serializable: true, CountOnly: true, Revision: revision})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
		return true, nil
	}
	return false, c.wrapError("read", err)
}

// fetchCompactRevision returns the revision of a member's last compaction, or 0. etcd reveals it only to a
// watch that starts before it. If nothing is compacted, it starts no watch, which would read the whole
// history.
func fetchCompactRevision(ctx context.Context, c *Conn) (int64, error) {
	if past, err := isCompacted(ctx, c, 1); err != nil || !past {
		return 0, err
	}
	w, err := pb.NewWatchClient(c.grpc).Watch(ctx)
	if err != nil {
		return 0, c.wrapError("watch", err)
	}
	from := &pb.WatchCreateRequest{Key: []byte(checkKey), StartRevision: 1}
	if err := w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: from}}); err != nil {
		return 0, c.wrapError("watch", err)
	}
	for {
		r, err := w.Recv()
		if err != nil {
			return 0, c.wrapError("watch", err)
		}
		if r.CompactRevision != 0 || r.Canceled {
			return r.CompactRevision, nil
		}
	}
}
