package rtt

import (
	"net"
	"time"
)

// watchInterval is the least time between two measurements of a watched connection.
const watchInterval = time.Minute

// Watch goes on measuring a connection of Dial while data arrive. A process that never connects again
// would otherwise forget its slow links after maxAge. One goroutine reads at a time.
func Watch(conn *net.TCPConn) net.Conn { return &watched{Conn: conn, tcp: conn, measured: time.Now()} }

type watched struct {
	net.Conn
	tcp      *net.TCPConn
	measured time.Time
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if n > 0 && time.Since(w.measured) >= watchInterval {
		w.measured = time.Now()
		measure(w.tcp)
	}
	return n, err
}
