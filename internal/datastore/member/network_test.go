package member_test

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
)

// The interface has another address before that of the host. Peers refuse connections from
// an address that the certificate does not name, so the members would never meet.
func TestSecondAddress(t *testing.T) {
	if !membertest.OwnNetwork(t) {
		return
	}
	write(t, membertest.New(t, membertest.Options{TLS: true}))
}

// Neither members nor clients call the proxy that the environment names.
func TestProxyInTheEnvironment(t *testing.T) {
	if !membertest.OwnNetwork(t) {
		return
	}
	l, err := net.Listen("tcp", membertest.FirstAddress+":3128")
	if err != nil {
		t.Fatal(err)
	}
	called := make(chan string, 100)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				close(called)
				return
			}
			called <- c.RemoteAddr().String()
			c.Close()
		}
	}()
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"} {
		t.Setenv(name, "http://"+l.Addr().String())
	}
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
	write(t, membertest.New(t, membertest.Options{TLS: true}))
	if n := len(called); n > 0 {
		t.Errorf("the proxy was called %d times, first by %s", n, <-called)
	}
	// These variables count: an ordinary client calls the proxy.
	if r, err := http.Get("http://10.64.0.1:2381/health"); err == nil {
		r.Body.Close()
		t.Errorf("got %s without the proxy", r.Status)
	}
	l.Close()
	if _, ok := <-called; !ok {
		t.Error("an ordinary client did not call the proxy")
	}
	for range called {
	}
}

func write(t *testing.T, c *membertest.Cluster) {
	t.Helper()
	cl, err := etcd.Config{Endpoints: c.Endpoints(), CA: c.CA, Cert: c.Cert, Key: c.Key, Timeout: fitness.Duration(5 * time.Second)}.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
	defer cancel()
	if _, err := cl.Put(ctx, "k", "v"); err != nil {
		t.Fatal(err)
	}
}

// An API server resumes its watches at the revision of the last progress notice, which an
// idle watch gets only by this setting.
func TestWatchProgress(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{Size: 1})
	cl := put(t, c.Endpoints(), "k")
	ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
	defer cancel()
	r, ok := <-cl.Watch(ctx, "idle", clientv3.WithProgressNotify())
	if !ok || !r.IsProgressNotify() || r.Header.Revision < 2 {
		t.Errorf("got %+v, %v", r, ok)
	}
}
