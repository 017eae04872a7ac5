package endpoint

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
)

// kind is how a method is led.
type kind int

const (
	read    kind = iota + 1 // one request, one answer, from any voter
	write                   // one request, one answer, proposed by the leader
	pages                   // one request, many answers, and an end
	endless                 // both ways for as long as both like
	waits                   // a write that may wait for long, so it must not end when the leader changes
)

// methods are all that the datastore's client may call: what an API server and K3s use of etcd.
// Clients that want the members, alarms, users or a snapshot go to a voter, with a
// certificate of the fleet.
var methods = map[string]kind{
	pb.KV_Range_FullMethodName:              read,
	pb.KV_RangeStream_FullMethodName:        pages,
	pb.KV_Put_FullMethodName:                write,
	pb.KV_DeleteRange_FullMethodName:        write,
	pb.KV_Txn_FullMethodName:                write,
	pb.KV_Compact_FullMethodName:            write,
	pb.Watch_Watch_FullMethodName:           endless,
	pb.Lease_LeaseGrant_FullMethodName:      write,
	pb.Lease_LeaseRevoke_FullMethodName:     write,
	pb.Lease_LeaseKeepAlive_FullMethodName:  endless,
	pb.Lease_LeaseTimeToLive_FullMethodName: read,
	pb.Lease_LeaseLeases_FullMethodName:     read,
	pb.Maintenance_Status_FullMethodName:    read,
}

// clientMethod is a method for clients with a prefix.
type clientMethod struct {
	kind              kind
	request, response proto.Message
	paths             []string // in the JSON API
}

// clientMethods are all that such a client may call. Compact is missing, because it drops the history of all keys.
var clientMethods = map[string]clientMethod{
	pb.KV_Range_FullMethodName:              {read, &pb.RangeRequest{}, &pb.RangeResponse{}, []string{"/v3/kv/range"}},
	pb.KV_RangeStream_FullMethodName:        {pages, &pb.RangeRequest{}, &pb.RangeStreamResponse{}, nil},
	pb.KV_Put_FullMethodName:                {write, &pb.PutRequest{}, &pb.PutResponse{}, []string{"/v3/kv/put"}},
	pb.KV_DeleteRange_FullMethodName:        {write, &pb.DeleteRangeRequest{}, &pb.DeleteRangeResponse{}, []string{"/v3/kv/deleterange"}},
	pb.KV_Txn_FullMethodName:                {write, &pb.TxnRequest{}, &pb.TxnResponse{}, []string{"/v3/kv/txn"}},
	pb.Watch_Watch_FullMethodName:           {endless, &pb.WatchRequest{}, &pb.WatchResponse{}, []string{"/v3/watch"}},
	pb.Lease_LeaseGrant_FullMethodName:      {write, &pb.LeaseGrantRequest{}, &pb.LeaseGrantResponse{}, []string{"/v3/lease/grant"}},
	pb.Lease_LeaseRevoke_FullMethodName:     {write, &pb.LeaseRevokeRequest{}, &pb.LeaseRevokeResponse{}, []string{"/v3/lease/revoke", "/v3/kv/lease/revoke"}},
	pb.Lease_LeaseKeepAlive_FullMethodName:  {endless, &pb.LeaseKeepAliveRequest{}, &pb.LeaseKeepAliveResponse{}, []string{"/v3/lease/keepalive"}},
	pb.Lease_LeaseTimeToLive_FullMethodName: {read, &pb.LeaseTimeToLiveRequest{}, &pb.LeaseTimeToLiveResponse{}, []string{"/v3/lease/timetolive", "/v3/kv/lease/timetolive"}},
	pb.Lease_LeaseLeases_FullMethodName:     {read, &pb.LeaseLeasesRequest{}, &pb.LeaseLeasesResponse{}, []string{"/v3/lease/leases", "/v3/kv/lease/leases"}},
	pb.Cluster_MemberList_FullMethodName:    {read, &pb.MemberListRequest{}, &pb.MemberListResponse{}, []string{"/v3/cluster/member/list"}},
	pb.Maintenance_Status_FullMethodName:    {read, &pb.StatusRequest{}, &pb.StatusResponse{}, []string{"/v3/maintenance/status"}},
	pb.Maintenance_Alarm_FullMethodName:     {read, &pb.AlarmRequest{}, &pb.AlarmResponse{}, []string{"/v3/maintenance/alarm"}},

	pb.Auth_AuthStatus_FullMethodName:   {read, &pb.AuthStatusRequest{}, &pb.AuthStatusResponse{}, []string{"/v3/auth/status"}},
	pb.Auth_Authenticate_FullMethodName: {read, &pb.AuthenticateRequest{}, &pb.AuthenticateResponse{}, []string{"/v3/auth/authenticate"}},

	lock.Lock_Lock_FullMethodName:             {waits, &lock.LockRequest{}, &lock.LockResponse{}, []string{"/v3/lock/lock"}},
	lock.Lock_Unlock_FullMethodName:           {write, &lock.UnlockRequest{}, &lock.UnlockResponse{}, []string{"/v3/lock/unlock"}},
	election.Election_Campaign_FullMethodName: {waits, &election.CampaignRequest{}, &election.CampaignResponse{}, []string{"/v3/election/campaign"}},
	election.Election_Proclaim_FullMethodName: {write, &election.ProclaimRequest{}, &election.ProclaimResponse{}, []string{"/v3/election/proclaim"}},
	election.Election_Leader_FullMethodName:   {read, &election.LeaderRequest{}, &election.LeaderResponse{}, []string{"/v3/election/leader"}},
	election.Election_Observe_FullMethodName:  {endless, &election.LeaderRequest{}, &election.LeaderResponse{}, []string{"/v3/election/observe"}},
	election.Election_Resign_FullMethodName:   {write, &election.ResignRequest{}, &election.ResignResponse{}, []string{"/v3/election/resign"}},

	health.Health_Check_FullMethodName: {read, &health.HealthCheckRequest{}, &health.HealthCheckResponse{}, nil},
	health.Health_List_FullMethodName:  {read, &health.HealthListRequest{}, &health.HealthListResponse{}, nil},
	health.Health_Watch_FullMethodName: {endless, &health.HealthCheckRequest{}, &health.HealthCheckResponse{}, nil},
}
