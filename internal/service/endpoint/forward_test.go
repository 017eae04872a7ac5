package endpoint

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// silentClient is a client that says nothing.
type silentClient struct{ grpc.ServerStream }

func (silentClient) RecvMsg(any) error            { return io.EOF }
func (silentClient) SendHeader(metadata.MD) error { return nil }
func (silentClient) SetTrailer(metadata.MD)       {}

// TestClientGoesWhileAStreamOpens is for the race detector: gRPC ends the stream in
// a goroutine of its own then.
func TestClientGoesWhileAStreamOpens(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		<-s.Context().Done()
		return nil
	}))
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	ctx, cancel := context.WithCancel(t.Context())
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			up, err := open(ctx, d, c, method, o...)
			cancel()
			time.Sleep(50 * time.Millisecond) // no lock: it would hide the race
			return up, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var p peer.Peer
	if err := forwardBidiStream(ctx, &voterConn{conn: conn}, "/etcdserverpb.Watch/Watch", silentClient{}, &p); err == nil || errors.As(err, new(clientSendError)) {
		t.Errorf("got %v", err)
	}
	if p.Addr == nil {
		t.Error("it was sent, and would be sent again")
	}
}
