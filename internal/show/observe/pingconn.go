package observe

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/url"
	"syscall"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sys/unix"

	"suffrage/internal/base/tcpinfo"
)

const (
	// smallSegment passes every path, in both directions. largeRequest fills even a jumbo frame.
	smallSegment = 536
	largeRequest = 9500
	// paddingFrame is a type of frame that HTTP/2 does not define, so a server skips it.
	paddingFrame http2.FrameType = 0xf7
	// delayedAck is how long Linux waits for its process to answer, before it acknowledges a packet by itself.
	delayedAck = 40 * time.Millisecond
	// networkTimeout and a few round trips limit the wait for the other kernel. The wait for its process has no limit.
	networkTimeout = 2 * time.Second
	kernelPoll     = 10 * time.Millisecond
)

var errNotDelivered = errors.New("the network does not deliver the packets")

// pingConn pings etcd's client port with empty HTTP/2 settings, which etcd confirms from memory. That is one packet each way, so
// the kernel can tell whether the network or the process is late. A gRPC call has several packets, and gRPC limits HTTP/2's own pings.
type pingConn struct {
	tcp    net.Conn
	framer *http2.Framer
}

// exchange is the timing of one request.
type exchange struct {
	took time.Duration
	// inNetwork is how long the other kernel took to acknowledge it. pause is how long the process then kept it.
	// Both count only what the kernel has shown, so a busy observer does not lengthen them.
	inNetwork, pause time.Duration
}

// dialPing opens the TCP connection. segment limits the size of its packets, unless it is 0.
func dialPing(ctx context.Context, address string, segment int) (*pingConn, error) {
	dialer := net.Dialer{Timeout: 2 * networkTimeout, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, segment) // without it, a wrong MTU looks like loss
		})
	}}
	tcp, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &pingConn{tcp: tcp}, nil
}

func (c *pingConn) close() { _ = c.tcp.Close() }

// info is empty after close.
func (c *pingConn) info() tcpinfo.Info {
	info, _ := tcpinfo.Read(c.tcp)
	return info
}

// greet starts TLS and HTTP/2.
func (c *pingConn) greet(ctx context.Context, endpoint *url.URL, config *tls.Config) (exchange, error) {
	conn := c.tcp
	if endpoint.Scheme == "https" {
		config = config.Clone()
		config.ServerName, config.NextProtos = endpoint.Hostname(), []string{http2.NextProtoTLS}
		conn = tls.Client(conn, config)
	}
	c.framer = http2.NewFramer(conn, conn)
	c.framer.SetMaxReadFrameSize(16 << 10)
	return c.timeRequest(ctx, func() error {
		if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
			return err
		}
		return c.ping()
	})
}

func (c *pingConn) ping() error {
	err := c.framer.WriteSettings()
	for err == nil {
		var frame http2.Frame
		frame, err = c.framer.ReadFrame()
		if settings, ok := frame.(*http2.SettingsFrame); ok {
			if settings.IsAck() {
				return nil
			}
			err = c.framer.WriteSettingsAck()
		}
	}
	return err
}

func (c *pingConn) pingLarge() error {
	if err := c.framer.WriteRawFrame(paddingFrame, 0, 0, make([]byte, largeRequest)); err != nil {
		return err
	}
	return c.ping()
}

// timeRequest asks the kernel where a request is, for as long as it takes. After an error the connection is useless.
func (c *pingConn) timeRequest(ctx context.Context, request func() error) (x exchange, err error) {
	before, begun := c.info(), time.Now()
	done := make(chan error, 1)
	go func() { done <- request() }()
	poll := time.NewTicker(kernelPoll)
	defer poll.Stop()
	for err == nil {
		select {
		case err = <-done:
			if x.took = time.Since(begun); err == nil && x.took > kernelPoll { // the answer may have waited for this process
				x.took -= max(c.info().SinceData-kernelPoll, 0)
			}
			return x, err
		case <-ctx.Done():
			err = ctx.Err()
		case <-poll.C:
		}
		x.took = time.Since(begun)
		switch now := c.info(); {
		case now.InFlight || now.OutOfOrder > before.OutOfOrder:
			// Counting the polls leaves out the time in which this process did not run.
			x.inNetwork += kernelPoll
			if x.inNetwork > networkTimeout+8*now.RoundTrip {
				err = errNotDelivered
			}
		case now.Sent > before.Sent && now.Received == before.Received:
			x.pause = x.took - max(now.RoundTrip, x.inNetwork-delayedAck)
		}
	}
	c.close()
	<-done
	return x, err
}
