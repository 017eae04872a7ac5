package etcd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
	"suffrage/membership/control"
)

// minVoters is the fewest voters that a removal may leave (invariant 1). Two removals are
// exempt: that of a dead voter, and that of a newcomer if there were fewer before.
const minVoters = 3

// replyMargin is the time that the last reply needs. It comes on top of etcd's own
// timeout (internal/notes/etcd.md#request-timeout): a client that stops waiting earlier
// reports failures of changes that are still made.
const replyMargin = time.Second

// Changer changes the membership. Before each change it observes the whole cluster on new connections. It
// sends nothing if the change is already made, or if it rejects the change itself. It calls the leader on a
// new connection: only the leader can hand over, and the member that gets the call judges whether a removal
// is safe (internal/notes/etcd.md#who-judges-a-removal).
//
// It never retries, and does not know the Lease. The caller checks the Lease right before each change.
type Changer struct {
	cfg           Config
	changeTimeout time.Duration
	// Open returns the open operation, or nil. Remove uses it. A nil func means that there is none.
	Open func() (*membership.Operation, error)
	// Hold has these hosts hold their writes until the leader has moved or the context ends. It says which ones do not, and why.
	// HostOf names the host at a peer address. Both may be nil.
	Hold   func(ctx context.Context, hosts []string) (unheld string)
	HostOf func(address string) string
	// Point is a hook for tests, called right before and after each change. It may be nil.
	Point func(name string)
}

var _ control.Members = (*Changer)(nil)

// NewChanger returns a Changer without connecting. cfg must be valid. electionTimeout is the members' own.
func NewChanger(cfg Config, electionTimeout time.Duration) *Changer {
	return &Changer{cfg: cfg, changeTimeout: 5*time.Second + 2*electionTimeout + replyMargin}
}

// Most returns how long after it was sent a change may still take effect: 5 s, two election timeouts, and a
// second for the reply. The observations before and after add at most five times Config.Timeout on a LAN.
func (c *Changer) Most() time.Duration { return c.changeTimeout }

// pendingChange is a change that is not sent yet, with the cluster as it was observed right before.
type pendingChange struct {
	Observation
	op, subject string
	leader      membership.Member
}

// observe observes the cluster once, on new connections and with the write check.
func (c *Changer) observe(ctx context.Context) Observation {
	return NewObserver(c.cfg, Options{HostOf: c.HostOf}).Observe(ctx)
}

// prepareChange observes the cluster and finds its leader. It rejects the change unless a quorum confirms
// the member list and the leader answers.
func (c *Changer) prepareChange(ctx context.Context, op, subject string) (pendingChange, error) {
	s := pendingChange{Observation: c.observe(ctx), op: op, subject: subject}
	if s.Error != "" {
		return s, s.reject(ErrNotSent, s.Error, true)
	}
	for _, m := range s.Members {
		// An isolated former leader may name itself too, in an older term.
		if !m.Learner && m.Responding && m.Leader == m.ID && m.RaftTerm >= s.leader.RaftTerm {
			s.leader = m
		}
	}
	if s.leader.ID == "" {
		return s, s.reject(ErrNotSent, "no voter that answers says that it leads", true)
	}
	return s, nil
}

// reject returns a RejectedError for this change. retry tells whether waiting may help.
func (s pendingChange) reject(why error, detail string, retry bool) error {
	return &RejectedError{Op: s.op, Subject: s.subject, Err: why, Detail: detail, Retry: retry}
}

// votersExcept returns the labels of all voters except the one with this ID. silent has those of them that
// do not answer, each with its error.
func (s pendingChange) votersExcept(id string) (all, silent []string) {
	for _, m := range s.Members {
		if m.Learner || m.ID == id {
			continue
		}
		all = append(all, m.Label())
		if !m.Responding {
			silent = append(silent, m.Label()+" ("+m.Error+")")
		}
	}
	return all, silent
}

// requireVotersAnswer rejects the change if a voter does not answer. exempt is the ID of one that need not,
// or "".
func (s pendingChange) requireVotersAnswer(exempt string) error {
	if _, silent := s.votersExcept(exempt); len(silent) > 0 {
		return s.reject(ErrSilent, strings.Join(silent, ", "), true)
	}
	return nil
}

// findMember returns the member with this ID.
func findMember(members []membership.Member, id string) (m membership.Member, listed bool) {
	i := slices.IndexFunc(members, func(m membership.Member) bool { return m.ID == id })
	if i < 0 {
		return membership.Member{}, false
	}
	return members[i], true
}

// sendToLeader connects to the leader and sends one change. It returns nil, a RejectedError or
// control.ErrUnknown.
func (c *Changer) sendToLeader(ctx context.Context, s pendingChange, change func(context.Context, *Conn) error) error {
	conn, err := c.connectLeader(ctx, s)
	if err != nil {
		return err
	}
	defer conn.Close()
	return c.send(ctx, conn, s, change)
}

// connectLeader returns a new connection to the leader, or a RejectedError.
func (c *Changer) connectLeader(ctx context.Context, s pendingChange) (*Conn, error) {
	t, err := c.cfg.TLS()
	if err != nil {
		return nil, s.reject(ErrNotSent, err.Error(), true)
	}
	id, err := strconv.ParseUint(s.leader.ID, 16, 64)
	if err != nil {
		return nil, s.reject(ErrNotSent, err.Error(), false)
	}
	// Status proves that the connection works and leads to the right member. So
	// what fails before it was never sent, and what fails after it is unknown.
	ctx, cancel := rtt.WithTimeout(c.cfg.WithLogin(ctx), c.cfg.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	conn, _, err := dialMemberStatus(ctx, t, s.Reached[s.leader.ID], id)
	if err != nil {
		return nil, s.reject(ErrNotSent, err.Error(), true)
	}
	return conn, nil
}

// send sends one change over a connection of connectLeader.
func (c *Changer) send(ctx context.Context, conn *Conn, s pendingChange, change func(context.Context, *Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.changeTimeout) // others rely on Most, so a slow link adds nothing
	defer cancel()
	c.callHook("before " + s.op)
	err := conn.wrapError(s.op, change(ctx, conn))
	c.callHook("after " + s.op)
	return classifyChangeError(s.op, s.subject, err)
}

// callHook calls the tests' hook Point, if there is one.
func (c *Changer) callHook(name string) {
	if c.Point != nil {
		c.Point(name)
	}
}

// AddLearner adds a member without a vote. Every voter has to answer.
func (c *Changer) AddLearner(ctx context.Context, peerURL string) error {
	s, err := c.prepareChange(ctx, "add learner", peerURL)
	if err != nil {
		return err
	}
	if isLearner, listed := findPeerURL(s.Members, peerURL); listed && isLearner {
		return nil
	} else if listed {
		return s.reject(rpctypes.ErrPeerURLExist, "it votes already", false)
	}
	if err := s.requireVotersAnswer(""); err != nil {
		return err
	}
	err = c.sendToLeader(ctx, s, func(ctx context.Context, conn *Conn) error {
		_, err := conn.cluster().MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL}, IsLearner: true})
		return err
	})
	switch rejectionReason(err) {
	case rpctypes.ErrPeerURLExist, rpctypes.ErrMemberExist:
		return c.ignoreIfApplied(ctx, err, func(members []membership.Member) bool {
			isLearner, listed := findPeerURL(members, peerURL)
			return listed && isLearner
		})
	case rpctypes.ErrMemberNotFound:
		return s.reject(ErrSameSecond, "ask again in a second", true)
	}
	return err
}

// findPeerURL reports whether a member has this peer URL, and whether that member is a learner.
func findPeerURL(members []membership.Member, peerURL string) (isLearner, listed bool) {
	for _, m := range members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m.Learner, true
		}
	}
	return false, false
}

// Promote gives a learner its vote. Every voter has to answer. The learner need not,
// because a new member answers late (internal/notes/etcd.md#late-answers-of-a-new-member) and
// etcd knows how far it has come. So a learner that froze after it had caught up may
// be promoted. Exception: a learner that becomes the second voter has to answer.
// Without it nothing can be written any more, not even its removal.
func (c *Changer) Promote(ctx context.Context, id string) error {
	s, err := c.prepareChange(ctx, "promote", id)
	if err != nil {
		return err
	}
	m, listed := findMember(s.Members, id)
	number, parseErr := strconv.ParseUint(id, 16, 64)
	switch {
	case !listed || parseErr != nil:
		return s.reject(rpctypes.ErrMemberNotFound, "", false)
	case !m.Learner:
		return nil
	}
	if err := s.requireVotersAnswer(""); err != nil {
		return err
	}
	voters, _ := s.votersExcept("")
	neededForQuorum := len(voters) < membership.Quorum(len(voters)+1)
	if neededForQuorum && !m.Responding {
		return s.reject(ErrSilent, m.Label()+" ("+m.Error+"), which would be the second voter", true)
	}
	err = c.sendToLeader(ctx, s, func(ctx context.Context, conn *Conn) error {
		_, err := conn.cluster().MemberPromote(ctx, &pb.MemberPromoteRequest{ID: number})
		return err
	})
	if rejectionReason(err) == rpctypes.ErrMemberNotLearner {
		return c.ignoreIfApplied(ctx, err, func(members []membership.Member) bool {
			m, listed := findMember(members, id)
			return listed && !m.Learner
		})
	}
	return err
}

// Spare checks that the cluster can do without a voter for a while: it does not lead, and all other voters
// answer. It changes nothing.
func (c *Changer) Spare(ctx context.Context, id string) error {
	s, err := c.prepareChange(ctx, "do without", id)
	if err != nil {
		return err
	}
	switch leads, silent := membership.Spare(s.Members, id); {
	case leads:
		return s.reject(ErrLeads, "", false)
	case len(silent) > 0:
		return s.requireVotersAnswer(id)
	}
	return nil
}

// ignoreIfApplied observes the cluster again after etcd rejected a change. It returns nil if the member list
// shows the wanted result anyway, and control.ErrUnknown if no quorum confirms the list.
func (c *Changer) ignoreIfApplied(ctx context.Context, rejected error, isApplied func([]membership.Member) bool) error {
	ob := c.observe(ctx)
	switch {
	case ob.Error != "":
		return fmt.Errorf("%w: %v, and the list could not be read again: %s", control.ErrUnknown, rejected, ob.Error)
	case isApplied(ob.Members):
		return nil
	}
	return rejected
}

// rejectionReason returns the cause inside a RejectedError, and nil for any other error.
func rejectionReason(err error) error {
	if r, ok := err.(*RejectedError); ok {
		return r.Err
	}
	return nil
}
