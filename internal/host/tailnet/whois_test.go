package tailnet

import (
	"fmt"
	"net"
	"net/http"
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
		fails       bool
	}{
		{200, `{"Node":{"Name":"laptop.example."},` + anna, "anna@example.com", false},
		{200, `{"Node":{"Tags":["tag:ci","tag:db"]},` + anna, "tag:ci tag:db", false},
		{200, `{"Node":{"Expired":true},` + anna, "", false},
		{200, `{"Node":{"UnsignedPeerAPIOnly":true},` + anna, "", false},
		{404, "no match", "", false},
		{403, "{" + anna, "", true},
		{200, "{" + strings.Repeat(" ", maxAnswer) + anna, "", true},
	} {
		l, err := net.Listen("unix", "socket")
		if err != nil {
			t.Fatal(err)
		}
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			fmt.Fprint(w, tt.body)
		}))
		c, err := Whois(t.Context(), "socket", netip.MustParseAddr("100.64.0.2"))
		if strings.Join(c.Names, " ") != tt.names || (err != nil) != tt.fails {
			t.Errorf("%d %.60s: %v, %v", tt.status, tt.body, c, err)
		}
		l.Close()
	}
}
