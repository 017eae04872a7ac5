package fleetlock

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// host is one that answers with what a test wants.
type host struct{ down, up func(context.Context) error }

func (h host) Down(ctx context.Context) error { return h.down(ctx) }
func (h host) Up(ctx context.Context) error   { return h.up(ctx) }

func TestAnswers(t *testing.T) {
	var err error
	asked := ""
	h := Handler(host{
		func(context.Context) error { asked += "down"; return err },
		func(context.Context) error { asked += "up"; return err },
	}, slog.New(slog.DiscardHandler))
	const good = `{"client_params":{"id":"c988d2509fdf5cdcbed39037c56406fb","group":"default"}}`
	for _, tt := range []struct {
		why, method, path, host, header, body string
		err                                   error
		code                                  int
		asked, says                           string
	}{
		{"Zincati wants to reboot", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "true", good, nil, 200, "down", ""},
		{"it has rebooted", "POST", "/v1/steady-state", "localhost:7406", "true", good, nil, 200, "up", ""},
		{"it asks by IPv6", "POST", "/v1/steady-state", "[::1]:7406", "true", good, nil, 200, "up", ""},
		{"another host is down", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "true", good, &Later{errors.New("h3 is\ndown")}, 409, "down", `{"kind":"not_now","value":"h3 is down"}`},
		{"etcd does not answer", "POST", "/v1/steady-state", "127.0.0.1:7406", "true", good, errors.New("no answer"), 500, "up", `{"kind":"failed","value":"no answer"}`},
		{"no header", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "", good, nil, 400, "", "fleet-lock-protocol: true"},
		{"a site whose name leads here", "POST", "/v1/pre-reboot", "evil.example:7406", "true", good, nil, 400, "", "evil.example"},
		{"no JSON", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "true", "id=1", nil, 400, "", "not JSON"},
		{"no group", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "true", `{"client_params":{"id":"1"}}`, nil, 400, "", "an id and a group"},
		{"too long", "POST", "/v1/pre-reboot", "127.0.0.1:7406", "true", strings.Repeat(" ", maxBody) + good, nil, 400, "", "too large"},
		{"a GET", "GET", "/v1/pre-reboot", "127.0.0.1:7406", "true", "", nil, 405, "", ""},
		{"another path", "POST", "/v2/pre-reboot", "127.0.0.1:7406", "true", good, nil, 404, "", ""},
	} {
		asked, err = "", tt.err
		r := httptest.NewRequest(tt.method, tt.path, strings.NewReader(tt.body))
		r.Host = tt.host
		r.Header.Set("fleet-lock-protocol", tt.header)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != tt.code || asked != tt.asked || !strings.Contains(w.Body.String(), tt.says) {
			t.Errorf("%s: %d, asked %q, %s; want %d, %q and %s", tt.why, w.Code, asked, w.Body, tt.code, tt.asked, tt.says)
		}
	}
}

// A client that goes away, and a server that stops, end the request, so that the host can undo it.
func TestRun(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := free.Addr().String()
	free.Close()
	begun, undone := make(chan bool), make(chan error, 1)
	wait := func(ctx context.Context) error {
		begun <- true
		<-ctx.Done()
		undone <- ctx.Err()
		return ctx.Err()
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- Run(ctx, at, Handler(host{wait, wait}, slog.New(slog.DiscardHandler))) }()
	ask := func(ctx context.Context) {
		for ctx.Err() == nil { // it may not listen yet
			r, err := http.NewRequestWithContext(ctx, "POST", "http://"+at+"/v1/pre-reboot", strings.NewReader(`{"client_params":{"id":"1","group":"a"}}`))
			if err != nil {
				t.Error(err)
				return
			}
			r.Header.Set("fleet-lock-protocol", "true")
			r.Close = true
			if resp, err := http.DefaultClient.Do(r); err == nil {
				_, _ = io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				return
			}
		}
	}
	client, leave := context.WithCancel(t.Context())
	go ask(client)
	<-begun
	leave()
	<-undone
	go ask(t.Context())
	<-begun
	stop()
	<-undone
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestAddress(t *testing.T) {
	for _, s := range []string{"", "7406", ":7406", "0.0.0.0:7406", "10.0.0.1:7406", "localhost:7406", "127.0.0.1:0", "[::]:7406"} {
		if a, err := Address(s); err == nil {
			t.Errorf("%q is taken as %s", s, a)
		}
	}
	for _, s := range []string{"127.0.0.1:7406", "127.1.2.3:80", "[::1]:7406"} {
		if _, err := Address(s); err != nil {
			t.Errorf("%q: %v", s, err)
		}
	}
}
