package authority

import (
	"net/netip"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
)

func TestAdviceForAReinstalledServer(t *testing.T) {
	const invite = "sudo suffrage host invite"
	l := &identity.List{Authority: netip.MustParseAddrPort("192.0.2.1:7404")}
	for i, name := range []string{"h1", "h2", "h3"} {
		key, err := identity.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		address := netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
		h := identity.RosterHost{Name: name, Address: address, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()}
		l.Hosts = append(l.Hosts, h)
	}
	copyOnH2 := &identity.Copies{Sealed: map[string][]byte{"h1": nil, "h2": nil}}

	for _, c := range []struct {
		here, reinstalled string
		copies            *identity.Copies
		want              string
	}{
		{"h2", "h3", copyOnH2, invite},
		{"h2", "h1", copyOnH2, "sudo suffrage authority take; " + invite},
		{"h3", "h1", copyOnH2, "on h2: sudo suffrage authority take; " + invite},
		{"h2", "h1", nil, "sudo suffrage authority reset; " + invite},
	} {
		l.Copies = c.copies
		var commands []string
		for _, command := range adviseReinstalled(c.here, l, c.reinstalled).Commands() {
			commands = append(commands, command.Plain())
		}
		if got := strings.Join(commands, "; "); got != c.want {
			t.Errorf("on %s for %s: got %q, want %q", c.here, c.reinstalled, got, c.want)
		}
	}
}
