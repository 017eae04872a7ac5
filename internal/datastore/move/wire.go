package move

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/serve"
	"suffrage/internal/base/text"
)

// The files that pass through the coordinator.
const (
	// EtcdFile is the snapshot of the old etcd, and SQLiteFile has the keys of K3s's SQLite.
	EtcdFile   = "etcd.db"
	SQLiteFile = "sqlite.pb"
	// NewFile is the snapshot with which the new etcd starts.
	NewFile = "new.db"
)

const (
	maxMessage  = 1 << 20
	maxFile     = 16 << 30
	postTimeout = 3 * time.Second
)

// Server lets the hosts of a fleet reach the Board.
type Server struct {
	Board  *Board
	Key    *identity.Key
	Roster *identity.Roster
	// Dir returns the directory with the files of a move.
	Dir func(*Plan) string
}

// Serve answers until ctx ends.
func (s Server) Serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/move", s.handle(s.post))
	mux.HandleFunc("PUT /v1/move/{id}/{name}", s.handle(s.receive))
	mux.HandleFunc("GET /v1/move/{id}/{name}", s.handle(s.send))
	srv := serve.NewServer(mux, serve.Options{
		TLS:           identity.ServerTLS(s.Key, func() *identity.Roster { return s.Roster }, "http/1.1"),
		HeaderTimeout: 10 * time.Second,
		ReadTimeout:   serve.NoTimeout, // whole snapshots travel both ways
		WriteTimeout:  serve.NoTimeout,
		IdleTimeout:   time.Minute,
		ErrorLog:      log.New(io.Discard, "", 0), // agents look for the CA at this port
	})
	return serve.HTTP(ctx, "move", srv, serve.Limit(l))
}

func (s Server) handle(do func(host string, w http.ResponseWriter, req *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		host, err := identity.PeerName(*req.TLS, s.Roster)
		if err == nil {
			err = do(host, w, req)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
		}
	}
}

func (s Server) post(host string, w http.ResponseWriter, req *http.Request) error {
	var r Report
	if err := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxMessage)).Decode(&r); err != nil {
		return err
	}
	v, err := s.Board.Post(host, r)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(v)
}

// file returns the path of a file of the open move. The files have all of Kubernetes's secrets, so
// only old voters and servers may write them, and only new voters may read them.
func (s Server) file(host string, req *http.Request) (string, error) {
	record, name := s.Board.Record(), req.PathValue("name")
	p := record.Plan
	if p == nil || p.ID != req.PathValue("id") || record.Decision != "" {
		return "", errors.New("this move is not open")
	}
	allowed := name == NewFile && p.Peers[host] != ""
	if req.Method == http.MethodPut {
		allowed = name == EtcdFile && slices.Contains(p.Voters, host) || name == SQLiteFile && slices.Contains(p.Servers, host)
	}
	if !allowed {
		return "", fmt.Errorf("%s has no access to that file", host)
	}
	return filepath.Join(s.Dir(p), name), nil
}

func (s Server) receive(host string, w http.ResponseWriter, req *http.Request) error {
	path, err := s.file(host, req)
	if err != nil {
		return err
	}
	return writeStream(path, http.MaxBytesReader(w, req.Body, maxFile))
}

func (s Server) send(host string, w http.ResponseWriter, req *http.Request) error {
	path, err := s.file(host, req)
	if err == nil {
		http.ServeFile(w, req, path)
	}
	return err
}

// writeStream gives the file its name when it is complete and on the disk.
func writeStream(path string, r io.Reader) error {
	f, err := os.CreateTemp(filepath.Dir(path), "partial")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.Copy(f, r)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(path))
}

// Client reaches the coordinator.
type Client struct {
	url, name string
	transport *http.Transport
}

// NewClient returns a client for the coordinator, which listens at the address. Close it.
func NewClient(key *identity.Key, coordinator identity.RosterHost, address string) *Client {
	transport := httpclient.NewTransport(httpclient.Options{
		TLS:              identity.ClientTLS(key, coordinator, "http/1.1"),
		HandshakeTimeout: 10 * time.Second,
	})
	return &Client{"https://" + address + "/v1/move", coordinator.Name, transport}
}

// Close closes its connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Post sends a report.
func (c *Client) Post(ctx context.Context, r Report) (v View, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, postTimeout, rtt.Connect+rtt.Request)
	defer cancel()
	body, err := json.Marshal(r)
	if err != nil {
		return v, err
	}
	err = c.call(ctx, http.MethodPost, "", bytes.NewReader(body), func(r io.Reader) error {
		return json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&v)
	})
	if err == nil && v.Plan != nil && !isID(v.Plan.ID) { // it becomes a part of paths
		return View{}, fmt.Errorf("%s names a move %.40q", c.name, v.Plan.ID)
	}
	return v, err
}

func isID(s string) bool { return len(s) == 8 && len(bytes.Trim([]byte(s), "0123456789abcdef")) == 0 }

// Upload sends a local file.
func (c *Client) Upload(ctx context.Context, p *Plan, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return c.call(ctx, http.MethodPut, "/"+p.ID+"/"+name, f, func(io.Reader) error { return nil })
}

// Download writes NewFile to a local path.
func (c *Client) Download(ctx context.Context, p *Plan, path string) error {
	return c.call(ctx, http.MethodGet, "/"+p.ID+"/"+NewFile, nil, func(r io.Reader) error {
		return writeStream(path, io.LimitReader(r, maxFile))
	})
}

func (c *Client) call(ctx context.Context, method, path string, body io.Reader, read func(io.Reader) error) error {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, body)
	if err != nil {
		return err
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		return fmt.Errorf("%s: %s", c.name, text.Line(string(bytes.TrimSpace(why))))
	}
	return read(resp.Body)
}
