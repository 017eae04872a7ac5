package scope

import (
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
)

// maxDepth bounds messages within messages. A nested transaction takes two levels.
const maxDepth = 40

// Filter decodes a request into m, checks it, and returns it encoded anew. So etcd gets exactly what was
// checked, and no field that only a newer etcd knows.
func (p Prefix) Filter(data []byte, m proto.Message) ([]byte, error) {
	if err := (proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxDepth}).Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("the request cannot be read: %w", err)
	}
	p.adapt(m)
	if err := p.check(m); err != nil {
		return nil, err
	}
	return proto.Marshal(m)
}

// adapt brings requests under the prefix that common clients cannot be told to make otherwise.
func (p Prefix) adapt(m proto.Message) {
	switch r := m.(type) {
	case *pb.LeaseGrantRequest:
		if r.ID == 0 {
			r.ID = p.newLease()
		}
	case *pb.RangeRequest:
		// etcdctl endpoint health reads this key to prove a quorum. Counting a key of the client does that too.
		if string(r.Key) == "health" && len(r.RangeEnd) == 0 {
			r.Key, r.CountOnly = []byte(p.text), true
		}
		p.narrow(&r.Key, &r.RangeEnd)
	case *pb.WatchRequest:
		if create := r.GetCreateRequest(); create != nil {
			p.narrow(&create.Key, &create.RangeEnd)
		}
	}
}

// OwnLeases removes the leases of other owners from a list.
func (p Prefix) OwnLeases(list *pb.LeaseLeasesResponse) {
	list.Leases = slices.DeleteFunc(list.Leases, func(l *pb.LeaseStatus) bool { return !p.ownsLease(l.ID) })
}

func (p Prefix) check(m proto.Message) error {
	switch r := m.(type) {
	case *pb.RangeRequest:
		return p.checkKeys(r.Key, r.RangeEnd)
	case *pb.DeleteRangeRequest:
		return p.checkKeys(r.Key, r.RangeEnd)
	case *pb.PutRequest:
		return p.checkPut(r.Key, r.Lease)
	case *v3lockpb.LockRequest:
		return p.checkPut(queueOf(r.Name), r.Lease)
	case *v3lockpb.UnlockRequest:
		return p.checkKeys(r.Key, nil)
	case *v3electionpb.CampaignRequest:
		return p.checkPut(queueOf(r.Name), r.Lease)
	case *v3electionpb.LeaderRequest:
		return p.checkKeys(queueOf(r.Name), nil)
	case *v3electionpb.ProclaimRequest:
		return p.checkPut(r.Leader.GetKey(), r.Leader.GetLease())
	case *v3electionpb.ResignRequest:
		return p.checkPut(r.Leader.GetKey(), r.Leader.GetLease())
	case *pb.TxnRequest:
		return p.checkTxn(r)
	case *pb.WatchRequest:
		if create := r.GetCreateRequest(); create != nil {
			return p.checkKeys(create.Key, create.RangeEnd)
		}
		return nil // the others concern only watches of the same stream
	case *pb.LeaseGrantRequest:
		if !p.ownsLease(r.ID) {
			return errors.New("a client cannot choose the ID of a lease: leave it out")
		}
		return nil
	case *pb.LeaseRevokeRequest:
		return p.checkLease(r.ID)
	case *pb.LeaseKeepAliveRequest:
		return p.checkLease(r.ID)
	case *pb.LeaseTimeToLiveRequest:
		return p.checkLease(r.ID)
	case *pb.AlarmRequest:
		if r.Action != pb.AlarmRequest_GET {
			return errors.New("a client can only list alarms")
		}
		return nil
	case *pb.LeaseLeasesRequest, *pb.MemberListRequest, *pb.StatusRequest, *pb.AuthStatusRequest, *pb.AuthenticateRequest,
		*grpc_health_v1.HealthCheckRequest, *grpc_health_v1.HealthListRequest:
		return nil
	}
	return errors.New("a client cannot make this kind of request")
}

// queueOf returns the beginning of the keys that etcd reads and writes for a lock or an election
// (client/v3/concurrency).
func queueOf(name []byte) []byte { return slices.Concat(name, []byte("/")) }

// checkPut checks a key and its lease, which is 0 for none.
func (p Prefix) checkPut(key []byte, lease int64) error {
	if err := p.checkKeys(key, nil); err != nil || lease == 0 {
		return err
	}
	return p.checkLease(lease)
}

// checkTxn checks the comparisons too, because their result tells about a key.
func (p Prefix) checkTxn(t *pb.TxnRequest) error {
	for _, c := range t.Compare {
		if err := p.checkKeys(c.Key, c.RangeEnd); err != nil {
			return err
		}
	}
	for _, op := range slices.Concat(t.Success, t.Failure) {
		var inner proto.Message
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			inner = r.RequestRange
		case *pb.RequestOp_RequestPut:
			inner = r.RequestPut
		case *pb.RequestOp_RequestDeleteRange:
			inner = r.RequestDeleteRange
		case *pb.RequestOp_RequestTxn:
			inner = r.RequestTxn
		}
		if err := p.check(inner); err != nil {
			return err
		}
	}
	return nil
}

func (p Prefix) checkKeys(key, end []byte) error {
	switch {
	case p.covers(key, end):
		return nil
	case len(end) == 0:
		return fmt.Errorf("key %.80q is outside the prefix %s", key, p)
	}
	return fmt.Errorf("the keys from %.80q to %.80q are not all under the prefix %s", key, end, p)
}

func (p Prefix) checkLease(id int64) error {
	if !p.ownsLease(id) {
		return fmt.Errorf("lease %x does not belong to the prefix %s", id, p)
	}
	return nil
}
