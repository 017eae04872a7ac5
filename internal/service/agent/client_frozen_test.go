package agent

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// The kernel accepts connections for a frozen agent, and nobody answers the handshake.
func TestClientGivesUpAHandshakeThatOutlastsItsRequest(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.79.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort(frozen.Addr().String())
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: "h1", Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}})
	if err != nil {
		t.Fatal(err)
	}
	c := NewClient(key, func() *identity.Roster { return roster })
	defer c.Close()
	c.dialTimeout = time.Second

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _, _ = c.List(ctx, "h1", 0) }()
	conn, err := frozen.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	cancel()
	if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the client keeps the connection: %v", err)
	}
}
