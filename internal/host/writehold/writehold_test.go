package writehold

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestLimit(t *testing.T) {
	const ms = time.Millisecond
	for roundTrip, want := range map[time.Duration]time.Duration{
		0: time.Second, 125 * ms: time.Second, 300 * ms: 2400 * ms, 375 * ms: 3 * time.Second, 376 * ms: 0, time.Hour: 0,
	} {
		if got, err := limitFor(roundTrip); got != want || (err != nil) != (want == 0) {
			t.Errorf("with round trips of %v the limit is %v (%v), want %v", roundTrip, got, err, want)
		}
	}
}

func TestOnlyBusyPeersCount(t *testing.T) {
	for _, c := range []struct {
		from, to uint16
		idleMS   uint32
		want     time.Duration
	}{{2380, 40000, 1600, time.Second}, {40000, 2380, 0, time.Second}, {40000, 2380, 60000, 0}, {6443, 40000, 0, 0}} {
		socket := &netlink.InetDiagTCPInfoResp{
			InetDiagMsg: &netlink.Socket{ID: netlink.SocketID{SourcePort: c.from, DestinationPort: c.to}},
			TCPInfo:     &netlink.TCPInfo{Rtt: 1_000_000, Last_data_sent: c.idleMS},
		}
		if got := peerRoundTrip(socket); got != c.want {
			t.Errorf("%+v: the round trip is %v", c, got)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enterOwnNetwork moves the test's goroutine into a network that has only a loopback device.
func enterOwnNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // the thread ends with the test
	if unix.Unshare(unix.CLONE_NEWNET) != nil {
		t.Skip("SKIPPED: a network of its own needs root")
	}
	loopback, err := netlink.LinkByName("lo")
	must(t, err)
	must(t, netlink.LinkSetUp(loopback))
}

// connect returns both ends of a TCP connection.
func connect(t *testing.T, address string) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	must(t, err)
	defer l.Close()
	client, err = net.Dial("tcp", address)
	must(t, err)
	server, err = l.Accept()
	must(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func send(t *testing.T, conn net.Conn) {
	t.Helper()
	_, err := conn.Write([]byte("x"))
	must(t, err)
}

func receives(t *testing.T, conn net.Conn, within time.Duration) bool {
	t.Helper()
	must(t, conn.SetReadDeadline(time.Now().Add(within)))
	_, err := conn.Read(make([]byte, 1))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		must(t, err)
	}
	return err == nil
}

func wantNoTable(t *testing.T) {
	t.Helper()
	tables, err := new(nftables.Conn).ListTables()
	if err != nil || len(tables) > 0 {
		t.Errorf("%d tables are left: %v", len(tables), err)
	}
}

func TestTableHoldsOnlyRequestsToLoopback(t *testing.T) {
	for address, isHeld := range map[string]bool{
		"127.0.0.1:2379": true, "[::1]:2379": true, "127.0.0.1:2380": false, "127.0.0.2:2379": false,
	} {
		t.Run(address, func(t *testing.T) {
			enterOwnNetwork(t)
			if _, err := os.Stat("/proc/net/if_inet6"); err != nil && strings.HasPrefix(address, "[") {
				t.Skip("SKIPPED: this machine has no IPv6")
			}
			table, err := createTable()
			must(t, err)
			must(t, table.hold(time.Hour))
			client, server := connect(t, address)

			send(t, client)
			send(t, server)
			if !receives(t, client, time.Minute) {
				t.Error("an answer is held")
			}
			if isHeld {
				if receives(t, server, 100*time.Millisecond) {
					t.Fatal("a request passes")
				}
				must(t, table.remove())
				wantNoTable(t)
			}
			if !receives(t, server, time.Minute) {
				t.Error("the request does not arrive")
			}
		})
	}
}

func TestKernelEndsAHold(t *testing.T) {
	enterOwnNetwork(t)
	client, server := connect(t, "127.0.0.1:2379")
	table, err := createTable()
	must(t, err)
	must(t, table.hold(50*time.Millisecond))
	send(t, client)
	if !receives(t, server, time.Minute) {
		t.Error("the request does not arrive while the table exists")
	}
	must(t, table.remove())
}

// The agent may end, or stay silent, at each step. The unit has to end by itself, and leave no table.
func TestUnitEndsAfterAnyAgent(t *testing.T) {
	for name, c := range map[string]struct{ begins, ends bool }{
		"ends before the hold": {false, true}, "ends the hold": {true, true}, "freezes in the hold": {true, false},
	} {
		t.Run(name, func(t *testing.T) {
			enterOwnNetwork(t)
			socket := filepath.Join(t.TempDir(), "s")
			l, err := net.Listen("unix", socket)
			must(t, err)
			defer l.Close()
			ctx, end := context.WithCancel(t.Context())
			defer end()
			failed := make(chan error, 1)
			go func() {
				hold, err := Server{Socket: socket}.Prepare(ctx)
				if err == nil && c.begins {
					err = hold.Begin()
				}
				if failed <- err; c.ends {
					end()
				}
			}()

			agent, err := l.Accept()
			must(t, err)
			var log strings.Builder
			Serve(t.Context(), agent, slog.New(slog.NewTextHandler(&log, nil)))
			must(t, <-failed)
			if said := log.String(); strings.Contains(said, "held this host's writes") != c.begins || strings.Contains(said, "not held") {
				t.Errorf("it logs: %s", said)
			}
			wantNoTable(t)
		})
	}
}

func TestAgentLearnsWhyTheUnitCannotHold(t *testing.T) {
	unit := Unit
	unit.Socket = filepath.Join(t.TempDir(), "s")
	if _, err := unit.Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), "masked or not installed") {
		t.Errorf("without a socket: %v", err)
	}

	l, err := net.Listen("unix", unit.Socket)
	must(t, err)
	defer l.Close()
	for answer, want := range map[string]string{`{"error": "too slow"}`: "too slow", "": "does not answer"} {
		go func() {
			if agent, err := l.Accept(); err == nil {
				_, _ = io.WriteString(agent, answer)
				agent.Close()
			}
		}()
		if _, err := unit.Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the answer %q gives %v, want %q", answer, err, want)
		}
	}
}
