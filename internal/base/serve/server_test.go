package serve

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"suffrage/internal/base/rtt"
)

func TestDefaultTimeoutsFitTheSlowestLink(t *testing.T) {
	srv := NewServer(nil, Options{})
	if got, need := min(srv.ReadHeaderTimeout, srv.ReadTimeout, srv.WriteTimeout), rtt.Connect.Longest(); got <= need {
		t.Errorf("a timeout is %v, and connecting can take %v", got, need)
	}
}

func TestStreamsKeepOnlyTheHeaderTimeout(t *testing.T) {
	srv := NewServer(nil, Options{ReadTimeout: NoTimeout, WriteTimeout: NoTimeout})
	if srv.ReadTimeout != 0 || srv.WriteTimeout != 0 || srv.ReadHeaderTimeout <= 0 {
		t.Errorf("the timeouts are: read %v, write %v, header %v", srv.ReadTimeout, srv.WriteTimeout, srv.ReadHeaderTimeout)
	}
}

func TestHeadersAreLimited(t *testing.T) {
	for limit, want := range map[int]int{0: http.StatusRequestHeaderFieldsTooLarge, 64 << 10: http.StatusNotFound} {
		server := httptest.NewUnstartedServer(nil)
		server.Config = NewServer(http.NotFoundHandler(), Options{MaxHeader: limit})
		server.Start()
		t.Cleanup(server.Close)
		resp, err := server.Client().Get(server.URL + "/" + strings.Repeat("a", 24<<10))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("with MaxHeader %d the answer is %s, want %d", limit, resp.Status, want)
		}
	}
}
