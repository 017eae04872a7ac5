package symptoms

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"syscall"
	"time"

	"suffrage/internal/base/localetcd"
	"suffrage/internal/base/tcpinfo"
)

// pingRequest reaches no handler of etcd, and leaves no line in its log. Go's HTTP server answers it by itself.
const pingRequest = "OPTIONS * HTTP/1.1\r\nHost: etcd\r\n\r\n"

const localTimeout = time.Second

type pingState int

const (
	unknown pingState = iota
	refused
	waiting
	answered
)

// pingResult is what became of the previous ping.
type pingResult struct {
	state pingState
	// waited is for how long etcd kept it, or has kept it so far.
	waited time.Duration
}

// processPing asks whether the process of this host's etcd or kubelet runs. It collects an answer only a period later, and the
// kernel tells when it came. So a busy agent does not make etcd look slow.
type processPing struct {
	address  string // from the settings
	found    string // where etcd has accepted the last connection
	conn     net.Conn
	sent     time.Time
	received uint64 // bytes, before the open ping
}

func newProcessPing(page string) *processPing {
	u, _ := url.Parse(page) // the agent's settings are valid
	return &processPing{address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))}
}

// check collects the open ping, and sends the next one.
func (p *processPing) check(ctx context.Context) (result pingResult) {
	if p.conn != nil {
		if result = p.collect(); result.state == waiting {
			return result
		}
	}
	if result.state != answered {
		p.close()
		dialing, cancel := context.WithTimeout(ctx, localTimeout)
		defer cancel()
		conn, err := localetcd.Dial(dialing, "tcp", p.address)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return pingResult{state: refused}
		} else if err != nil {
			return result
		}
		p.conn, p.found, p.received = conn, conn.RemoteAddr().String(), 0
	}
	_ = p.conn.SetWriteDeadline(time.Now().Add(localTimeout))
	if _, err := io.WriteString(p.conn, pingRequest); err != nil {
		p.close()
	}
	p.sent = time.Now()
	return result
}

func (p *processPing) collect() pingResult {
	passed := time.Since(p.sent)
	info, _ := tcpinfo.Read(p.conn)
	hasAnswer, timeout := info.Received > p.received, time.Millisecond
	if hasAnswer {
		timeout = localTimeout
	}
	_ = p.conn.SetReadDeadline(time.Now().Add(timeout))
	n, err := p.conn.Read(make([]byte, 4096))
	p.received += uint64(n)
	switch {
	case err == nil && hasAnswer:
		return pingResult{answered, max(passed-info.SinceData, 0)}
	case err == nil: // it came just now, or the kernel does not tell
		return pingResult{state: answered}
	case errors.Is(err, os.ErrDeadlineExceeded) && !hasAnswer && !info.InFlight:
		return pingResult{waiting, passed}
	}
	return pingResult{}
}

func (p *processPing) close() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}
