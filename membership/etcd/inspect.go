package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// inspection is the result of asking one member.
type inspection struct {
	member    membership.Member
	url       string
	alarms    []membership.Alarm
	downgrade *pb.DowngradeInfo
	trouble   *Trouble
}

var errNoClientURL = errors.New("etcd: it has no client URL")

// checkKey is never written: see writeCheck.
const checkKey = "/suffrage/check"

// newInspection returns what the member list says about a member.
func (o *Observer) newInspection(m *pb.Member) inspection {
	l := inspection{member: membership.Member{ID: ID(m.ID), Name: m.Name, Host: o.hostOfURLs(m.PeerURLs),
		PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner}}
	if !slices.ContainsFunc(m.ClientURLs, func(u string) bool { return o.hostOfURLs([]string{u}) == l.member.Host }) {
		l.member.ClientHost = o.hostOfURLs(m.ClientURLs)
	}
	return l
}

// inspectMember reads one member's status. For a voter it also reads its own member list, and checks that it
// reaches a quorum. Failures are part of the result.
func (o *Observer) inspectMember(
	ctx context.Context, t *tls.Config, open connections, m *pb.Member, shared *sharedEndpoints, cluster string,
) inspection {
	l := o.newInspection(m)
	if !l.member.Started() {
		l.member.Error = "it was added but has never started"
		l.trouble = &Trouble{Subject: l.label(), Member: l.member.ID, What: l.member.Error,
			Next: fmt.Sprintf("start it, or remove it again: %s", advice.Run("etcdctl member remove %s", l.member.ID))}
		return l
	}
	ctx, cancel := o.withMemberTimeout(ctx)
	defer cancel()
	c, s, err := o.connectMember(ctx, t, open, m, shared)
	if err != nil {
		return l.withFailure(err)
	}
	defer c.Close()
	l.url = c.Endpoint
	l.recordStatus(s)
	if got := ID(s.Header.GetClusterId()); got != cluster {
		l.member.Error = fmt.Sprintf("it belongs to cluster %s, the list to cluster %s", got, cluster)
		l.trouble = &Trouble{Subject: l.label(), Member: l.member.ID, What: l.member.Error,
			Next: "stop the member of the wrong cluster before anything else"}
		return l
	}
	if m.IsLearner {
		// Learners serve nothing that could prove more. A voter of the list that
		// believes itself a learner goes on, and fails below.
		l.member.Responding = true
		return l
	}
	checked := make(chan error, 1)
	go func() { checked <- o.checkQuorum(ctx, open, c) }()
	if err := l.fetchLocalList(ctx, c); err != nil {
		return l.withFailure(err)
	}
	err = <-checked
	if alarm := alarmOf(err); alarm != pb.AlarmType_NONE {
		// The member answered, and the alarm is the whole cluster's problem. A read still
		// shows whether it reaches a quorum.
		l.alarms = append(l.alarms, membership.Alarm{Member: l.member.ID, Kind: alarm.String()})
		t := newTrouble(l.label(), c.Endpoint, err)
		t.Member = l.member.ID
		l.trouble = &t
		err = open.readCheck(ctx, c)
	}
	if err != nil {
		return l.withFailure(err)
	}
	l.member.Responding = true
	return l
}

// alarmOf returns the alarm that made etcd refuse a write.
func alarmOf(err error) pb.AlarmType {
	switch {
	case errors.Is(err, rpctypes.ErrNoSpace):
		return pb.AlarmType_NOSPACE
	case errors.Is(err, rpctypes.ErrCorrupt):
		return pb.AlarmType_CORRUPT
	}
	return pb.AlarmType_NONE
}

func (l inspection) label() string { return l.member.Label() }

// withFailure returns the inspection with an explanation of why the member does not respond.
func (l inspection) withFailure(err error) inspection {
	endpoint := strings.Join(l.member.ClientURLs, ",")
	if call := (*CallError)(nil); errors.As(err, &call) {
		endpoint = call.Endpoint
		if call.stuck {
			l.member.Connection = membership.ConnectionStuck
		}
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		l.member.Connection = membership.ConnectionRefused
	}
	what, next := Explain(err, endpoint)
	if l.url != "" {
		what = "it answers Status, but not a request through a quorum: " + what
	}
	l.member.Error = what
	l.trouble = &Trouble{Subject: l.label(), Member: l.member.ID, What: what, Next: next}
	return l
}

// dialStatus connects to a URL, and reads the status of whichever member answers. The caller closes the
// connection.
func dialStatus(ctx context.Context, t *tls.Config, url string) (*Conn, *pb.StatusResponse, error) {
	c, err := Dial(url, t)
	if err != nil {
		return nil, nil, err
	}
	s, err := c.maintenance().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		err = c.wrapError("status", err)
		c.Close()
		return nil, nil, err
	}
	return c, s, nil
}

// dialMemberStatus connects to a URL, and reads the status of the member with this ID. It fails if another
// member answers. The caller closes the connection.
func dialMemberStatus(ctx context.Context, t *tls.Config, url string, id uint64) (*Conn, *pb.StatusResponse, error) {
	c, err := Dial(url, t)
	if err != nil {
		return nil, nil, err
	}
	s, err := c.fetchStatus(ctx, id)
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return c, s, nil
}

// fetchStatus reads the status of the member with this ID. It fails if another member answers.
func (c *Conn) fetchStatus(ctx context.Context, id uint64) (*pb.StatusResponse, error) {
	s, err := c.maintenance().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, c.wrapError("status", err)
	}
	if got := s.Header.GetMemberId(); got != id {
		return nil, fmt.Errorf("member %s answers at %s, not %s: its client URL leads to the wrong process", ID(got), c.Endpoint, ID(id))
	}
	return s, nil
}

// recordStatus copies leader, Raft position, version, sizes and alarms from a member's status.
func (l *inspection) recordStatus(s *pb.StatusResponse) {
	m := &l.member
	if s.Leader != 0 {
		m.Leader = ID(s.Leader)
	}
	m.RaftTerm, m.RaftIndex, m.AppliedIndex = s.RaftTerm, s.RaftIndex, s.RaftAppliedIndex
	m.Version, m.DBSize, m.DBInUse, m.Quota = s.Version, s.DbSize, s.DbSizeInUse, s.DbSizeQuota
	for _, e := range s.Errors {
		if a, ok := parseAlarm(e); ok {
			l.alarms = append(l.alarms, a)
		} else {
			m.StatusErrors = append(m.StatusErrors, e)
		}
	}
	l.downgrade = s.DowngradeInfo // 3.6 and later
}

// fetchLocalList reads the member list that this member has in its own store.
func (l *inspection) fetchLocalList(ctx context.Context, c *Conn) error {
	r, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return c.wrapError("member list", err)
	}
	if len(r.Members) > maxMembers {
		return fmt.Errorf("etcd: %s lists %d members; at most %d are expected", c.Endpoint, len(r.Members), maxMembers)
	}
	l.member.Opinion = summarizeMembers(r.Members)
	return nil
}

// checkQuorum checks that a voter reaches a quorum: by a read if the Observer is read-only, and otherwise by
// a write.
func (o *Observer) checkQuorum(ctx context.Context, open connections, c *Conn) error {
	if o.readOnly {
		return open.readCheck(ctx, c)
	}
	return writeCheck(ctx, c)
}

// readCheck reads a key through a quorum: etcd answers after its leader heard from a
// majority (ReadIndex), and nothing enters the log. etcd asks for permission only after
// that (Range in server/etcdserver/v3_server.go), so a user needs none.
func readCheck(ctx context.Context, c *Conn) error {
	_, err := c.kv().Range(ctx, &pb.RangeRequest{Key: []byte(checkKey), CountOnly: true})
	if err != nil && isAuthRefusal(err) {
		return nil
	}
	return c.wrapError("read through a quorum", err)
}

// writeCheck sends a transaction whose comparison is false by construction (no
// key has a version below 0), with a put in the branch not taken. etcd decides
// by the branches, not by the outcome, whether a transaction is a write
// (server/etcdserver/txn, IsTxnReadonly): so this one is proposed through this
// voter, appended and synced to the log of a majority, applied, and refused
// under a NOSPACE alarm, and yet changes no key and no revision.
// TestObserve verifies that on a running etcd: the revision stays, and the log
// grows with each check.
//
// Its weakness: on a database that is within a few hundred bytes of its quota
// it raises the NOSPACE alarm, as the next ordinary write would have.
func writeCheck(ctx context.Context, c *Conn) error {
	key := []byte(checkKey)
	never := &pb.Compare{Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_LESS, TargetUnion: &pb.Compare_Version{Version: 0}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	r, err := c.kv().Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{never}, Success: []*pb.RequestOp{put}})
	if err != nil {
		return c.wrapError("write check", err)
	}
	if r.Succeeded {
		return fmt.Errorf("etcd: write check of %s: a comparison that is never true was true; this is not etcd", c.Endpoint)
	}
	return nil
}

// Follows reports whether the member on a host answers that it does not lead. It asks only that member,
// so on its own host it takes no round trip. hostOf maps an address to its host.
func Follows(ctx context.Context, cfg Config, host string, hostOf func(address string) string) bool {
	t, err := cfg.TLS()
	if err != nil {
		return false
	}
	for _, endpoint := range cfg.Endpoints {
		if name := hostOf(hostname(endpoint)); name == "" || name != host {
			continue
		}
		if conn, s, err := dialStatus(cfg.WithLogin(ctx), t, endpoint); err == nil {
			conn.Close()
			return s.Leader != s.Header.GetMemberId()
		}
	}
	return false
}
