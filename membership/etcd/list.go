package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/rtt"
)

// listAnswer is one configured endpoint's answer about the membership.
type listAnswer struct {
	index      int // in Config.Endpoints
	endpoint   string
	raft       raftState
	id         uint64       // of the member that answered
	member     *pb.Member   // the member that answered; nil if it is not in its own list
	quorumList []*pb.Member // read through a quorum; nil when err is set
	localList  []*pb.Member // what the member has in its own store
	err        error
}

// fetchList reads the member list from one endpoint twice: before and after a read through a quorum. That
// read brings the member's own list up to date, and etcd 3.4 has no other way. A learner serves neither, so
// no list comes from a learner.
func (open *connection) fetchList(ctx context.Context) (a listAnswer) {
	if a.err = open.dialErr; a.err != nil {
		return a
	}
	c := open.conn
	own, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		a.err = c.wrapError("member list", err)
		return a
	}
	a.localList, a.raft.cluster, a.id = own.Members, own.Header.GetClusterId(), own.Header.GetMemberId()
	if a.err = open.waitRead(ctx); a.err != nil {
		return a
	}
	// Only after that read: a member that was cut off names its old leader until then.
	var s *pb.StatusResponse
	var statusErr error
	var asking sync.WaitGroup
	asking.Go(func() { s, statusErr = c.maintenance().Status(ctx, &pb.StatusRequest{}) })
	list, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	asking.Wait()
	if a.err = cmp.Or(c.wrapError("member list", err), c.wrapError("status", statusErr)); a.err != nil {
		return a
	}
	if n := len(list.Members); n == 0 || n > maxMembers {
		a.err = fmt.Errorf("etcd: member list of %s has %d members; 1 to %d are expected", c.Endpoint, n, maxMembers)
		return a
	}
	a.quorumList, a.raft.leader, a.raft.term = list.Members, s.Leader, s.RaftTerm
	a.raft.members = strings.Join(summarizeMembers(a.quorumList), " ")
	if i := slices.IndexFunc(a.quorumList, func(m *pb.Member) bool { return m.ID == s.Header.GetMemberId() }); i >= 0 {
		a.member = a.quorumList[i]
	}
	return a
}

// fetchLists asks the endpoints for their member lists at once, and sends the answers as they come.
func (all connections) fetchLists(ctx context.Context, endpoints []string) <-chan listAnswer {
	answers := make(chan listAnswer, len(endpoints))
	for i, e := range endpoints {
		go func() {
			a := all[e].fetchList(ctx)
			a.index, a.endpoint = i, e
			answers <- a
		}()
	}
	return answers
}

// listMembers asks all endpoints at once, and returns the first list that a quorum confirms: within one
// cluster any such list is right. Without one it returns some member's own list, and writes the reason into
// ob. waitAll returns the answers of all endpoints, for detectSplit.
func (o *Observer) listMembers(ctx context.Context, open connections, ob *Observation) (members []*pb.Member, waitAll func() []listAnswer) {
	ctx, cancel := o.withMemberTimeout(ctx)
	left := len(o.cfg.Endpoints)
	answers, all := open.fetchLists(ctx, o.cfg.Endpoints), make([]listAnswer, left)
	next := func() listAnswer {
		a := <-answers
		left--
		all[a.index] = a
		return a
	}
	waitAll = func() []listAnswer {
		defer cancel()
		for left > 0 && !o.onlyJoiningLeft(all, members) {
			next()
		}
		defer time.AfterFunc(joiningTimeout, cancel).Stop()
		for left > 0 {
			next()
		}
		return all
	}
	for left > 0 {
		if a := next(); a.err == nil {
			ob.ClusterID = ID(a.raft.cluster)
			return a.quorumList, waitAll
		}
	}
	var troubles []Trouble
	for _, a := range all {
		troubles = append(troubles, newTrouble(a.endpoint, a.endpoint, a.err))
		if members == nil && len(a.localList) <= maxMembers {
			members = a.localList
			if a.localList != nil {
				ob.ClusterID = ID(a.raft.cluster)
			}
		}
	}
	ob.Error = describeListFailure(o.cfg.Timeout.Std()+(rtt.Connect+rtt.Quorum).Duration(), troubles)
	ob.Unanswered = !slices.ContainsFunc(all, listAnswer.hasAnswered)
	ob.Troubles = append(ob.Troubles, troubles...)
	return members, waitAll
}

// joiningTimeout is how much longer than the others a joining member's endpoint may take. Its
// port accepts connections for seconds before it answers
// (internal/notes/etcd.md#late-answers-of-a-new-member), so the full timeout would delay each step of a
// swap. If that host runs another cluster instead, it never catches up and etcd refuses its promotion.
const joiningTimeout = 100 * time.Millisecond

// onlyJoiningLeft reports whether every endpoint that has not answered yet is on the host of a
// member that has not started. Read-only observers delay no swap, so they wait for all.
func (o *Observer) onlyJoiningLeft(answers []listAnswer, members []*pb.Member) bool {
	var joining []string
	for _, m := range members {
		if len(m.ClientURLs) == 0 && len(m.PeerURLs) > 0 {
			joining = append(joining, hostname(m.PeerURLs[0]))
		}
	}
	for i, a := range answers {
		if a.endpoint == "" && !slices.Contains(joining, hostname(o.cfg.Endpoints[i])) {
			return false
		}
	}
	return !o.readOnly
}

// hostname returns a URL's host without the port, or the whole text if it does not parse.
func hostname(rawURL string) string {
	if u, err := url.Parse(rawURL); err == nil {
		return u.Hostname()
	}
	return rawURL
}

// hasAnswered reports whether anything answered at the endpoint, even with an error.
func (a listAnswer) hasAnswered() bool {
	silences := []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.ETIMEDOUT, context.DeadlineExceeded, os.ErrDeadlineExceeded}
	return a.localList != nil || !slices.ContainsFunc(silences, func(s error) bool { return errors.Is(a.err, s) })
}

// newTrouble explains the error of a call to an endpoint, with the next step.
func newTrouble(subject, endpoint string, err error) Trouble {
	what, next := Explain(err, endpoint)
	return Trouble{Subject: subject, What: what, Next: next}
}

// withMemberTimeout limits a series of requests to one member. Each request has Config.Timeout, so only
// a member that keeps answering gets the extra time.
func (o *Observer) withMemberTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, 2*o.cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
}
