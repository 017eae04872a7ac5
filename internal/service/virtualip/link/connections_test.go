package link

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/poll/polltest"
)

// TestReset has a neighbour wait for an answer at the virtual IP, and at the host's own address.
func TestReset(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can make network namespaces")
	}
	_, _, neighbour := enterTestNetwork(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l := Link{Addresses: []netip.Prefix{netip.MustParsePrefix("10.9.0.9/24"), netip.MustParsePrefix("fd09::9/64")}}
	six, err := net.Listen("tcp6", "[::]:80")
	must(err)
	defer six.Close()
	four, err := net.Listen("tcp4", ":80")
	must(err)
	defer four.Close()
	mapped, err := net.Listen("tcp", ":6443")
	must(errors.Join(err, l.Set(time.Hour)))
	defer mapped.Close()
	own, err := netns.Get()
	must(errors.Join(err, netns.Set(neighbour)))
	defer own.Close()
	dial := func(to string) (c net.Conn) {
		polltest.Until(t, time.Minute, "the neighbour reaches "+to, func() bool { // IPv6 needs a second after the cable is in
			c, err = net.DialTimeout("tcp", to, time.Second)
			return err == nil
		})
		t.Cleanup(func() { c.Close() })
		must(c.SetDeadline(time.Now().Add(time.Minute)))
		return c
	}
	clients, other := []net.Conn{dial("[fd09::9]:80"), dial("10.9.0.9:80"), dial("10.9.0.9:6443")}, dial("10.9.0.1:6443")
	must(netns.Set(own))

	polltest.Until(t, time.Minute, "three connections are idle", func() bool {
		idle, err := l.Connections()
		return err == nil && len(idle) == 3 && min(idle[0], idle[1], idle[2]) > 0
	})
	must(errors.Join(l.Reset(), l.Remove()))
	for _, c := range clients {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("the client of %s: %v, want a reset", c.RemoteAddr(), err)
		}
	}
	if idle, err := l.Connections(); len(idle) > 0 || err != nil {
		t.Errorf("after the reset: %v, %v", idle, err)
	}
	if _, err := io.WriteString(other, "still open"); err != nil {
		t.Errorf("the client of the host's own address: %v", err)
	}
}
