package main

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/admission"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// enteringIn is a host with its files in a folder of the test.
func enteringIn(t *testing.T, flags ...string) *entering {
	t.Helper()
	c, _, err := newRoot().Find([]string{"init"})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	c.SetErr(t.Output())
	dir := t.TempDir()
	s := settings.Default()
	s.Host, s.Dir, s.Data = "h1", filepath.Join(dir, "etc"), filepath.Join(dir, "data")
	return &entering{c: c, path: filepath.Join(s.Dir, "suffrage.yaml"), s: s, uid: os.Getuid(), gid: os.Getgid()}
}

// TestBegin makes a fleet's files, and leaves them as they are when it is given again.
func TestBegin(t *testing.T) {
	e := enteringIn(t, "--address", "100.64.0.1/24") // as it is copied from ip address
	list, err := e.begin(3)
	if err != nil {
		t.Fatal(err)
	}
	if list.Number != 1 || list.Voters != 3 || list.Authority.String() != "100.64.0.1:7404" {
		t.Errorf("list %+v", list)
	}
	e.s.Complete()
	key, roster, problems := checkIdentity(e.s)
	if len(problems) > 0 || roster.Len() != 1 {
		t.Errorf("the files of %v do not fit: %v", key, problems)
	}
	s, err := settings.Read(e.path)
	if err != nil || s.Host != "h1" {
		t.Errorf("settings of %q: %v", s.Host, err)
	}
	if os.Geteuid() == 0 { // killed before the key had its owner
		if err := os.Chown(e.s.KeyFile(), e.uid+1, e.gid); err != nil {
			t.Fatal(err)
		}
	}
	again, err := e.begin(3)
	if err != nil || string(again.Text()) != string(list.Text()) {
		t.Errorf("interrupted before its end, it makes another list: %v", err)
	}
	f, err := os.Stat(e.s.KeyFile())
	if err != nil || int(f.Sys().(*syscall.Stat_t).Uid) != e.uid {
		t.Errorf("the services cannot read the key: %+v, %v", f, err)
	}
}

// TestAdopt makes a roster that was written by hand the first signed list.
func TestAdopt(t *testing.T) {
	e := enteringIn(t)
	if err := os.MkdirAll(e.s.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	key, err := e.key()
	if err != nil {
		t.Fatal(err)
	}
	text := "hosts:\n"
	for _, h := range []identity.RosterHost{
		{Name: "h1", Address: netip.MustParseAddr("100.64.0.1"), Fingerprint: key.Fingerprint()},
		{Name: "h2", Address: netip.MustParseAddr("100.64.0.2"), Fingerprint: identity.Fingerprint{2}},
	} {
		text += h.Entry()
	}
	if err := os.WriteFile(e.s.HostList().Roster, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := e.begin(1); err == nil || !strings.Contains(err.Error(), "--authority") {
		t.Errorf("the authority is elsewhere: %v", err)
	}
	if _, err := identity.NewAuthority(e.s.Dir); err != nil {
		t.Fatal(err)
	}
	list, err := e.begin(1)
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Hosts) != 2 || list.Voters != 0 || e.s.RosterFile() != e.s.HostList().List {
		t.Errorf("list %+v; %s counts", list, e.s.RosterFile())
	}
	if kept, err := admission.ListIn(e.s.AuthorityDir()).LoadList(); err != nil || kept.Number != 1 {
		t.Errorf("the authority's own: %v", err)
	}
	if _, err := identity.LoadAuthority(e.s.AuthorityDir()); err != nil {
		t.Error(err)
	}
	other := t.TempDir()
	if _, err := identity.NewAuthority(other); err != nil {
		t.Fatal(err)
	}
	if err := e.c.Flags().Set("authority", other); err != nil {
		t.Fatal(err)
	}
	if _, err := e.begin(1); err == nil || !strings.Contains(err.Error(), "not the one that this fleet trusts") {
		t.Errorf("another fleet's authority: %v", err)
	}
}

func TestChooseAddress(t *testing.T) {
	net := func(name string, addresses ...string) network {
		n := network{name: name, up: true}
		for _, a := range addresses {
			n.addresses = append(n.addresses, netip.MustParseAddr(a))
		}
		return n
	}
	lo, eth0, eth1 := net("lo", "127.0.0.1", "::1"), net("eth0", "fe80::1", "2001:db8::1", "192.168.1.5"), net("eth1", "10.0.0.5")
	tailscale, wg, mesh := net("tailscale0", "fd7a::1", "100.64.0.1"), net("wg0", "10.9.0.1"), net("mesh", "10.8.0.1")
	mesh.wireguard = true
	down := tailscale
	down.up = false
	for _, tt := range []struct {
		all       []network
		route     string
		want, why string
	}{
		{[]network{lo, eth0, wg, tailscale}, "eth0", "100.64.0.1", "Tailscale's, on tailscale0"},
		{[]network{lo, eth0, wg, down}, "eth0", "10.9.0.1", "WireGuard's, on wg0"},
		{[]network{lo, eth0, mesh}, "eth0", "10.8.0.1", "WireGuard's, on mesh"},
		{[]network{lo, eth0, eth1}, "eth1", "10.0.0.5", "the one of the default route, on eth1"},
		{[]network{lo, eth1}, "", "10.0.0.5", "its only address"},
		{[]network{lo, eth0, eth1}, "", "", "choose one with --address"},
		{[]network{lo}, "", "", "no address that other hosts can reach"},
	} {
		got, err := choose(tt.all, tt.route)
		if tt.want == "" {
			if err == nil || !strings.Contains(err.Error(), tt.why) {
				t.Errorf("%v: %v, %v", tt.all, got, err)
			}
		} else if err != nil || got.address.String() != tt.want || got.why != tt.why {
			t.Errorf("%v: %v, %v; want %s, %s", tt.all, got, err, tt.want, tt.why)
		}
	}
}

func TestDefaultInterface(t *testing.T) {
	const routes = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
wlan0	00000000	0101A8C0	0003	0	0	600	00000000	0	0	0
eth0	00000000	0101A8C0	0003	0	0	100	00000000	0	0	0
eth0	0001A8C0	00000000	0001	0	0	100	00FFFFFF	0	0	0
`
	if got := defaultInterface(routes); got != "eth0" {
		t.Errorf("%q, want the route with the lowest metric", got)
	}
	if got := defaultInterface(""); got != "" {
		t.Errorf("without routes: %q", got)
	}
}
