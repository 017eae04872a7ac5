package agent

import (
	"net/netip"
	"strings"
	"testing"
)

func TestOnlyTheOwnHostAsksTailscaled(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	f.start(f.options("h1")) // its socket for Tailscale does not exist
	for from, want := range map[string]string{"h1": "ask tailscaled", "h2": "only this host"} {
		_, err := f.client(from).Whois(t.Context(), "h1", netip.MustParseAddr("100.64.0.2"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("from %s: got %v, want %q", from, err, want)
		}
		if isUserspace, err := f.client(from).IsTailscaleUserspace(t.Context(), "h1"); isUserspace || (err == nil) != (from == "h1") {
			t.Errorf("from %s: userspace mode is %t, %v", from, isUserspace, err)
		}
	}
}
