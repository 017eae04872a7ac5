package observe

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

const (
	statusInterval = 500 * time.Millisecond
	// readInterval is no multiple of etcd's 100 ms between commits, so the reads meet every phase.
	readInterval = 130 * time.Millisecond
	// newsTime is more than a healthy voter takes to hear of a leader.
	newsTime = 2 * time.Second
)

// raftState is one answer to Status. leader is 0 if the voter has none.
type raftState struct {
	at            time.Time
	leader        uint64
	term, applied uint64
}

// raftHistory is how one voter took part in the quorum.
type raftHistory struct {
	states []raftState
	reads  cause.Times
	failed int
	// served has the ends of the quorum reads that succeeded.
	served []time.Time
}

// watchRaft asks a voter for its status, and reads through the quorum, until ctx ends. Neither enters etcd's log.
// It does not use etcd's client, whose retries would hide failures.
func (o Options) watchRaft(ctx context.Context, id, endpoint string) (h raftHistory) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return h // Observe has said so
	}
	credentials := insecure.NewCredentials()
	if u.Scheme == "https" {
		credentials = o.Etcd.Credentials()
	}
	redial := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Second, Multiplier: 1, MaxDelay: time.Second}}
	redial.MinConnectTimeout = 20 * time.Second // gRPC's default
	conn, err := grpc.NewClient("passthrough:///"+u.Host,
		grpc.WithNoProxy(), grpc.WithTransportCredentials(credentials), grpc.WithConnectParams(redial))
	if err != nil {
		return h
	}
	defer conn.Close()
	askStatus := func() {
		s, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err == nil && isMember(id, s.GetHeader().GetMemberId()) {
			h.states = append(h.states, raftState{time.Now(), s.Leader, s.RaftTerm, s.RaftAppliedIndex})
		}
	}
	askStatus() // makes the connection, which no read should wait for
	var wg sync.WaitGroup
	wg.Go(func() { repeat(ctx, statusInterval, askStatus) })
	repeat(ctx, readInterval, func() { h.read(ctx, pb.NewKVClient(conn)) })
	wg.Wait()
	return h
}

func isMember(id string, number uint64) bool {
	parsed, err := strconv.ParseUint(id, 16, 64)
	return err == nil && parsed == number
}

func (h *raftHistory) read(ctx context.Context, kv pb.KVClient) {
	begun := time.Now()
	_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("health"), CountOnly: true})
	h.reads.Add(time.Since(begun), 1)
	switch status.Code(err) {
	case codes.OK, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument: // etcd checks the user after the quorum
		h.served = append(h.served, time.Now())
	case codes.Unavailable, codes.DeadlineExceeded, codes.Unknown:
		if ctx.Err() == nil {
			h.failed++
		}
	}
}

// spans calls visit with the first and the last state of each series in which key stays the same.
func (h raftHistory) spans(key func(raftState) uint64, visit func(first, last raftState)) {
	start := 0
	for i, s := range h.states {
		if i+1 == len(h.states) || key(h.states[i+1]) != key(s) {
			visit(h.states[start], s)
			start = i + 1
		}
	}
}

// timeWithoutLeader leaves out elections, and times in which too few voters ran. all has every voter.
func (h raftHistory) timeWithoutLeader(all []raftHistory, electionTimeout time.Duration) (total time.Duration) {
	h.spans(func(s raftState) uint64 { return s.leader }, func(first, last raftState) {
		if first.leader != 0 {
			return
		}
		// A run may be shorter than the longest election. If it has never seen a leader, less has to do.
		election := 3 * electionTimeout
		if first == h.states[0] && last == h.states[len(h.states)-1] {
			election = min(election, 2*newsTime)
		}
		within := func(t time.Time, margin time.Duration) bool { return t.After(first.at) && last.at.Sub(t) >= margin }
		othersServed, running := false, 0
		for _, other := range all {
			othersServed = othersServed || slices.ContainsFunc(other.served, func(t time.Time) bool { return within(t, newsTime) })
			if slices.ContainsFunc(other.states, func(s raftState) bool { return s.leader == 0 && within(s.at, election) }) {
				running++
			}
		}
		if othersServed || running >= membership.Quorum(len(all)) {
			total += last.at.Sub(first.at)
		}
	})
	return total
}

// timeStuck returns the longest time in which the voter applied nothing while another was ahead.
func (h raftHistory) timeStuck(all []raftHistory) (longest time.Duration) {
	h.spans(func(s raftState) uint64 { return s.applied }, func(first, last raftState) {
		if first == last {
			return
		}
		for _, other := range all {
			if i := slices.IndexFunc(other.states, func(s raftState) bool { return s.applied > last.applied }); i >= 0 {
				longest = max(longest, min(last.at.Sub(first.at), last.at.Sub(other.states[i].at)))
			}
		}
	})
	return longest
}
