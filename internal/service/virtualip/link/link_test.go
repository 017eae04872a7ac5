package link

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"suffrage/internal/base/poll/polltest"
)

// TestLink has two hosts on one cable, each a network namespace: this one, and a neighbour.
func TestLink(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make network namespaces")
	}
	here, there, _ := enterTestNetwork(t)
	l := Link{Addresses: []netip.Prefix{netip.MustParsePrefix("10.9.0.9/24"), netip.MustParsePrefix("fd09::9/64")}}
	polltest.Until(t, time.Minute, "both can be asked for", func() bool { // IPv6 needs a second after the cable is in
		_, err := l.Others(t.Context())
		return err == nil
	})
	if err := l.Check(); err != nil {
		t.Fatal(err)
	}
	for _, taken := range l.Addresses {
		theirs := singleHostAddress(taken.Addr())
		cable, err := there.LinkByName("cable")
		if err := errors.Join(err, there.AddrAdd(cable, theirs)); err != nil {
			t.Fatal(err)
		}
		polltest.Until(t, time.Minute, "the neighbour answers for "+taken.String()+" with its MAC address", func() bool {
			who, err := l.Others(t.Context())
			return err == nil && bytes.Equal(who, cable.Attrs().HardwareAddr)
		})
		// As if it were another interface of this host in the same network.
		wifi := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "wifi", HardwareAddr: cable.Attrs().HardwareAddr}, PeerName: "air"}
		if err := here.LinkAdd(wifi); err != nil {
			t.Fatal(err)
		}
		if who, err := l.Others(t.Context()); who != nil || err != nil {
			t.Errorf("this host takes its other interface for another one: %v, %v", who, err)
		}
		if err := errors.Join(here.LinkDel(wifi), there.AddrDel(cable, theirs)); err != nil {
			t.Fatal(err)
		}
	}
	if who, err := l.Others(t.Context()); who != nil || err != nil {
		t.Fatalf("%v answers, %v", who, err)
	}

	for range 2 { // the second time, both have a lifetime already
		if err := errors.Join(l.Set(2*time.Second), l.Announce()); err != nil {
			t.Fatal(err)
		}
	}
	if got, _, err := l.findVirtualAddresses(); err != nil || len(got) != 2 || got[0].ValidLft > 2 || got[1].ValidLft > 2 {
		t.Errorf("after they were set: %v, %v", got, err)
	}
	if who, err := l.Others(t.Context()); who != nil || err != nil {
		t.Errorf("this host takes itself for another one: %v, %v", who, err)
	}
	polltest.Until(t, time.Minute, "the kernel removes them", func() bool { got, _, err := l.findVirtualAddresses(); return err == nil && len(got) == 0 })
	if err := errors.Join(l.Set(time.Minute), l.Remove(), l.Remove()); err != nil {
		t.Error(err)
	}
	if got, _, err := l.findVirtualAddresses(); err != nil || len(got) != 0 {
		t.Errorf("after they were removed: %v, %v", got, err)
	}

	// The host's own addresses stay, and the owner is told: one from DHCP, one from a DHCP server that gives
	// the prefix /32, as some clouds do, and one without a lifetime.
	cable, err := here.LinkByName("cable")
	if err != nil {
		t.Fatal(err)
	}
	for text, lifetime := range map[string]int{"10.9.0.9/24": 3600, "10.9.0.9/32": 3600, "fd09::9/128": 3600, "fd09::9/64": 0} {
		own, err := netlink.ParseAddr(text)
		if err != nil {
			t.Fatal(err)
		}
		own.ValidLft, own.PreferedLft = lifetime, lifetime
		if err := errors.Join(here.AddrAdd(cable, own), l.Remove()); err != nil {
			t.Fatal(err)
		}
		if err := l.Check(); err == nil || !strings.Contains(err.Error(), "this host has "+text+" from its own network settings or from DHCP") {
			t.Errorf("the host has %s: %v", text, err)
		}
		if err := here.AddrDel(cable, own); err != nil {
			t.Errorf("%s did not stay: %v", text, err)
		}
	}

	// What else the owner has to put right.
	for want, l := range map[string]Link{
		"no address in 10.8.0.0/24, the network of 10.8.0.9: check its cable": {Addresses: []netip.Prefix{netip.MustParsePrefix("10.8.0.9/24")}},
		"lo is no Ethernet or Wi-Fi interface":                                {Addresses: []netip.Prefix{netip.MustParsePrefix("10.8.0.9/24")}, Interface: "lo"},
		"interface eth9":                                                      {Addresses: []netip.Prefix{netip.MustParsePrefix("10.8.0.9/24")}, Interface: "eth9"},
	} {
		if err := l.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// A second interface gets an address in the same network.
func TestSecondInterface(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make network namespaces")
	}
	here, _, _ := enterTestNetwork(t)
	l := Link{Addresses: []netip.Prefix{netip.MustParsePrefix("10.9.0.9/24"), netip.MustParsePrefix("fd09::9/64")}}
	polltest.Until(t, time.Minute, "the cable is in", func() bool { return l.Check() == nil })
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	cable, err := here.LinkByName("cable")
	must(err)
	wantOnCable := func(why string) {
		t.Helper()
		err := errors.Join(l.Check(), l.Set(time.Minute))
		got, _, _ := l.findVirtualAddresses()
		if err != nil || len(got) != 2 || got[0].LinkIndex != cable.Attrs().Index || got[1].LinkIndex != cable.Attrs().Index {
			t.Fatalf("%s: %v, %v; want both addresses on the cable", why, got, err)
		}
	}
	second := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "second"}, PeerName: "peer"}
	must(here.LinkAdd(second))
	for _, a := range []string{"10.9.0.240", "fd09::240"} {
		must(here.AddrAdd(second, singleHostAddress(netip.MustParseAddr(a))))
	}
	wantOnCable("the second interface is down")
	must(l.Remove(), here.LinkSetARPOff(second), here.LinkSetUp(second))
	wantOnCable("the second interface has no ARP")
	must(here.LinkSetARPOn(second))
	wantOnCable("the cable has the addresses already")
	must(l.Remove())
	if err := l.Check(); err == nil || !strings.Contains(err.Error(), "name one in address.interface") {
		t.Errorf("two equal interfaces, and none is in use: %v", err)
	}
}

// TestBusy has addresses come and go all the time, as on a host whose containers start and stop.
func TestBusy(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make network namespaces")
	}
	here, _, _ := enterTestNetwork(t)
	lo, err := here.LinkByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	pod := func(i int) *netlink.Addr {
		return singleHostAddress(netip.AddrFrom4([4]byte{10, 42, byte(i >> 8), byte(i)}))
	}
	for i := range 1000 { // so many that the kernel lists them in several parts
		if err := here.AddrAdd(lo, pod(i)); err != nil {
			t.Fatal(err)
		}
	}
	end, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		for i := 0; ; i = (i + 1) % 1000 {
			select {
			case <-end:
				ended <- nil
				return
			case <-time.After(time.Millisecond):
			}
			if err := errors.Join(here.AddrDel(lo, pod(i)), here.AddrAdd(lo, pod(i))); err != nil {
				ended <- err
				return
			}
		}
	}()
	l := Link{Addresses: []netip.Prefix{netip.MustParsePrefix("10.9.0.9/24")}}
	interrupted := 0
	for i := 0; i < 3000 && interrupted < 5; i++ {
		if _, err := netlink.AddrList(nil, netlink.FAMILY_ALL); errors.Is(err, netlink.ErrDumpInterrupted) {
			interrupted++
		}
		if err := errors.Join(l.Check(), l.Set(time.Minute), l.Remove()); err != nil {
			t.Fatal(err)
		}
	}
	close(end)
	if err := <-ended; err != nil || interrupted == 0 {
		t.Errorf("%d lists were interrupted, %v", interrupted, err)
	}
}

// enterTestNetwork puts this test's thread on a host of its own, and gives that and its neighbour.
func enterTestNetwork(t *testing.T) (here, there *netlink.Handle, other netns.NsHandle) {
	runtime.LockOSThread() // and never unlocked, so that the thread ends with the test
	other, err := netns.New()
	if err != nil {
		t.Skip("this host lets nobody make network namespaces:", err)
	}
	t.Cleanup(func() { other.Close() })
	own, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	cable := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "cable"}, PeerName: "cable", PeerNamespace: netlink.NsFd(other)}
	if err := netlink.LinkAdd(cable); err != nil {
		t.Fatal(err)
	}
	handles := map[string]*netlink.Handle{}
	for at, ns := range map[string]netns.NsHandle{"1": own, "2": other} {
		h, err := netlink.NewHandleAt(ns)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(h.Close)
		handles[at] = h
		link, err := h.LinkByName("cable")
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"10.9.0." + at + "/24", "fd09::" + at + "/64"} {
			a, err := netlink.ParseAddr(text)
			if err := errors.Join(err, h.AddrAdd(link, a)); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.LinkSetUp(link); err != nil {
			t.Fatal(err)
		}
	}
	return handles["1"], handles["2"], other
}
