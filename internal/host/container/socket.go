package container

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"suffrage/internal/base/durable"
)

// socket is a listener that may not be open yet. A full or read-only volume must not keep a voter down.
type socket struct {
	path string

	mu       sync.Mutex
	listener net.Listener
	unlock   func()
	closed   bool
}

// listen fails only for a wrong set-up: a missing volume, or a second container. After any other error
// Accept tries again.
func listen(path string, log *slog.Logger) (*socket, error) {
	s, data := &socket{path: path}, filepath.Dir(filepath.Dir(path))
	if _, err := os.Stat(data); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("this container has no %s, where the fence is: mount the same volume there in both containers (docs/2-install/docker.md)", data)
	}
	switch _, err := s.open(); {
	case errors.Is(err, durable.ErrLocked):
		return nil, fmt.Errorf("another container uses %s: stop it, or give each host its own volumes", path)
	case err != nil:
		log.Warn("Suffrage cannot reach this container until the volume can be written", "volume", data, "err", err)
	}
	return s, nil
}

// serveInTurn handles one connection at a time, until stop is called.
func serveInTurn(path string, log *slog.Logger, handle func(net.Conn)) (stop func(), err error) {
	l, err := listen(path, log)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			switch conn, err := l.Accept(); {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				time.Sleep(time.Second)
			default:
				handle(conn)
				conn.Close()
			}
		}
	}()
	return func() { _ = l.Close() }, nil // nothing is written to a listener
}

// open replaces the socket of a manager that was killed, but not that of one that runs.
func (s *socket) open() (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, net.ErrClosed
	}
	if s.listener != nil {
		return s.listener, nil
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(s.path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	unlock, err := durable.TryLockFile(lock)
	if err != nil {
		return nil, err
	}
	_ = os.Remove(s.path) // Listen reports what is in the way
	if s.listener, err = net.Listen("unix", s.path); err != nil {
		unlock()
		return nil, err
	}
	s.unlock = unlock
	return s.listener, nil
}

func (s *socket) Accept() (net.Conn, error) {
	for ; ; time.Sleep(time.Second) {
		switch l, err := s.open(); {
		case err == nil:
			return l.Accept()
		case errors.Is(err, net.ErrClosed):
			return nil, err
		}
	}
}

func (s *socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasOpen := s.listener != nil && !s.closed
	if s.closed = true; !wasOpen {
		return nil
	}
	defer s.unlock()
	return s.listener.Close()
}

func (s *socket) Addr() net.Addr { return &net.UnixAddr{Name: s.path, Net: "unix"} }
