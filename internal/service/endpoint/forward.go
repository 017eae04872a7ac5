package endpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

var errAgentStopping = errors.New("the agent is stopping")

// handleDatastoreRequest handles every request to endpoint.listen. It forwards the methods in
// datastoreMethods, and refuses all others.
func (e *Endpoint) handleDatastoreRequest(_ any, s grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(s)
	k, ok := datastoreMethods[method]
	if !ok {
		e.o.Metrics.requests.WithLabelValues("refused").Inc()
		return status.Errorf(codes.PermissionDenied,
			"suffrage endpoint: %s is not for clients of the datastore: ask a voter itself, with a certificate of the fleet", method)
	}
	return e.forwardRequest(method, k, s)
}

// forwardRequest sends a client's request to a voter, with retries, and the responses back to the client.
// It refuses a write to Suffrage's own keys.
func (e *Endpoint) forwardRequest(method string, k methodKind, s grpc.ServerStream) error {
	first := &frame{}
	if k != endlessStream {
		if err := s.RecvMsg(first); err != nil {
			return err
		}
		if err := refuseReservedWrite(method, first.data); err != nil {
			e.o.Metrics.requests.WithLabelValues("refused").Inc()
			return err
		}
	}
	ctx := withOutgoingMetadata(s.Context())
	err := e.sendWithRetries(ctx, k, func(ctx context.Context, v *voterConn, p *peer.Peer) error {
		switch k {
		case endlessStream:
			return forwardBidiStream(ctx, v, method, s, p)
		case pagedRead:
			return forwardServerStream(ctx, v, method, first, s, p)
		}
		return forwardUnary(ctx, v, method, first, s, p)
	})
	e.o.Metrics.requests.WithLabelValues(outcomeLabel(err)).Inc()
	return err
}

// withOutgoingMetadata returns a context that passes a client's metadata on to the voter. It leaves out the
// headers of HTTP/2 and gRPC, which belong to one connection. The context itself carries the deadline.
func withOutgoingMetadata(ctx context.Context) context.Context {
	in, _ := metadata.FromIncomingContext(ctx)
	out := metadata.MD{}
	for k, v := range in {
		if !strings.HasPrefix(k, ":") && !strings.HasPrefix(k, "grpc-") {
			out[k] = v
		}
	}
	return metadata.NewOutgoingContext(ctx, out)
}

// outcomeLabel returns the metric's label for a forwarded request. An error from a voter counts as
// "answered", unless its code is Unavailable.
func outcomeLabel(err error) string {
	if status.Code(err) == codes.Unavailable {
		return "unavailable"
	}
	return "answered"
}

// clientSendError is a failure to send a response to the client. The voter has answered, so the request is
// never retried.
type clientSendError struct{ error }

// sendFunc makes one attempt to forward a request to a voter. It sets Addr in the Peer once a retry could
// repeat the request's effect, or its responses.
type sendFunc func(context.Context, *voterConn, *peer.Peer) error

// sendWithRetries calls do with the voter that the route names, and retries for up to retryTimeout while
// sendOnce says that this is safe. It waits for the first route, and fails at once if no voter is healthy.
func (e *Endpoint) sendWithRetries(ctx context.Context, k methodKind, do sendFunc) error {
	until := time.Now().Add(retryTimeout)
	var failed *voterConn
	for {
		r := e.route.Load()
		v := r.voterFor(k)
		if v != nil && v == failed && k != writeCall {
			v = r.writes // try the leader, which may be another voter
		}
		if v == nil && r.err != nil {
			return status.Errorf(codes.Unavailable, "suffrage endpoint: no voter of etcd is healthy: %v", r.err)
		}
		if v != nil && v.beginRequest() {
			err, again := e.sendOnce(ctx, k, v, do)
			v.endRequest()
			if !again || ctx.Err() != nil || time.Now().After(until) {
				return err
			}
			failed = v
			e.o.Metrics.repeated.Inc()
			e.requestCheck()
		}
		select {
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-r.replaced:
		case <-time.After(retryPause):
		}
	}
}

// sendOnce calls do with one voter, and cancels it if that voter is retired or aborted. again reports
// whether a retry is safe: the request only reads and the voter was unavailable, or it certainly had no
// effect.
func (e *Endpoint) sendOnce(ctx context.Context, k methodKind, v *voterConn, do sendFunc) (err error, again bool) {
	end := v.aborted
	if k == endlessStream || k == blockingWrite { // neither ends by itself
		end = v.retired
	}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(end, cancel)()
	var p peer.Peer // Addr stays nil until the request may have reached the voter
	err = do(call, v, &p)
	s := status.Convert(err)
	endedByUs := end.Err() != nil && ctx.Err() == nil
	switch {
	case err == nil || errors.As(err, new(clientSendError)):
		return err, false
	case (p.Addr == nil || k == readCall) && (s.Code() == codes.Unavailable || endedByUs):
		return err, true // this includes etcd's "leader changed"
	case s.Code() == codes.Unknown && s.Message() == proposalDropped:
		return err, true
	case endedByUs && (s.Code() == codes.Canceled || s.Code() == codes.Unavailable):
		// After Unavailable, etcd's client resumes a watch and repeats a read.
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %s gets no more requests: %s", v.label, adviceAfterRetire[k]), false
	}
	return err, false
}

// proposalDropped is the error of an etcd leader that has rejected a write, for example while it hands over
// (ErrProposalDropped in go.etcd.io/raft). Nothing of that write is in the log.
const proposalDropped = "raft proposal dropped"

// adviceAfterRetire ends the error of a request that was cancelled because its voter was retired.
var adviceAfterRetire = map[methodKind]string{
	readCall:      "ask again",
	writeCall:     "it is not known whether this was done",
	blockingWrite: "it is not known whether this was done",
	pagedRead:     "ask again",
	endlessStream: "resume the stream where it ended",
}

// forwardUnary sends one request to the voter, and its one response to the client.
func forwardUnary(ctx context.Context, v *voterConn, method string, in *frame, s grpc.ServerStream, p *peer.Peer) error {
	var header, trailer metadata.MD
	out := &frame{}
	err := v.conn.Invoke(ctx, method, in, out, passthroughCodec, grpc.Peer(p), grpc.Header(&header), grpc.Trailer(&trailer))
	if err != nil {
		return err
	}
	s.SetTrailer(trailer)
	if err := s.SetHeader(header); err != nil {
		return clientSendError{err}
	}
	if err := s.SendMsg(out); err != nil {
		return clientSendError{err}
	}
	return nil
}

// passthroughCodec makes a call to a voter send and receive frames.
var passthroughCodec = grpc.ForceCodecV2(frameCodec{})

// forwardServerStream sends one request to the voter, and all its responses to the client. Such a request
// only reads, so it may be retried until the first response is passed on.
func forwardServerStream(ctx context.Context, v *voterConn, method string, in *frame, s grpc.ServerStream, p *peer.Peer) error {
	upstream, err := v.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method, passthroughCodec)
	if err != nil {
		return err
	}
	if err := upstream.SendMsg(in); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := upstream.CloseSend(); err != nil {
		return err
	}
	return relayResponses(upstream, s, p)
}

// forwardBidiStream passes messages both ways between the client and the voter, as for a watch. Responses
// go on after the client has closed its side.
func forwardBidiStream(ctx context.Context, v *voterConn, method string, s grpc.ServerStream, p *peer.Peer) error {
	upstream, err := v.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method, passthroughCodec)
	if err != nil {
		return err
	}
	p.Addr = sentMarker
	go func() {
		for {
			f := &frame{}
			if s.RecvMsg(f) != nil {
				// The client has closed its side, or the handler has returned.
				_ = upstream.CloseSend()
				return
			}
			if upstream.SendMsg(f) != nil {
				return // relayResponses gets the reason
			}
		}
	}()
	return relayResponses(upstream, s, p)
}

// relayResponses passes the voter's responses on to the client, with header and trailer, until the voter
// ends the stream. With the first response it marks the request as sent in p.
func relayResponses(upstream grpc.ClientStream, s grpc.ServerStream, p *peer.Peer) error {
	for first := true; ; first = false {
		f := &frame{}
		switch err := upstream.RecvMsg(f); {
		case errors.Is(err, io.EOF):
			s.SetTrailer(upstream.Trailer())
			return nil
		case err != nil:
			s.SetTrailer(upstream.Trailer())
			return err
		}
		if header, err := upstream.Header(); first && err == nil {
			p.Addr = sentMarker
			if err := s.SetHeader(header); err != nil {
				return clientSendError{err}
			}
		}
		if err := s.SendMsg(f); err != nil {
			return clientSendError{err}
		}
	}
}

// sentMarker is put into peer.Peer.Addr to tell sendOnce that a stream has reached the voter. gRPC would
// fill in the real address only when the stream ends, and in another goroutine.
var sentMarker = placeholderAddr{}

// placeholderAddr is a net.Addr that names no real address.
type placeholderAddr struct{}

func (placeholderAddr) Network() string { return "tcp" }
func (placeholderAddr) String() string  { return "a voter" }

// frame is a gRPC message that is passed on without being decoded.
type frame struct{ data []byte }

// frameCodec is the gRPC codec towards clients and voters. It decodes nothing. It copies each message once
// out of gRPC's buffer pool, so that the message can be sent again.
type frameCodec struct{}

func (frameCodec) Name() string { return "proto" }

// Marshal returns the bytes of a *frame unchanged.
func (frameCodec) Marshal(v any) (mem.BufferSlice, error) {
	f, ok := v.(*frame)
	if !ok {
		return nil, fmt.Errorf("endpoint: a message of type %T", v)
	}
	return mem.BufferSlice{mem.SliceBuffer(f.data)}, nil
}

// Unmarshal copies the bytes into a *frame.
func (frameCodec) Unmarshal(data mem.BufferSlice, v any) error {
	f, ok := v.(*frame)
	if !ok {
		return fmt.Errorf("endpoint: a message of type %T", v)
	}
	f.data = data.Materialize()
	return nil
}
