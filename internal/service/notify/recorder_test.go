package notify

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/specialized/generic"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// busyService lets other code run while it builds its request.
type busyService struct {
	generic.Service
	meanwhile func()
}

func (s *busyService) Send(message string, params *types.Params) error {
	s.meanwhile()
	return s.Service.Send(message, params)
}

func TestOtherRequestsMissTheRecorder(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	defer server.Close()
	service := &busyService{meanwhile: func() {
		res, err := http.Get(server.URL + "/other")
		if err != nil {
			t.Fatal(err)
		}
		if err := res.Body.Close(); err != nil || res.StatusCode != http.StatusTeapot {
			t.Errorf("another library got status %d: %v", res.StatusCode, err)
		}
	}}
	if err := service.Initialize(&url.URL{Scheme: "generic", Host: server.Listener.Addr().String(), Path: "/ours"}, nil); err != nil {
		t.Fatal(err)
	}
	requests, err := record("generic", service, TestMessage("h1"))
	if err != nil || len(requests) != 1 || !strings.HasSuffix(requests[0].url, "/ours") {
		t.Errorf("recorded %+v: %v", requests, err)
	}
	if http.DefaultClient.Transport != nil {
		t.Errorf("Go's default client has the transport %T", http.DefaultClient.Transport)
	}
}
