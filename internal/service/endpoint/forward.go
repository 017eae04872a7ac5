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

var errAgentStopping = errors.New("the agent ends")

// handleDatastoreRequest is the handler of every request to endpoint.listen.
func (e *Endpoint) handleDatastoreRequest(_ any, s grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(s)
	k, ok := datastoreMethods[method]
	if !ok {
		e.o.Metrics.requests.WithLabelValues("refused").Inc()
		return status.Errorf(codes.PermissionDenied, "suffrage endpoint: %s is not for clients of the datastore: ask a voter itself, with a certificate of the fleet", method)
	}
	return e.forwardRequest(method, k, s)
}

// forwardRequest sends a request to a voter, and the answers back.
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

// withOutgoingMetadata carries a client's metadata to the voter. It leaves out what belongs to one
// connection. The deadline goes with the context.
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

// outcomeLabel is a label of the metric: whether a voter answered, whatever it said.
func outcomeLabel(err error) string {
	if status.Code(err) == codes.Unavailable {
		return "unavailable"
	}
	return "answered"
}

// clientSendError is kept apart from what voters answer.
type clientSendError struct{ error }

// sendWithRetries leads a request, and leads it again as long as that is safe, up to Patience: a
// read always, anything else only when it was certainly not carried out.
func (e *Endpoint) sendWithRetries(ctx context.Context, k methodKind, do func(context.Context, *voterConn, *peer.Peer) error) error {
	until := time.Now().Add(retryTimeout)
	var failed *voterConn
	for {
		r := e.route.Load()
		v := r.voterFor(k)
		if v != nil && v == failed && k != writeCall {
			v = r.writes // another one where there is one
		}
		if v == nil && r.err != nil {
			return status.Errorf(codes.Unavailable, "suffrage endpoint: no voter of etcd can be led to: %v", r.err)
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

// sendOnce leads a request to one voter. again is true where it may be led again.
func (e *Endpoint) sendOnce(ctx context.Context, k methodKind, v *voterConn, do func(context.Context, *voterConn, *peer.Peer) error) (err error, again bool) {
	end := v.aborted
	if k == endlessStream || k == blockingWrite { // neither ends by itself
		end = v.retired
	}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(end, cancel)()
	var p peer.Peer // filled in once a connection was chosen
	err = do(call, v, &p)
	switch s := status.Convert(err); {
	case err == nil || errors.As(err, new(clientSendError)):
		return err, false
	case (p.Addr == nil || k == readCall) && (s.Code() == codes.Unavailable || end.Err() != nil && ctx.Err() == nil):
		return err, true // "leader changed" among them
	case s.Code() == codes.Unknown && s.Message() == proposalDropped:
		return err, true
	case end.Err() != nil && ctx.Err() == nil && (s.Code() == codes.Canceled || s.Code() == codes.Unavailable):
		// Unavailable: etcd's client takes a watch up again, and repeats reads.
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %s is not led to any more: %s", v.label, adviceAfterRetire[k]), false
	}
	return err, false
}

// proposalDropped is what etcd's leader says of a proposal that it did not take, as while
// it hands over (go.etcd.io/raft, ErrProposalDropped): nothing of it is in the log.
const proposalDropped = "raft proposal dropped"

var adviceAfterRetire = map[methodKind]string{
	readCall:      "ask again",
	writeCall:     "it is not known whether this was done",
	blockingWrite: "it is not known whether this was done",
	pagedRead:     "ask again",
	endlessStream: "begin again where this ended",
}

// forwardUnary is a request with one answer.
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

var passthroughCodec = grpc.ForceCodecV2(frameCodec{})

// forwardServerStream is a request with many answers. It reads, so it counts as sent only once a part of
// the answer was passed on.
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

// forwardBidiStream is a stream each way. A client that has said its last may still listen.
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
				// Its end, or the handler's, which ends the stream's context.
				_ = upstream.CloseSend()
				return
			}
			if upstream.SendMsg(f) != nil {
				return // answers gets the reason
			}
		}
	}()
	return relayResponses(upstream, s, p)
}

// relayResponses passes on what a voter says until it ends.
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

// sentMarker stands for the address of a voter to which a request has gone. gRPC would fill
// it in when the stream ends, in a goroutine of its own.
var sentMarker = placeholderAddr{}

type placeholderAddr struct{}

func (placeholderAddr) Network() string { return "tcp" }
func (placeholderAddr) String() string  { return "a voter" }

// frame is a message that is passed on as it is.
type frame struct{ data []byte }

// frameCodec is the codec of both sides: nothing is decoded. A message is copied
// once, so that it can be sent again and belongs to nobody's pool.
type frameCodec struct{}

func (frameCodec) Name() string { return "proto" }

func (frameCodec) Marshal(v any) (mem.BufferSlice, error) {
	f, ok := v.(*frame)
	if !ok {
		return nil, fmt.Errorf("endpoint: a message of type %T", v)
	}
	return mem.BufferSlice{mem.SliceBuffer(f.data)}, nil
}

func (frameCodec) Unmarshal(data mem.BufferSlice, v any) error {
	f, ok := v.(*frame)
	if !ok {
		return fmt.Errorf("endpoint: a message of type %T", v)
	}
	f.data = data.Materialize()
	return nil
}
