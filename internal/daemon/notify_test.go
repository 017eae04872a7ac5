package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// With an old host list the notifier would report a new voter as a member without a host.
func TestNotifierSeesAHostThatHasJoined(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	m, dir := membertest.New(t, membertest.Options{Size: 1}).Members[0], t.TempDir()
	entries := "hosts:\n"
	join := func(name, address string) *identity.Key {
		key, err1 := identity.GenerateKey()
		l, err2 := net.Listen("tcp", address+":0")
		must(err1, err2)
		at := l.Addr().(*net.TCPAddr).AddrPort()
		entries += identity.RosterHost{Name: name, Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}.Entry()
		must(l.Close(), os.WriteFile(dir+"/roster.yaml", []byte(entries), 0o644))
		return key
	}
	path := filepath.Join(dir, "suffrage.yaml")
	must(join("h2", "127.0.79.9").Save(dir+"/host.key"),
		os.WriteFile(path, fmt.Appendf(nil, "host: h2\ndir: %s\ndata: %[1]s/data\netcd: {endpoints: [%q], timeout: 20s}\n", dir, m.Config.AdvertiseClient), 0o644))
	s, key, _, err := settings.LoadHost(path)
	must(err)
	n := newNotifyFleet(s, key)
	defer n.agents.Close()
	defer n.Rest()
	hostOfMember := func() string {
		n.Peers(t.Context())
		state, err := n.state(t.Context())
		must(err)
		return state.Inputs.View.Members[0].Host
	}

	if host := hostOfMember(); host != "" {
		t.Errorf("before its host has joined, the member is on %q", host)
	}
	join("h1", fmt.Sprint(m.Address))
	if _, alone := n.Peers(t.Context()); alone {
		t.Error("h1 refuses the connection, but h2 doubts its own network")
	}
	if host := hostOfMember(); host != "h1" {
		t.Errorf("after h1 has joined, its member is on %q", host)
	}
}
