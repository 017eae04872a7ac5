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

	"suffrage/internal/rtt"
	"suffrage/membership"
)

const (
	// SmallDatabase is how many bytes in use etcd may hash while it serves. It
	// serves no write meanwhile: for under 0.1 s with 16 MB, 0.7 s with 64 MB and
	// 12 s with 690 MB, as measured.
	SmallDatabase = 16 << 20
	// compareEvery is the time between two comparisons of small databases.
	compareEvery = 10 * time.Minute
	// compareAgain is the time until the next attempt after one that missed a voter.
	compareAgain = 15 * time.Second
)

// Comparer compares what the voters store, by etcd's own hashes (HashKV). It never
// makes etcd hash a big database.
//
// A small database is hashed at its present revision. A big one is compared by the
// hashes that each member keeps of its last ten compactions. etcd hashes anew where
// it has none for a revision, unless that revision is compacted: then it answers
// with an error at once (mvcc/hash.go and kvstore.go, HashByRev). So a compaction is
// asked for only after a later one. Two compactions have to pass after the restart
// of a member before it can be compared.
//
// One goroutine uses it at a time.
type Comparer struct {
	o          *Observer
	small      int64     // SmallDatabase, but in tests
	tried      time.Time // the last comparison of small databases
	compaction int64     // the last one that was seen, 0 for none
	last       *membership.Data
}

// NewComparer does not connect; cfg must be valid.
func NewComparer(cfg Config) *Comparer {
	return &Comparer{o: NewObserver(cfg, Options{ReadOnly: true}), small: SmallDatabase}
}

// Compare gives the last comparison of a view's voters, and makes a new one where that
// is due and possible. stored is the one that is written down, nil for none.
func (c *Comparer) Compare(ctx context.Context, v membership.View, stored *membership.Data) *membership.Data {
	if stored != nil && (c.last == nil || !stored.At.Before(c.last.At)) {
		c.last = stored
	}
	if d := c.compare(ctx, v); d != nil {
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

func (c *Comparer) compare(ctx context.Context, v membership.View) *membership.Data {
	voters, leader := v.Voters(), v.Leader()
	if v.Error != "" || leader == "" || slices.ContainsFunc(voters, func(m membership.Member) bool { return !m.Responding }) {
		return nil
	}
	t, err := c.o.cfg.TLS()
	if err != nil {
		return nil // the observation says so
	}
	// One after the other, the leader last: a majority goes on serving writes.
	voters = slices.Clone(voters)
	slices.SortStableFunc(voters, func(a, b membership.Member) int { return cmp.Compare(btoi(a.ID == leader), btoi(b.ID == leader)) })
	var hashes []*pb.HashKVResponse
	if !slices.ContainsFunc(voters, func(m membership.Member) bool { return inUse(m) > c.small }) {
		if !c.due(v) {
			return nil
		}
		c.tried = v.At
		hashes, err = c.hashes(ctx, t, voters, 0, false)
	} else {
		hashes, err = c.kept(ctx, t, voters)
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

// Majority gives the hash that a majority of all voters has up to a revision, and
// the revision that these have compacted their history to. An error says why there
// is none. A member asks this before it starts, while it does not answer itself.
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
	there := slices.DeleteFunc(slices.Clone(voters), func(m membership.Member) bool { return !m.Responding })
	if n := membership.Quorum(len(voters)); len(there) < n {
		return 0, 0, fmt.Errorf("%d of %d voters answer, and %d have to agree", len(there), len(voters), n)
	}
	if slices.ContainsFunc(there, func(m membership.Member) bool { return inUse(m) > c.small }) {
		return 0, 0, fmt.Errorf("the database is bigger than %d MiB, and the other voters would serve no write while they hash it", c.small>>20)
	}
	hashes, err := c.hashes(ctx, t, there, revision, false)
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

// due: the last comparison is old, or a voter is new or has been away since.
func (c *Comparer) due(v membership.View) bool {
	if v.At.Sub(c.tried) < compareAgain {
		return false
	}
	if c.last == nil {
		return true
	}
	age := v.At.Sub(c.last.At) // below 0 where the clock of a leader before was ahead
	return age < 0 || age >= compareEvery || slices.ContainsFunc(v.Voters(), func(m membership.Member) bool {
		return m.Since.After(c.last.At) || !slices.ContainsFunc(c.last.Hashes, func(h membership.MemberHash) bool { return h.Member == m.ID })
	})
}

func inUse(m membership.Member) int64 { return cmp.Or(m.DBInUse, m.DBSize) }

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// errEarly: the compaction after the one that is asked for has not come yet.
var errEarly = errors.New("etcd: this compaction is still the last one")

// kept are the hashes that the voters keep of the compaction that was seen before
// the present one.
func (c *Comparer) kept(ctx context.Context, t *tls.Config, voters []membership.Member) (hashes []*pb.HashKVResponse, err error) {
	if c.compaction != 0 {
		if hashes, err = c.hashes(ctx, t, voters, c.compaction, true); errors.Is(err, errEarly) {
			return nil, err
		}
	}
	// Where this fails the compaction is 0, and is looked for in the next round.
	_ = c.on(ctx, t, voters[0], func(ctx context.Context, conn *Conn, _ int64) (err error) {
		c.compaction, err = compactedTo(ctx, conn)
		return err
	})
	return hashes, err
}

// hashes asks each voter for its hash up to a revision, 0 for where the first voter
// is now. With kept no voter is to hash anything for it.
func (c *Comparer) hashes(ctx context.Context, t *tls.Config, voters []membership.Member, at int64, kept bool) ([]*pb.HashKVResponse, error) {
	var out []*pb.HashKVResponse
	for _, m := range voters {
		err := c.on(ctx, t, m, func(ctx context.Context, conn *Conn, now int64) error {
			if at == 0 {
				at = now
			}
			if kept {
				if past, err := compacted(ctx, conn, at); err != nil || !past {
					return cmp.Or(err, errEarly)
				}
			}
			h, err := conn.maintenance().HashKV(ctx, &pb.HashKVRequest{Revision: at})
			if err != nil {
				return conn.fail("hash", err)
			}
			h.HashRevision = at // etcd 3.5 does not tell
			out = append(out, h)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// on calls one voter on a connection of its own. now is the revision it is at.
func (c *Comparer) on(ctx context.Context, t *tls.Config, m membership.Member, call func(ctx context.Context, conn *Conn, now int64) error) error {
	ctx, cancel := rtt.WithTimeout(c.o.cfg.WithLogin(ctx), c.o.cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
	defer cancel()
	id, err := strconv.ParseUint(m.ID, 16, 64)
	if err != nil {
		return fmt.Errorf("etcd: member ID %q: %w", m.ID, err)
	}
	listed := &pb.Member{ID: id, ClientURLs: m.ClientURLs}
	d := c.o.newSharedEndpoints(ctx, t, []*pb.Member{listed})
	defer d.close()
	conn, s, err := c.o.reach(ctx, t, nil, listed, d)
	if err != nil {
		return err
	}
	defer conn.Close()
	return call(ctx, conn, s.Header.GetRevision())
}

// compacted reports whether a member's history begins after a revision.
func compacted(ctx context.Context, c *Conn, revision int64) (bool, error) {
	_, err := c.kv().Range(ctx, &pb.RangeRequest{Key: []byte(checkKey), Serializable: true, CountOnly: true, Revision: revision})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
		return true, nil
	}
	return false, c.fail("read", err)
}

// compactedTo is the revision of a member's last compaction, 0 for none. Only a
// watch that begins before it tells. Where nothing is compacted none is made: it
// would read the whole history.
func compactedTo(ctx context.Context, c *Conn) (int64, error) {
	if past, err := compacted(ctx, c, 1); err != nil || !past {
		return 0, err
	}
	w, err := pb.NewWatchClient(c.grpc).Watch(ctx)
	if err != nil {
		return 0, c.fail("watch", err)
	}
	from := &pb.WatchCreateRequest{Key: []byte(checkKey), StartRevision: 1}
	if err := w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: from}}); err != nil {
		return 0, c.fail("watch", err)
	}
	for {
		r, err := w.Recv()
		if err != nil {
			return 0, c.fail("watch", err)
		}
		if r.CompactRevision != 0 || r.Canceled {
			return r.CompactRevision, nil
		}
	}
}
