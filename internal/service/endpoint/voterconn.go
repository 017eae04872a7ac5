package endpoint

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// voterConn is one connection to a voter. It is used until it is retired. If the same member is healthy
// again later, it gets a new voterConn.
type voterConn struct {
	id    uint64 // the member's ID; 0 until a check has found it
	label string // the member's name in messages, or the URL until a check has found it
	url   string
	conn  *grpc.ClientConn

	// retired ends with endStreams, and takes watches and other open-ended requests with it. aborted ends
	// with abortRequests, and takes all other requests with it.
	retired, aborted          context.Context
	endStreams, abortRequests context.CancelFunc

	mu       sync.Mutex
	inFlight int  // requests that have begun and not ended
	draining bool // retire was called
	closed   bool
}

// newVoterConn wraps a connection to a client URL. The member's ID is unknown until the first check.
func newVoterConn(url string, conn *grpc.ClientConn) *voterConn {
	v := &voterConn{url: url, conn: conn, label: url}
	v.retired, v.endStreams = context.WithCancel(context.Background())
	v.aborted, v.abortRequests = context.WithCancel(context.Background())
	return v
}

// beginRequest counts one more request in flight, and the caller must then call endRequest. It returns
// false if the voter is retired.
func (v *voterConn) beginRequest() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.draining {
		return false
	}
	v.inFlight++
	return true
}

// endRequest counts a request as finished. It closes the connection after the last request of a retired
// voter.
func (v *voterConn) endRequest() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.inFlight--
	if v.inFlight == 0 && v.draining {
		v.closeLocked()
	}
}

// retire stops new requests to the voter, and ends its watches at once. Other requests may finish, and are
// aborted after grace. The connection closes when none is left.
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

// closeLocked closes the connection. The caller holds mu.
func (v *voterConn) closeLocked() {
	v.closed = true
	v.abortRequests()
	v.conn.Close()
}

// isClosed reports whether the voter is retired and its last request has ended.
func (v *voterConn) isClosed() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.closed
}
