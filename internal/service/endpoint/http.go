package endpoint

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/rtt"
)

// voterPages are the pages that a voter answers itself. None of them shows a key of the datastore.
var voterPages = regexp.MustCompile(`^/(metrics|(livez|readyz)(/[a-z_]+)?)$`)

// serveHTTP serves all that is not gRPC, at the paths that etcd has (server/embed/serve.go).
func (e *Endpoint) serveHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Access-Control-Allow-Origin", "*")
	w.Header().Set("Access-Control-Allow-Methods", "POST, GET, OPTIONS")
	w.Header().Set("Access-Control-Allow-Headers", "accept, content-type, authorization")
	if r.Method == http.MethodOptions {
		return
	}
	path := r.URL.Path
	if rest, older := strings.CutPrefix(path, "/v3beta/"); older {
		path = "/v3/" + rest
	}
	if method := methodOfPath(path); method != "" {
		e.serveJSON(w, r, method)
		return
	}
	s := &jsonStream{ctx: r.Context(), out: httpResponse{w: w}}
	_, err := e.grantOf(r.Context(), *r.TLS) // the connection may be older than the client's removal
	switch {
	case err != nil:
		err = e.denyRequest(err)
	case path == "/version", path == "/health":
		err = e.serveVersionOrHealth(s, r)
	case voterPages.MatchString(path):
		err = e.serveVoterPage(w, r)
	case strings.HasPrefix(path, "/v3/"), strings.HasPrefix(path, "/debug/"):
		err = e.forwardScoped(*r.TLS, "the path "+path, s) // it refuses, and says why
	default: // clients try older paths, and go on after this answer
		err = status.Errorf(codes.NotFound, "suffrage endpoint: there is no page %.80q", path)
	}
	if err != nil {
		s.writeError(status.Convert(err))
	}
}

// serveVersionOrHealth serves the two pages that clients read before they use the API. It asks over gRPC, because a
// voter's port may serve nothing else.
func (e *Endpoint) serveVersionOrHealth(s *jsonStream, r *http.Request) error {
	var voter *pb.StatusResponse
	err := e.callVoter(r.Context(), func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		voter, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return err
	})
	switch {
	case r.URL.Path == "/health" && err != nil:
		return s.writeHealth(err.Error())
	case r.URL.Path == "/health":
		excluded := func(trouble string) bool {
			_, alarm, _ := strings.Cut(trouble, "alarm:")
			return alarm != "" && slices.Contains(r.URL.Query()["exclude"], strings.TrimSpace(alarm))
		}
		return s.writeHealth(strings.Join(slices.DeleteFunc(voter.Errors, excluded), "; ")) // no leader, or alarms
	case err != nil:
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %v", err)
	}
	series := voter.Version[:max(0, strings.LastIndex(voter.Version, "."))]
	version := map[string]string{"etcdserver": voter.Version, "etcdcluster": series + ".0"}
	if voter.StorageVersion != "" {
		version["storage"] = voter.StorageVersion
	}
	return s.writeObject(http.StatusOK, version)
}

// writeHealth answers /health in etcd's format. An empty trouble means healthy. Otherwise the answer also
// has the fields of every other error.
func (s *jsonStream) writeHealth(trouble string) error {
	if trouble == "" {
		return s.writeObject(http.StatusOK, map[string]string{"health": "true", "reason": ""})
	}
	message := "suffrage endpoint: " + trouble
	return s.writeObject(http.StatusServiceUnavailable, map[string]any{
		"health": "false", "reason": trouble,
		"code": codes.Unavailable, "message": message, "error": message,
	})
}

// serveVoterPage passes on a page of the voter that gets the reads.
func (e *Endpoint) serveVoterPage(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), jsonTimeout)
	defer cancel()
	page, err := e.getVoterPage(ctx, r)
	if err != nil {
		return status.Errorf(codes.Unavailable, "suffrage endpoint: %v", err)
	}
	defer page.Body.Close()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(jsonTimeout)) // on a closed connection the write fails too
	w.Header()["Content-Type"] = page.Header["Content-Type"]
	w.WriteHeader(page.StatusCode)
	if _, err := io.Copy(w, page.Body); err != nil {
		panic(http.ErrAbortHandler) // half a page must not look whole
	}
	return nil
}

// getVoterPage requests r's path and query from the voter that gets the reads, on a new connection.
func (e *Endpoint) getVoterPage(ctx context.Context, r *http.Request) (*http.Response, error) {
	v := e.route.Load().reads
	if v == nil {
		return nil, errors.New("no voter of etcd answers")
	}
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, v.url+r.URL.Path+"?"+r.URL.Query().Encode(), nil)
	if err != nil {
		return nil, err
	}
	get.Header["Accept"] = r.Header["Accept"]
	t, err := e.o.Etcd.TLS()
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return rtt.Dial(ctx, address) }
	return httpclient.NewTransport(httpclient.Options{Dial: dial, TLS: t, OfferHTTP2: true, SingleUse: true}).RoundTrip(get)
}
