package rtt

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

var laptop, wired = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

// simulate runs a test on a fake clock, without the measurements of other tests.
func simulate(t *testing.T, test func(*testing.T)) {
	clear(measured.hosts)
	synctest.Test(t, test)
}

func TestWithTimeout(t *testing.T) {
	const base, slow = 2 * time.Second, 600 * time.Millisecond
	for _, c := range []struct {
		name      string
		roundTrip time.Duration
		// progress is how many seconds the other host keeps sending.
		progress int
		want     time.Duration
	}{
		{"a LAN adds nothing", 3 * time.Millisecond, 0, base},
		{"progress on a LAN adds nothing", 3 * time.Millisecond, 1, base},
		{"a slow link adds its round trips", slow, 0, base + 6*slow},
		{"a very slow link counts as Max", time.Minute, 0, base + 6*Max},
		{"progress starts it again", slow, 10, 10*time.Second + base + 6*slow},
		{"endless progress ends too", slow, 1000, base + 46*slow},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				began := time.Now()
				ctx, cancel := WithTimeout(t.Context(), base, Quorum)
				defer cancel()
				inner, cancelInner := WithTimeout(ctx, time.Hour, Request)
				defer cancelInner()
				derived, cancelDerived := context.WithCancel(inner)
				defer cancelDerived()
				Record(laptop, c.roundTrip) // after the start, as in a command's first call
				for range c.progress {
					select {
					case <-time.After(time.Second):
						Progress(derived)
					case <-derived.Done():
					}
				}
				<-derived.Done()
				if took := time.Since(began); took != c.want {
					t.Errorf("it ended after %v, want %v", took, c.want)
				}
				for _, err := range []error{ctx.Err(), context.Cause(ctx), derived.Err(), context.Cause(derived)} {
					if !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("it ended with %v", err)
					}
				}
			})
		})
	}
}

func TestWithTimeoutEndsWithParent(t *testing.T) {
	lost := errors.New("the Lease is lost")
	parent, lose := context.WithCancelCause(t.Context())
	ctx, cancel := WithTimeout(parent, time.Hour, Quorum)
	defer cancel()
	lose(lost)
	if ctx.Err() != context.Canceled || context.Cause(ctx) != lost {
		t.Errorf("it ended with %v, because %v", ctx.Err(), context.Cause(ctx))
	}
}

func TestSlowest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		expect := func(when string, want time.Duration) {
			if got := Slowest(); got != want {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		Record(laptop, 600*time.Millisecond)
		Record(wired, 20*time.Millisecond)
		expect("two hosts", 600*time.Millisecond)
		Record(laptop, 300*time.Millisecond)
		expect("the link got better", 300*time.Millisecond)
		time.Sleep(maxAge + time.Second)
		Record(wired, 20*time.Millisecond)
		expect("the laptop has left", 20*time.Millisecond)
	})
}

func TestDialRecords(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	clear(measured.hosts)
	conn, err := Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, ok := measured.hosts[netip.MustParseAddr("127.0.0.1")]; !ok || kernelRoundTrip(conn.(*net.TCPConn)) == 0 {
		t.Errorf("no round trip was measured: %v", measured.hosts)
	}
}
