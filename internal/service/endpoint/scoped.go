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

// forwardScoped forwards a request of a client with a prefix, over gRPC or JSON. It refuses an unknown
// client, a method that is not in clientMethods, and keys outside the prefix. The request ends if the
// client's grant does.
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
	requireLeader := rpctypes.MetadataRequireLeaderKey
	header := metadata.MD{requireLeader: metadata.ValueFromIncomingContext(ctx, requireLeader)}
	c := &scopedStream{ServerStream: s, e: e, grant: g, method: m, ctx: metadata.NewIncomingContext(ctx, header), cancel: end}
	if name == pb.Auth_AuthStatus_FullMethodName || name == pb.Auth_Authenticate_FullMethodName {
		return c.answerAuth(name)
	}
	err = e.forwardRequest(name, m.kind, c)
	if cause := context.Cause(ctx); cause != ctx.Err() && (err != nil || m.kind == endlessStream) {
		return cause
	}
	return err
}

// denyRequest counts and logs a refusal, and returns it as gRPC's PermissionDenied. The log matters,
// because many clients do not show the text.
func (e *Endpoint) denyRequest(err error) error {
	e.o.Metrics.requests.WithLabelValues("refused").Inc()
	e.logRefusal(err)
	return status.Errorf(codes.PermissionDenied, "suffrage endpoint: %v", err)
}

// scopedStream wraps a client's stream, so that etcd sees only what the client's prefix allows. A forbidden
// message ends the stream.
type scopedStream struct {
	grpc.ServerStream
	e      *Endpoint
	grant  *grant
	method clientMethod
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (c *scopedStream) Context() context.Context { return c.ctx }

// RecvMsg reads the client's next message, and filters it by the prefix. Any error but io.EOF cancels the
// request.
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

// SendMsg sends a response to the client. It rewrites lists of leases and of members first.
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

// rewriteResponse hides what a client with a prefix must not see. It drops other clients' leases from a
// list of leases, and replaces the members in a member list by the endpoints. m is an empty message of the
// response's type.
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

// endpointsAsMembers returns the client ports of all hosts in the form of etcd's member list. Clients
// connect to what they discover there, and the real members would refuse them.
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
