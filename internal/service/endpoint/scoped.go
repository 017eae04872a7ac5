package endpoint

import (
	"context"
	"crypto/tls"
	"fmt"
	"hash/fnv"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"suffrage/internal/rules/scope"
)

// forwardScoped forwards a request of a client with a prefix. gRPC and JSON both come through here.
func (e *Endpoint) forwardScoped(client tls.ConnectionState, name string, s grpc.ServerStream) error {
	g, err := e.grantOf(s.Context(), client)
	if err != nil {
		return e.denyRequest(err)
	}
	m, ok := clientMethods[name]
	if !ok {
		return e.denyRequest(fmt.Errorf("client %s may use keys, watches, leases and locks under %s, but not %.80s", g.Name, g.prefix, name))
	}
	ctx, end := context.WithCancelCause(s.Context())
	defer end(nil)
	defer context.AfterFunc(g.valid, func() {
		// After Unavailable a client that was only renewed resumes its watches.
		end(status.Errorf(codes.Unavailable, "suffrage endpoint: the access of client %s has changed", g.Name))
	})()
	// Only this header is passed on. Another one could name a user of etcd.
	leader := metadata.MD{rpctypes.MetadataRequireLeaderKey: metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)}
	c := &scopedStream{ServerStream: s, e: e, grant: g, method: m, ctx: metadata.NewIncomingContext(ctx, leader), cancel: end}
	if name == pb.Auth_AuthStatus_FullMethodName || name == pb.Auth_Authenticate_FullMethodName {
		return c.answerAuth(name)
	}
	err = e.forwardRequest(name, m.kind, c)
	if cause := context.Cause(ctx); cause != ctx.Err() && (err != nil || m.kind == endlessStream) {
		return cause
	}
	return err
}

// denyRequest counts and logs a refusal. Many clients do not show its text.
func (e *Endpoint) denyRequest(err error) error {
	e.o.Metrics.requests.WithLabelValues("refused").Inc()
	e.logRefusal(err)
	return status.Errorf(codes.PermissionDenied, "suffrage endpoint: %v", err)
}

// scopedStream is a client's stream, of which etcd sees only what the prefix allows. A forbidden message ends it.
type scopedStream struct {
	grpc.ServerStream
	e      *Endpoint
	grant  *grant
	method clientMethod
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (c *scopedStream) Context() context.Context { return c.ctx }

func (c *scopedStream) RecvMsg(m any) (err error) {
	f := m.(*frame)
	if err := c.ServerStream.RecvMsg(f); err != nil {
		if err != io.EOF {
			c.cancel(err)
		}
		return err
	}
	if f.data, err = c.grant.prefix.Filter(f.data, newMessageLike(c.method.request)); err != nil {
		err = c.e.denyRequest(fmt.Errorf("client %s: %w", c.grant.Name, err))
		c.cancel(err)
	}
	return err
}

func (c *scopedStream) SendMsg(m any) error {
	f := m.(*frame)
	switch c.method.response.(type) {
	case *pb.LeaseLeasesResponse, *pb.MemberListResponse:
		var err error
		if f.data, err = c.e.rewriteResponse(c.grant.prefix, f.data, newMessageLike(c.method.response)); err != nil {
			return err
		}
	}
	return c.ServerStream.SendMsg(f)
}

// answerAuth answers as an etcd without authentication does. A client that has a password then goes on without a
// token. No password reaches etcd.
func (c *scopedStream) answerAuth(method string) error {
	if err := c.RecvMsg(&frame{}); err != nil {
		return err
	}
	if method == pb.Auth_Authenticate_FullMethodName {
		return rpctypes.ErrGRPCAuthNotEnabled
	}
	data, err := proto.Marshal(&pb.AuthStatusResponse{Header: &pb.ResponseHeader{}})
	if err != nil {
		return err
	}
	return c.SendMsg(&frame{data})
}

// rewriteResponse changes the responses that would show what is not the client's.
func (e *Endpoint) rewriteResponse(prefix scope.Prefix, data []byte, m proto.Message) ([]byte, error) {
	if err := proto.Unmarshal(data, m); err != nil {
		return nil, err
	}
	switch r := m.(type) {
	case *pb.LeaseLeasesResponse:
		prefix.OwnLeases(r)
	case *pb.MemberListResponse:
		r.Members = e.endpointsAsMembers()
	}
	return proto.Marshal(m)
}

// endpointsAsMembers lists the endpoints in place of the members. Clients connect to what they discover, and
// members would refuse them.
func (e *Endpoint) endpointsAsMembers() (members []*pb.Member) {
	all := e.grants.listedEndpoints()
	if !slices.Contains(all, e.ownClientEndpoint()) {
		all = append(all, e.ownClientEndpoint())
	}
	for _, at := range all {
		id := fnv.New64a()
		id.Write([]byte(at.URL))
		members = append(members, &pb.Member{ID: id.Sum64(), Name: at.Host, ClientURLs: []string{at.URL}})
	}
	return members
}

// newMessageLike returns an empty message of the same type.
func newMessageLike(m proto.Message) proto.Message { return m.ProtoReflect().New().Interface() }
