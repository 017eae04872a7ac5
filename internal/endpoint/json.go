package endpoint

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

const (
	maxJSONRequest = maxRequest * 3 / 2 // values are in base64
	// jsonTimeout limits the time for a request's body, and for each message of the response.
	jsonTimeout = 30 * time.Second
)

// serveJSON answers as etcd's gRPC gateway does, without WebSockets.
func (e *Endpoint) serveJSON(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	s := &jsonStream{ctx: r.Context(), w: w}
	var err error
	switch r.URL.Path {
	case "/version", "/health":
		err = e.serveVersionOrHealth(s, r)
	default:
		name := "the path " + r.URL.Path // confine refuses this
		if known := methodOfPath(r.URL.Path); known != "" {
			name, s.method = known, clientMethods[known]
			err = s.readRequests(r)
		}
		if err == nil {
			err = e.confine(*r.TLS, name, s)
		}
	}
	if err != nil {
		s.fail(status.Convert(err))
	}
}

func methodOfPath(path string) string {
	for name, m := range clientMethods {
		if slices.Contains(m.paths, path) {
			return name
		}
	}
	return ""
}

// serveVersionOrHealth serves the two pages that clients read before they use the API.
func (e *Endpoint) serveVersionOrHealth(s *jsonStream, r *http.Request) error {
	var voter *pb.StatusResponse
	err := e.call(r.Context(), func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		voter, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return err
	})
	switch {
	case err != nil:
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %v", err)
	case r.URL.Path == "/version":
		series := voter.Version[:max(0, strings.LastIndex(voter.Version, "."))]
		return s.write(map[string]string{"etcdserver": voter.Version, "etcdcluster": series + ".0"})
	case len(voter.Errors) > 0: // no leader, or an alarm
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %s", strings.Join(voter.Errors, "; "))
	}
	return s.write(map[string]string{"health": "true"})
}

// jsonStream makes an HTTP request look like a gRPC stream.
type jsonStream struct {
	ctx      context.Context
	w        http.ResponseWriter
	method   clientMethod
	requests [][]byte // in protobuf
	begun    bool     // the HTTP status is sent
}

// readRequests reads the whole body, because HTTP/1 cannot go on reading once the response has begun.
func (s *jsonStream) readRequests(r *http.Request) error {
	if r.Method != http.MethodPost {
		return status.Errorf(codes.InvalidArgument, "suffrage endpoint: use POST for %s", r.URL.Path)
	}
	conn := http.NewResponseController(s.w)
	_ = conn.SetReadDeadline(time.Now().Add(jsonTimeout)) // on a closed connection the read fails too
	body, err := io.ReadAll(http.MaxBytesReader(s.w, r.Body, maxJSONRequest))
	if err == nil {
		_ = conn.SetReadDeadline(time.Time{})
		s.requests, err = decodeJSON(body, s.method.request)
	}
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "suffrage endpoint: the request cannot be read: %.200s", err.Error())
	}
	return nil
}

// decodeJSON turns a series of JSON objects into protobuf. An empty body is one empty request.
func decodeJSON(body []byte, request proto.Message) (all [][]byte, err error) {
	if len(bytes.TrimSpace(body)) == 0 {
		return [][]byte{nil}, nil
	}
	for d := json.NewDecoder(bytes.NewReader(body)); len(all) < maxStreams; {
		var text json.RawMessage
		if err := d.Decode(&text); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		m := blank(request)
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: 100}).Unmarshal(text, m); err != nil {
			return nil, err
		}
		data, err := proto.Marshal(m)
		if err != nil {
			return nil, err
		}
		all = append(all, data)
	}
	return nil, errors.New("too many requests in one body")
}

func (s *jsonStream) RecvMsg(m any) error {
	if len(s.requests) == 0 {
		return io.EOF
	}
	m.(*frame).data, s.requests = s.requests[0], s.requests[1:]
	return nil
}

func (s *jsonStream) SendMsg(m any) error {
	response := blank(s.method.response)
	if err := proto.Unmarshal(m.(*frame).data, response); err != nil {
		return err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
	if err != nil {
		return err
	}
	if s.method.kind == endless {
		return s.write(map[string]json.RawMessage{"result": text})
	}
	return s.write(json.RawMessage(text))
}

func (s *jsonStream) write(v any) error {
	s.begun = true
	conn := http.NewResponseController(s.w)
	if err := conn.SetWriteDeadline(time.Now().Add(jsonTimeout)); err != nil {
		return err
	}
	if err := json.NewEncoder(s.w).Encode(v); err != nil || s.method.kind != endless {
		return err
	}
	return conn.Flush()
}

var httpStatus = map[codes.Code]int{
	codes.InvalidArgument: http.StatusBadRequest, codes.FailedPrecondition: http.StatusBadRequest, codes.OutOfRange: http.StatusBadRequest,
	codes.PermissionDenied: http.StatusForbidden, codes.NotFound: http.StatusNotFound, codes.ResourceExhausted: http.StatusTooManyRequests,
	codes.Unavailable: http.StatusServiceUnavailable, codes.DeadlineExceeded: http.StatusGatewayTimeout,
}

// fail sends an error with the fields of etcd 3.5 and those of 3.6. Clients know one or the other.
func (s *jsonStream) fail(err *status.Status) {
	code := cmp.Or(httpStatus[err.Code()], http.StatusInternalServerError)
	body := map[string]any{"code": err.Code(), "message": err.Message()}
	if s.begun {
		body["grpc_code"], body["http_code"] = err.Code(), code
		body = map[string]any{"error": body}
	} else {
		body["error"] = err.Message()
		s.w.WriteHeader(code)
	}
	_ = s.write(body) // the client may be gone
}

func (s *jsonStream) Context() context.Context   { return s.ctx }
func (*jsonStream) SetHeader(metadata.MD) error  { return nil }
func (*jsonStream) SendHeader(metadata.MD) error { return nil }
func (*jsonStream) SetTrailer(metadata.MD)       {}
