package endpoint

import (
	"context"
	"io"
	"net/http"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/stats"
)

// Under an HTTP server, gRPC reads a request's body into memory as fast as it comes. So the body waits
// while the handler is more than maxUnread bytes behind.
const maxUnread = maxRequest + maxHeaders

type pacedBody struct {
	io.ReadCloser
	room   *semaphore.Weighted
	open   context.Context
	cancel context.CancelFunc
}

type roomKey struct{}

// withPacedBody returns the request with such a body. The gRPC server must have a pacer.
func withPacedBody(r *http.Request) *http.Request {
	b := &pacedBody{ReadCloser: r.Body, room: semaphore.NewWeighted(maxUnread)}
	b.open, b.cancel = context.WithCancel(r.Context())
	r = r.WithContext(context.WithValue(r.Context(), roomKey{}, b.room))
	r.Body = b
	return r
}

func (b *pacedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if closed := b.room.Acquire(b.open, int64(n)); closed != nil {
		return 0, closed
	}
	return n, err
}

func (b *pacedBody) Close() error {
	b.cancel()
	return b.ReadCloser.Close()
}

// pacer gives a body back the room of each message that the handler has read.
type pacer struct{}

func (pacer) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if read, ok := s.(*stats.InPayload); ok {
		ctx.Value(roomKey{}).(*semaphore.Weighted).Release(int64(read.WireLength))
	}
}

func (pacer) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (pacer) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (pacer) HandleConn(context.Context, stats.ConnStats)                       {}
