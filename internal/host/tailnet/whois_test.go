package tailnet

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestWhois(t *testing.T) {
	const anna = `"UserProfile":{"LoginName":"anna@example.com"}}`
	t.Chdir(t.TempDir()) // a socket's path must be short
	for _, tt := range []struct {
		status      int
		body, names string
		err         string
	}{
		{200, `{"Node":{"Name":"laptop.example."},` + anna, "anna@example.com", ""},
		{200, `{"Node":{"Tags":["tag:ci","tag:db"]},` + anna, "tag:ci tag:db", ""},
		{200, `{"Node":{"Expired":true},` + anna, "", ""},
		{200, `{"Node":{"UnsignedPeerAPIOnly":true},` + anna, "", ""},
		{404, "no match", "", ""},
		{403, "{" + anna, "", "answers 403 Forbidden"},
		{302, "", "", "answers 302 Found"},
		{200, "null", "", ""},
		{200, "{" + anna, "", ""},
		{200, `{"Node":{}}`, "", ""},
		{200, "{", "", "unexpected end of JSON input"},
		{200, "{" + strings.Repeat(" ", maxAnswer) + anna, "", "is longer than 1048576 bytes"},
	} {
		l, err := net.Listen("unix", "socket")
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.Server{Listener: l, Config: new(http.Server)}
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if got := req.URL.String(); got != "/localapi/v0/whois?addr=100.64.0.2" {
				t.Errorf("tailscaled is asked for %s", got)
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(tt.status)
			fmt.Fprint(w, tt.body)
		})
		server.Start()
		c, err := Whois(t.Context(), "socket", netip.MustParseAddr("100.64.0.2"))
		if strings.Join(c.Names, " ") != tt.names || (err == nil) != (tt.err == "") || !strings.HasSuffix(fmt.Sprint(err), tt.err) {
			t.Errorf("%d %.60s: %v, %v", tt.status, tt.body, c, err)
		}
		server.Close()
	}
	_, err := Whois(t.Context(), "socket", netip.MustParseAddr("100.64.0.2"))
	if !strings.Contains(fmt.Sprint(err), "no answer: dial unix socket") {
		t.Errorf("without tailscaled: %v", err)
	}
}
