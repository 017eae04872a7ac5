package endpoint

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
)

// methodKind decides which voter gets a request, and when it may be retried.
type methodKind int

const (
	readCall      methodKind = iota + 1 // one request and one response, from any voter
	writeCall                           // one request and one response, from the leader
	pagedRead                           // one request and a finite number of responses
	endlessStream                       // messages both ways until one side ends it, such as a watch
	blockingWrite                       // a write that may wait for long, such as a lock; it outlasts a change of leader
)

// datastoreMethods are all that a client of endpoint.listen may call: what an API server and K3s use of
// etcd. For members, alarms, users or a snapshot, a client must connect to a voter, with a certificate of
// the fleet.
var datastoreMethods = map[string]methodKind{
	pb.KV_Range_FullMethodName:              readCall,
	pb.KV_RangeStream_FullMethodName:        pagedRead,
	pb.KV_Put_FullMethodName:                writeCall,
	pb.KV_DeleteRange_FullMethodName:        writeCall,
	pb.KV_Txn_FullMethodName:                writeCall,
	pb.KV_Compact_FullMethodName:            writeCall,
	pb.Watch_Watch_FullMethodName:           endlessStream,
	pb.Lease_LeaseGrant_FullMethodName:      writeCall,
	pb.Lease_LeaseRevoke_FullMethodName:     writeCall,
	pb.Lease_LeaseKeepAlive_FullMethodName:  endlessStream,
	pb.Lease_LeaseTimeToLive_FullMethodName: readCall,
	pb.Lease_LeaseLeases_FullMethodName:     readCall,
	pb.Maintenance_Status_FullMethodName:    readCall,
}

// clientMethod describes a method that clients with a prefix may call. request and response only give the
// types of its messages.
type clientMethod struct {
	kind              methodKind
	request, response proto.Message
	paths             []string // in the JSON API
}

// clientMethods are all that such a client may call. Compact is missing, because it drops the history of all keys.
var clientMethods = map[string]clientMethod{
	pb.KV_Range_FullMethodName:              {readCall, &pb.RangeRequest{}, &pb.RangeResponse{}, []string{"/v3/kv/range"}},
	pb.KV_RangeStream_FullMethodName:        {pagedRead, &pb.RangeRequest{}, &pb.RangeStreamResponse{}, nil},
	pb.KV_Put_FullMethodName:                {writeCall, &pb.PutRequest{}, &pb.PutResponse{}, []string{"/v3/kv/put"}},
	pb.KV_DeleteRange_FullMethodName:        {writeCall, &pb.DeleteRangeRequest{}, &pb.DeleteRangeResponse{}, []string{"/v3/kv/deleterange"}},
	pb.KV_Txn_FullMethodName:                {writeCall, &pb.TxnRequest{}, &pb.TxnResponse{}, []string{"/v3/kv/txn"}},
	pb.Watch_Watch_FullMethodName:           {endlessStream, &pb.WatchRequest{}, &pb.WatchResponse{}, []string{"/v3/watch"}},
	pb.Lease_LeaseGrant_FullMethodName:      {writeCall, &pb.LeaseGrantRequest{}, &pb.LeaseGrantResponse{}, []string{"/v3/lease/grant"}},
	pb.Lease_LeaseRevoke_FullMethodName:     {writeCall, &pb.LeaseRevokeRequest{}, &pb.LeaseRevokeResponse{}, []string{"/v3/lease/revoke", "/v3/kv/lease/revoke"}},
	pb.Lease_LeaseKeepAlive_FullMethodName:  {endlessStream, &pb.LeaseKeepAliveRequest{}, &pb.LeaseKeepAliveResponse{}, []string{"/v3/lease/keepalive"}},
	pb.Lease_LeaseTimeToLive_FullMethodName: {readCall, &pb.LeaseTimeToLiveRequest{}, &pb.LeaseTimeToLiveResponse{}, []string{"/v3/lease/timetolive", "/v3/kv/lease/timetolive"}},
	pb.Lease_LeaseLeases_FullMethodName:     {readCall, &pb.LeaseLeasesRequest{}, &pb.LeaseLeasesResponse{}, []string{"/v3/lease/leases", "/v3/kv/lease/leases"}},
	pb.Cluster_MemberList_FullMethodName:    {readCall, &pb.MemberListRequest{}, &pb.MemberListResponse{}, []string{"/v3/cluster/member/list"}},
	pb.Maintenance_Status_FullMethodName:    {readCall, &pb.StatusRequest{}, &pb.StatusResponse{}, []string{"/v3/maintenance/status"}},
	pb.Maintenance_Alarm_FullMethodName:     {readCall, &pb.AlarmRequest{}, &pb.AlarmResponse{}, []string{"/v3/maintenance/alarm"}},

	pb.Auth_AuthStatus_FullMethodName:   {readCall, &pb.AuthStatusRequest{}, &pb.AuthStatusResponse{}, []string{"/v3/auth/status"}},
	pb.Auth_Authenticate_FullMethodName: {readCall, &pb.AuthenticateRequest{}, &pb.AuthenticateResponse{}, []string{"/v3/auth/authenticate"}},

	lock.Lock_Lock_FullMethodName:             {blockingWrite, &lock.LockRequest{}, &lock.LockResponse{}, []string{"/v3/lock/lock"}},
	lock.Lock_Unlock_FullMethodName:           {writeCall, &lock.UnlockRequest{}, &lock.UnlockResponse{}, []string{"/v3/lock/unlock"}},
	election.Election_Campaign_FullMethodName: {blockingWrite, &election.CampaignRequest{}, &election.CampaignResponse{}, []string{"/v3/election/campaign"}},
	election.Election_Proclaim_FullMethodName: {writeCall, &election.ProclaimRequest{}, &election.ProclaimResponse{}, []string{"/v3/election/proclaim"}},
	election.Election_Leader_FullMethodName:   {readCall, &election.LeaderRequest{}, &election.LeaderResponse{}, []string{"/v3/election/leader"}},
	election.Election_Observe_FullMethodName:  {endlessStream, &election.LeaderRequest{}, &election.LeaderResponse{}, []string{"/v3/election/observe"}},
	election.Election_Resign_FullMethodName:   {writeCall, &election.ResignRequest{}, &election.ResignResponse{}, []string{"/v3/election/resign"}},

	health.Health_Check_FullMethodName: {readCall, &health.HealthCheckRequest{}, &health.HealthCheckResponse{}, nil},
	health.Health_List_FullMethodName:  {readCall, &health.HealthListRequest{}, &health.HealthListResponse{}, nil},
	health.Health_Watch_FullMethodName: {endlessStream, &health.HealthCheckRequest{}, &health.HealthCheckResponse{}, nil},
}
