package forward

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"

	"go.uber.org/goleak"
)

// server is an API server that can lose its etcd, and says its name.
type server struct {
	*httptest.Server
	ill atomic.Bool
	// checks and connections count what it has got.
	checks, connections atomic.Int64
}

func serve(t *testing.T, name string) *server {
	s := &server{}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.checks.Add(1)
		if s.ill.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, name)
	}))
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			s.connections.Add(1)
		}
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// Clients reach one server as long as it answers, and then the next one, also with a connection that was open.
func TestForward(t *testing.T) {
	defer goleak.VerifyNone(t)
	a, b := serve(t, "a"), serve(t, "b")
	defer a.Close()
	defer b.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &Forward{Servers: func() []string { return []string{a.Listener.Addr().String(), b.Listener.Addr().String()} }, Log: slog.New(slog.DiscardHandler)}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- f.Run(ctx, l) }()

	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()
	reaches := func(want string) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			if got := get(&client, l.Addr().String()); got == want {
				return
			} else if time.Now().After(end) {
				t.Fatalf("clients reach %q, want %q", got, want)
			}
		}
	}
	reaches("a")
	a.ill.Store(true)
	reaches("b")
	a.ill.Store(false)
	for range 3 { // it does not go back
		if now := f.answering(ctx, f.Servers()); !slices.Contains(now, a.Listener.Addr().String()) {
			t.Fatalf("%v answer", now)
		}
		f.choose(f.answering(ctx, f.Servers()))
	}
	reaches("b")
	b.CloseClientConnections()
	b.Close()
	reaches("a")
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// After its first look at all servers it checks only the one in use, over one connection.
func TestIdleForwardIsQuiet(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	a, b := serve(t, "a"), serve(t, "b")
	servers := []string{a.Listener.Addr().String(), b.Listener.Addr().String()}
	f := &Forward{Servers: func() []string { return servers }, Log: slog.New(slog.DiscardHandler)}
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() { f.watch(ctx) })
	polltest.Until(t, time.Minute, "a is checked four times", func() bool { return a.checks.Load() >= 4 })
	stop()
	watching.Wait()
	if a.connections.Load() != 2 || b.checks.Load() != 1 {
		t.Errorf("a got %d connections, want 2; b got %d checks, want 1", a.connections.Load(), b.checks.Load())
	}
}

// One failed look ends no connection. Several do, if another server answers.
func TestChoose(t *testing.T) {
	client, other := net.Pipe()
	defer other.Close()
	f := &Forward{Log: slog.New(slog.DiscardHandler)}
	for i, look := range []struct {
		answer []string
		want   string
		drops  bool
	}{
		{nil, "", false},
		{[]string{"a", "b"}, "a", true},
		{[]string{"b"}, "a", false},
		{[]string{"b"}, "a", false},
		{[]string{"a", "b"}, "a", false}, // it was only slow
		{[]string{"b"}, "a", false},
		{nil, "a", false},
		{nil, "a", false},
		{nil, "a", false}, // no other one is better
		{[]string{"b"}, "b", true},
		{[]string{"a"}, "b", false},
		{[]string{"a", "b"}, "b", false},
	} {
		f.open = map[net.Conn]bool{client: true}
		f.choose(look.answer)
		dropped := client.SetDeadline(time.Time{}) != nil
		if f.to != look.want || dropped != look.drops {
			t.Errorf("look %d: clients reach %q, connections dropped: %v; want %q, %v", i, f.to, dropped, look.want, look.drops)
		}
		if dropped {
			client, _ = net.Pipe()
		}
	}
}

func get(c *http.Client, at string) string {
	r, err := c.Get("https://" + at)
	if err != nil {
		return ""
	}
	defer r.Body.Close()
	b, _ := io.ReadAll(r.Body)
	return string(b)
}
