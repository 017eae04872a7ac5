package probes

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"suffrage/internal/base/tcpinfo"
)

// Whatever a peer says it took, and whenever it says it: no round trip is shorter than
// the network's fastest, or longer than the time that passed.
func TestNoPeerHidesASlowLink(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sent := time.Now()
		passed := time.Duration(rapid.Int64Range(0, int64(time.Minute)).Draw(t, "passed"))
		fastest := time.Duration(rapid.Int64Range(0, int64(time.Minute)).Draw(t, "fastest"))
		f := Frame{Answer: true, T2: rapid.Int64().Draw(t, "T2"), T3: rapid.Int64().Draw(t, "T3")}
		got := outcome(ping{at: sent}, answer{frame: f, at: sent.Add(passed), fastest: fastest}).RTT
		least := min(passed, fastest)
		if fastest == 0 {
			least = passed // nothing to check the peer's word by
		}
		if got < least || got > passed {
			t.Errorf("%v of %v that passed, with %v the fastest", got, passed, fastest)
		}
	})
}

func TestOutcomeIsTheNetworksTime(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		why                   string
		took, passed, fastest time.Duration
		want                  time.Duration
	}{
		{"the peer was busy for 80 of 100 ms", 80 * ms, 100 * ms, ms, 20 * ms},
		{"an agent of the first release tells next to nothing", 0, 100 * ms, ms, 100 * ms},
		{"it claims more than can be true", 99 * ms, 100 * ms, 60 * ms, 60 * ms},
		{"its clock ran back", -80 * ms, 100 * ms, ms, 100 * ms},
		{"no kernel to check it by", 80 * ms, 100 * ms, 0, 100 * ms},
	} {
		sent := time.Now()
		f := Frame{T2: sent.UnixNano(), T3: sent.Add(tt.took).UnixNano()}
		if got := outcome(ping{at: sent}, answer{frame: f, at: sent.Add(tt.passed), fastest: tt.fastest}).RTT; got != tt.want {
			t.Errorf("%s: %v, want %v", tt.why, got, tt.want)
		}
	}
}

// connected gives both ends of a TCP connection.
func connected(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// waits is until something on the connection has waited that long to be read.
func waits(conn net.Conn, least time.Duration) {
	for ; ; time.Sleep(time.Millisecond) {
		if info, _ := tcpinfo.Read(conn); info.Waited() >= least {
			return
		}
	}
}

// A peer that lacks processor time reads pings late. The link is not slower by that.
func TestABusyPeerIsNoSlowLink(t *testing.T) {
	const busy = 200 * time.Millisecond
	var o Outcome
	for range 20 { // this process may lack processor time, too
		if o = lateAnswer(t, busy); !o.Lost() && o.RTT < busy {
			return
		}
	}
	t.Errorf("%+v: the peer read it only after %v, which is not the network's time", o, busy)
}

// A slow path stays slow, whatever the peer's kernel says of the times at its end.
func TestASlowPathIsNotTakenOff(t *testing.T) {
	const way = 50 * time.Millisecond
	near, in := connected(t)
	out, far := connected(t)
	slow := func(to, from net.Conn) {
		b := make([]byte, FrameSize+MaxPadding)
		for {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			time.Sleep(way)
			to.Write(b[:n])
		}
	}
	go slow(out, in)
	go slow(in, out)
	go ServePings(far)
	if o := pinged(t, near, func() {}); o.Lost() || o.RTT < 2*way {
		t.Errorf("%+v, and the path takes %v", o, 2*way)
	}
}

// pinged sends one ping, and calls sent then.
func pinged(t *testing.T, conn net.Conn, sent func()) Outcome {
	t.Helper()
	got := make(chan Outcome, 1)
	p := NewPinger(func(context.Context) (net.Conn, error) { return conn, nil }, time.Minute, func(o Outcome) { got <- o })
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- p.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	p.Send(0)
	sent()
	return <-got
}

// lateAnswer pings a peer that reads the ping so much later than it arrives.
func lateAnswer(t *testing.T, busy time.Duration) Outcome {
	near, far := connected(t)
	return pinged(t, near, func() {
		waits(far, busy)
		go ServePings(far)
	})
}

// These bytes are the format on the wire. Hosts of two versions ping each other during an upgrade.
const (
	pingBytes = "5346504e" + "0201" + "0000" + "0000000000000007" + "17c0ffee00000001" + "0000000000000000" + "0000000000000000"
	pongBytes = "5346504e" + "0202" + "0000" + "0000000000000001" // the times come after it
)

func TestBytesOfAnAnswer(t *testing.T) {
	near, far := connected(t)
	go ServePings(far)
	ask, _ := hex.DecodeString(pingBytes)
	if _, err := near.Write(ask); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 40)
	if _, err := io.ReadFull(near, b); err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(b[:24]); got != strings.Replace(pingBytes[:48], "0201", "0202", 1) {
		t.Errorf("answer %s", got)
	}
	if t2, t3 := binary.BigEndian.Uint64(b[24:]), binary.BigEndian.Uint64(b[32:]); t2 == 0 || t2 > t3 {
		t.Errorf("arrived %d, answered %d", t2, t3)
	}
}

func TestBytesOfAPing(t *testing.T) {
	near, far := connected(t)
	o := pinged(t, near, func() { answerByHand(t, far) })
	if o.Lost() || o.RTT <= 0 {
		t.Errorf("%+v", o)
	}
}

func answerByHand(t *testing.T, far net.Conn) {
	b := make([]byte, 40+MaxPadding) // the first ping is padded
	if _, err := io.ReadFull(far, b); err != nil {
		t.Fatal(err)
	}

	head, t2, rest := hex.EncodeToString(b[:16]), binary.BigEndian.Uint64(b[24:]), strings.Trim(string(b[32:]), "\x00")
	if head != "5346504e"+"0201"+"1000"+"0000000000000001" || t2 != asksForAwakeTime || rest != "" {
		t.Errorf("ping %x", b[:40])
	}
	answer, _ := hex.DecodeString(pongBytes)
	answer = append(answer, b[16:24]...)
	now := uint64(time.Now().UnixNano())
	answer = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(answer, now), now)
	if _, err := far.Write(answer); err != nil {
		t.Fatal(err)
	}
}
