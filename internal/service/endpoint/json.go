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
	"time"

	"github.com/gorilla/websocket"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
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

// serveJSON answers a call of the JSON API, as etcd's gRPC gateway does, over HTTP or a WebSocket. name is
// the gRPC method that the path stands for.
func (e *Endpoint) serveJSON(w http.ResponseWriter, r *http.Request, name string) {
	s := &jsonStream{method: clientMethods[name], out: httpResponse{w, clientMethods[name].kind == endlessStream}}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	leader := rpctypes.MetadataRequireLeaderKey
	s.ctx = metadata.NewIncomingContext(ctx, metadata.MD{leader: r.Header.Values("Grpc-Metadata-" + leader)})
	var err error
	switch {
	case websocket.IsWebSocketUpgrade(r):
		socket, err := upgradeToWebSocket(w, r, cancel)
		if err != nil {
			return // upgrade has answered
		}
		defer socket.close()
		s.out = socket
		s.readFrom(socket.requests)
	case r.Method != http.MethodPost:
		err = status.Errorf(codes.InvalidArgument, "suffrage endpoint: use POST for %s", r.URL.Path)
	case r.ProtoMajor == 2 && s.method.kind == endlessStream:
		s.readFrom(r.Body)
	default: // HTTP/1 cannot go on reading once the response has begun
		var body []byte
		body, err = readBody(w, r)
		s.readFrom(bytes.NewReader(body))
	}
	if err == nil {
		err = e.forwardScoped(*r.TLS, name, s)
	}
	if err != nil {
		s.writeError(status.Convert(err))
	}
}

// readBody reads a request's whole body, within jsonTimeout and maxJSONRequest.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	conn := http.NewResponseController(w)
	_ = conn.SetReadDeadline(time.Now().Add(jsonTimeout)) // on a closed connection the read fails too
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxJSONRequest))
	if err != nil {
		return nil, newUnreadableError(err)
	}
	_ = conn.SetReadDeadline(time.Time{})
	return body, nil
}

// newUnreadableError returns the gRPC error for a request that cannot be read or decoded.
func newUnreadableError(err error) error {
	return status.Errorf(codes.InvalidArgument, "suffrage endpoint: the request cannot be read: %.200s", err.Error())
}

// methodOfPath returns the gRPC method behind a path of the JSON API, or "" if clients may call no such
// method.
func methodOfPath(path string) string {
	for name, m := range clientMethods {
		if slices.Contains(m.paths, path) {
			return name
		}
	}
	return ""
}

// jsonStream makes a series of JSON objects look like a gRPC stream.
type jsonStream struct {
	ctx    context.Context
	method clientMethod

	in       io.LimitedReader // the limit is that of one request
	decoder  *json.Decoder
	received bool

	out   responder
	begun bool // the first response has been sent
}

// responder sends one JSON object. Only the first one has an HTTP status, and the others have 0.
type responder interface {
	respond(code int, body []byte) error
}

// readFrom sets the reader from which RecvMsg decodes the client's requests.
func (s *jsonStream) readFrom(r io.Reader) {
	s.in.R, s.decoder = r, json.NewDecoder(&s.in)
}

// RecvMsg turns the next object into protobuf. An empty body is one empty request.
func (s *jsonStream) RecvMsg(m any) error {
	first := !s.received
	s.received, s.in.N = true, maxJSONRequest+1
	text := json.RawMessage("{}")
	err := s.decoder.Decode(&text)
	switch {
	case s.in.N == 0:
		return newUnreadableError(errors.New("it is too large"))
	case err == io.EOF && !first:
		return err
	case err != nil && err != io.EOF:
		return newUnreadableError(err)
	}
	request := newMessageLike(s.method.request)
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: 100}).Unmarshal(text, request); err != nil {
		return newUnreadableError(err)
	}
	m.(*frame).data, err = proto.Marshal(request)
	return err
}

// SendMsg turns a response from protobuf into JSON, and sends it. In a stream it is wrapped in "result", as
// in etcd.
func (s *jsonStream) SendMsg(m any) error {
	response := newMessageLike(s.method.response)
	if err := proto.Unmarshal(m.(*frame).data, response); err != nil {
		return err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
	if err != nil {
		return err
	}
	if s.method.kind == endlessStream {
		return s.writeObject(http.StatusOK, map[string]json.RawMessage{"result": text})
	}
	return s.writeObject(http.StatusOK, json.RawMessage(text))
}

// writeObject sends v as JSON. The HTTP status code counts only for the first object of a response.
func (s *jsonStream) writeObject(code int, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if s.begun {
		code = 0
	}
	s.begun = true
	return s.out.respond(code, body)
}

// httpResponse sends each object as a line.
type httpResponse struct {
	w       http.ResponseWriter
	streams bool
}

// respond writes one line, after the HTTP header if code is not 0. In a stream it flushes the line at once.
func (h httpResponse) respond(code int, body []byte) error {
	conn := http.NewResponseController(h.w)
	if err := conn.SetWriteDeadline(time.Now().Add(jsonTimeout)); err != nil {
		return err
	}
	if code != 0 {
		h.w.Header().Set("Content-Type", "application/json")
		h.w.WriteHeader(code)
	}
	if _, err := h.w.Write(append(body, '\n')); err != nil || !h.streams {
		return err
	}
	return errors.Join(conn.Flush(), conn.SetWriteDeadline(time.Time{})) // HTTP/2 would end an idle stream at the deadline
}

var httpStatus = map[codes.Code]int{
	codes.InvalidArgument:    http.StatusBadRequest,
	codes.FailedPrecondition: http.StatusBadRequest,
	codes.OutOfRange:         http.StatusBadRequest,
	codes.PermissionDenied:   http.StatusForbidden,
	codes.NotFound:           http.StatusNotFound,
	codes.ResourceExhausted:  http.StatusTooManyRequests,
	codes.Unavailable:        http.StatusServiceUnavailable,
	codes.DeadlineExceeded:   http.StatusGatewayTimeout,
}

// writeError sends an error with the fields of etcd 3.5 and those of 3.6. Clients know one or the other.
func (s *jsonStream) writeError(err *status.Status) {
	code := cmp.Or(httpStatus[err.Code()], http.StatusInternalServerError)
	body := map[string]any{"code": err.Code(), "message": err.Message()}
	if s.begun {
		body["grpc_code"], body["http_code"] = err.Code(), code
		body = map[string]any{"error": body}
	} else {
		body["error"] = err.Message()
	}
	_ = s.writeObject(code, body) // the client may be gone
}

func (s *jsonStream) Context() context.Context   { return s.ctx }
func (*jsonStream) SetHeader(metadata.MD) error  { return nil }
func (*jsonStream) SendHeader(metadata.MD) error { return nil }
func (*jsonStream) SetTrailer(metadata.MD)       {}

// upgrader accepts what etcd's does. Browsers send their token as the subprotocol Bearer, and want it confirmed.
var upgrader = websocket.Upgrader{CheckOrigin: func(*http.Request) bool { return true }, Subprotocols: []string{"Bearer"}}

// webSocket carries one call of the JSON API.
type webSocket struct {
	conn     *websocket.Conn
	requests *io.PipeReader
}

// upgradeToWebSocket turns a request into a WebSocket, and starts to copy the client's messages to its
// requests. It calls gone when the client has left.
func upgradeToWebSocket(w http.ResponseWriter, r *http.Request, gone func()) (webSocket, error) {
	conn, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return webSocket{}, err
	}
	conn.SetReadLimit(maxJSONRequest)
	requests, pipe := io.Pipe()
	go func() {
		for err := error(nil); err == nil; {
			var message []byte
			if _, message, err = conn.ReadMessage(); err == nil {
				_, err = pipe.Write(message)
			}
		}
		gone()
		pipe.CloseWithError(io.ErrUnexpectedEOF)
	}()
	return webSocket{conn, requests}, nil
}

// respond sends one JSON object as a text message. A WebSocket has no status code.
func (s webSocket) respond(_ int, body []byte) error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(jsonTimeout)); err != nil {
		return err
	}
	return s.conn.WriteMessage(websocket.TextMessage, body)
}

// close tells the client that the call has ended, and closes the connection.
func (s webSocket) close() {
	goodbye := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")
	_ = s.conn.WriteControl(websocket.CloseMessage, goodbye, time.Now().Add(time.Second)) // the client may be gone
	s.conn.Close()
	s.requests.Close()
}
