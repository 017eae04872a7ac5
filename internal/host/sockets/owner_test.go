package sockets

import (
	"net"
	"os"
	"testing"
)

func TestFindProcess(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if got := Root("").FindProcess(l.Addr().(*net.TCPAddr).AddrPort()); got != os.Getpid() {
		t.Errorf("got %d, want %d", got, os.Getpid())
	}
}
