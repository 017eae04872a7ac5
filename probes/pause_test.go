package probes

import (
	"context"
	"math"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func TestPauseIsWhatThePeerHasInAddition(t *testing.T) {
	const night = 8 * time.Hour
	for _, c := range []struct {
		name string
		// ran and slept are by this host's clocks. peer is how far the peer's awake time has moved.
		ran, slept, peer, want time.Duration
	}{
		{name: "both run", ran: 3 * time.Second, peer: 3 * time.Second},
		{name: "this host is paused", ran: 3 * time.Second, peer: night + 3*time.Second, want: night},
		{name: "it is paused during a partition", ran: time.Hour, peer: night + time.Hour, want: night},
		{name: "it sleeps", ran: 3 * time.Second, slept: night, peer: night + 3*time.Second},
		{name: "a partition", ran: night, peer: night},
		{name: "a partition while NTP slews both clocks", ran: night * 9 / 10, peer: night * 11 / 10},
		{name: "the peer sleeps or is paused", ran: night, peer: 3 * time.Second},
		{name: "the peer restarts", ran: 3 * time.Second, peer: -time.Hour},
		{name: "an impossible time", ran: 3 * time.Second, peer: math.MinInt64},
	} {
		var m pauseMeter
		start := time.Now()
		first, second := ping{at: start}, ping{at: start.Add(c.ran), slept: c.slept}
		if got := m.measure(first, answer{at: first.at, frame: Frame{T1: int64(time.Hour)}}, 0); got != 0 {
			t.Errorf("%s: the first answer shows a pause of %v", c.name, got)
		}
		if got := m.measure(second, answer{at: second.at, frame: Frame{T1: int64(time.Hour + c.peer)}}, c.slept); got != c.want {
			t.Errorf("%s: a pause of %v, want %v", c.name, got, c.want)
		}
	}
}

// An older peer returns this host's own wall clock, which anybody may set.
func TestOlderPeerShowsNoPause(t *testing.T) {
	var m pauseMeter
	start := time.Now()
	for _, w := range []ping{{at: start}, {at: start.Add(8 * time.Hour)}} {
		if got := m.measure(w, answer{at: start, frame: Frame{T1: w.at.UnixNano()}}, 0); got != 0 {
			t.Errorf("a pause of %v", got)
		}
	}
}

// aheadConn is a peer's end of a connection. It adds to the awake time in the answers.
type aheadConn struct {
	net.Conn
	ahead *atomic.Int64
}

func (c aheadConn) Write(b []byte) (int, error) {
	f, err := parse(b)
	if err != nil {
		return 0, err
	}
	if f.T1 <= awakeTime() { // an echo of the wall clock stays an echo
		f.T1 += c.ahead.Load()
	}
	return c.Conn.Write(f.Append(nil))
}

func TestPingerSeesAPauseAcrossConnections(t *testing.T) {
	var ahead atomic.Int64
	conns, outcomes := make(chan net.Conn, 2), make(chan Outcome, 1)
	dial := func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		conns <- far
		go ServePings(aheadConn{far, &ahead}) //nolint:errcheck // the test closes the connection
		return near, nil
	}
	pinger := NewPinger(dial, time.Minute, func(o Outcome) { outcomes <- o })
	go pinger.Run(t.Context()) //nolint:errcheck // always nil
	nextPause := func() time.Duration {
		for {
			pinger.Send(0)
			if o := <-outcomes; !o.Lost() {
				return o.Paused.Round(time.Hour)
			}
		}
	}

	before := nextPause()
	ahead.Store(int64(8 * time.Hour))
	if err := (<-conns).Close(); err != nil { // the peer has given up on the silent host
		t.Fatal(err)
	}
	if first, second := nextPause(), nextPause(); before != 0 || first != 8*time.Hour || second != 0 {
		t.Errorf("the pings show pauses of %v, %v and %v, want the night once", before, first, second)
	}
}
