package endpoint

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// voterConn is one way to a member, used until it is left. The same member gets a new
// one when it is healthy again.
type voterConn struct {
	id    uint64 // the member's; 0 until a look found it
	label string // how it is called in texts
	url   string
	conn  *grpc.ClientConn

	// retired ends when nothing more is to be sent, cut when all that is still under
	// way has to end.
	retired, aborted          context.Context
	endStreams, abortRequests context.CancelFunc

	mu       sync.Mutex
	inFlight int // requests under way
	draining bool
	closed   bool
}

func newVoterConn(url string, conn *grpc.ClientConn) *voterConn {
	v := &voterConn{url: url, conn: conn, label: url}
	v.retired, v.endStreams = context.WithCancel(context.Background())
	v.aborted, v.abortRequests = context.WithCancel(context.Background())
	return v
}

// beginRequest begins a request, which done ends. It is false where the voter was left.
func (v *voterConn) beginRequest() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.draining {
		return false
	}
	v.inFlight++
	return true
}

func (v *voterConn) endRequest() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.inFlight--; v.inFlight == 0 && v.draining {
		v.closeLocked()
	}
}

// retire leaves the voter: watches end now, other requests by themselves, and
// after grace all that is left is cut.
func (v *voterConn) retire(grace time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.draining {
		return
	}
	v.draining = true
	v.endStreams()
	if v.inFlight == 0 {
		v.closeLocked()
		return
	}
	timer := time.AfterFunc(grace, v.abortRequests)
	context.AfterFunc(v.aborted, func() { timer.Stop() })
}

// closeLocked closes the connection. mu is held.
func (v *voterConn) closeLocked() {
	v.closed = true
	v.abortRequests()
	v.conn.Close()
}

func (v *voterConn) isClosed() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.closed
}
