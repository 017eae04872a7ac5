// Package forward connects clients of one loopback address to a Kubernetes API server that answers.
//
// It forwards whole connections and does not look into them. TLS stays between the client and the server, so the
// server's certificate has to name the loopback address; those of K3s and kubeadm do or can.
package forward

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/ready"
)

const (
	// quietPeriod is the time between two checks of a server that answers. Only that server is checked then.
	quietPeriod = 2 * time.Second
	// retryPeriod follows its first failures, and searchPeriod is the time between two checks of all servers after those.
	retryPeriod, searchPeriod = 500 * time.Millisecond, time.Second
	// dialTime is the timeout of a connection to a server.
	dialTime = 2 * time.Second
)

// failures in a row make clients leave a server. One slow answer does not.
const failures = 3

// Forward leads to one server at a time.
type Forward struct {
	// Servers are addresses with a port, those that it prefers first.
	Servers func() []string
	// Ready asks them.
	Ready ready.Client
	Log   *slog.Logger

	mu     sync.Mutex
	to     string // empty: none has answered yet
	failed int    // looks in a row at which it did not answer
	open   map[net.Conn]bool
	ended  bool
}

// Run accepts clients until ctx ends.
func (f *Forward) Run(ctx context.Context, l net.Listener) error {
	f.open = map[net.Conn]bool{}
	var all sync.WaitGroup
	defer all.Wait()
	stop := context.AfterFunc(ctx, func() { l.Close(); f.drop(true) })
	defer stop()
	all.Go(func() { f.watch(ctx) })
	for {
		client, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			f.Log.Warn("cannot accept a client of the Kubernetes endpoint", "err", err)
			time.Sleep(100 * time.Millisecond) // too many files are open
			continue
		}
		all.Go(func() { f.serve(ctx, client) })
	}
}

// watch chooses again when the server that is used stops answering.
func (f *Forward) watch(ctx context.Context) {
	session := ready.Session{Client: f.Ready}
	defer session.Close()
	for ctx.Err() == nil {
		to, failed := f.current()
		switch servers := f.Servers(); {
		case to == "" || failed > 0 || !slices.Contains(servers, to):
			f.choose(f.answering(ctx, servers))
		case session.Ask(ctx, to) == nil:
		default:
			f.choose(nil)
		}
		poll.Sleep(ctx, periodAfter(f.current()))
	}
}

// current returns the server that clients reach, and how many checks in a row it has failed.
func (f *Forward) current() (to string, failed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.to, f.failed
}

func periodAfter(to string, failed int) time.Duration {
	switch {
	case to == "" || failed >= failures:
		return searchPeriod
	case failed > 0:
		return retryPeriod
	}
	return quietPeriod
}

// answering are the servers that answer, in the same order.
func (f *Forward) answering(ctx context.Context, servers []string) []string {
	errs := make([]error, len(servers))
	var all sync.WaitGroup
	for i, at := range servers {
		all.Go(func() { errs[i] = f.Ready.Ask(ctx, at) })
	}
	all.Wait()
	var out []string
	for i, at := range servers {
		if errs[i] == nil {
			out = append(out, at)
		}
	}
	return out
}

// choose stays with the server that is used until it fails several times in a row and another one answers.
func (f *Forward) choose(from []string) {
	f.mu.Lock()
	was, silent := f.to, f.failed >= failures
	f.failed++
	if slices.Contains(from, was) {
		f.failed = 0
	} else if len(from) > 0 && (was == "" || f.failed >= failures) {
		f.to, f.failed = from[0], 0
	}
	to, failed := f.to, f.failed
	f.mu.Unlock()
	switch {
	case to != was:
		f.Log.Info("clients of the Kubernetes endpoint reach another API server", "server", to)
		f.drop(false) // they would wait for one that may be frozen
	case failed == failures:
		f.Log.Warn("no Kubernetes API server answers", "server", to)
	case silent && failed == 0:
		f.Log.Info("the Kubernetes API server answers again", "server", to)
	}
}

// drop ends all connections. Clients connect again.
func (f *Forward) drop(forGood bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = f.ended || forGood
	for c := range f.open {
		c.Close()
	}
}

// keep notes an open connection, and reports whether it may go on.
func (f *Forward) keep(c net.Conn, to string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended || f.to != to {
		return false
	}
	f.open[c] = true
	return true
}

func (f *Forward) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	to, _ := f.current()
	if to == "" {
		return
	}
	d := net.Dialer{Timeout: dialTime}
	server, err := d.DialContext(ctx, "tcp", to)
	if err != nil {
		return // watch sees it too
	}
	defer server.Close()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.open, client)
		delete(f.open, server)
	}()
	if !f.keep(client, to) || !f.keep(server, to) {
		return
	}
	back := make(chan struct{})
	go func() { defer close(back); half(client, server) }()
	half(server, client)
	<-back
}

// half copies one direction, and passes its end on.
func half(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if w, ok := to.(interface{ CloseWrite() error }); ok && err == nil {
		err = w.CloseWrite()
	}
	if err != nil && !errors.Is(err, net.ErrClosed) {
		to.Close()
		from.Close()
	}
}
