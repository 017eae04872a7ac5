package container

import (
	"net"
	"os"
	"runtime"
	"time"

	"suffrage/internal/base/advice"

	"golang.org/x/sys/unix"
)

// Suffrage's processes enter the network namespace of K3s's container by themselves. Docker can do that
// too, with network_mode: service:k3s. But after a boot Docker 26 starts both containers at once, fails
// to start the one that joins, and does not try again.

const (
	// networkSocket is where the entry point hands out its network namespace.
	networkSocket = "network.sock"
	ownNetwork    = "/proc/self/ns/net"
)

// serveNetwork sends each client a file descriptor of this process's network namespace, until stop is called.
func serveNetwork(o Options) (stop func(), err error) {
	return serveInTurn(stateFile(o.Data, networkSocket), o.Log, func(conn net.Conn) {
		if ns, err := os.Open(ownNetwork); err == nil { // otherwise the client gets nothing, and asks again
			_, _, _ = conn.(*net.UnixConn).WriteMsgUnix([]byte{0}, unix.UnixRights(int(ns.Fd())), nil)
			_ = ns.Close() // it was only read
		}
	})
}

// k3sNetwork returns the network namespace of K3s's container, or nil if that does not answer.
func (c Client) k3sNetwork() *os.File {
	conn, err := net.DialTimeout("unix", stateFile(c.data, networkSocket), time.Second)
	if err != nil {
		return nil
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second)) // a Unix socket has deadlines
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.(*net.UnixConn).ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return nil
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) == 0 {
		return nil
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) == 0 {
		return nil
	}
	return os.NewFile(uintptr(fds[0]), "K3s's network namespace")
}

func isOwnNetwork(ns *os.File) bool {
	theirs, err1 := ns.Stat()
	own, err2 := os.Stat(ownNetwork)
	return err1 == nil && err2 == nil && os.SameFile(theirs, own)
}

// compareNetwork reports whether K3s's container answers, and whether it has another network namespace.
func (c Client) compareNetwork() (answers, differs bool) {
	ns := c.k3sNetwork()
	if ns == nil {
		return false, false
	}
	defer ns.Close()
	return true, !isOwnNetwork(ns)
}

// EnterNetwork starts this program again in the network namespace of K3s's container. It returns nil if
// the program is there already, if it runs in no container, or if K3s's container is down.
func EnterNetwork() error {
	if !Inside() {
		return nil
	}
	ns := Here.k3sNetwork()
	if ns == nil {
		return nil
	}
	defer ns.Close()
	if isOwnNetwork(ns) {
		return nil
	}
	runtime.LockOSThread() // setns moves only this thread, and exec ends the others
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return advice.Errorf("cannot enter the network namespace of K3s's container: %w\n  → give Suffrage's container cap_add: [SYS_ADMIN], and run: %s",
			err, advice.Run("docker compose up -d"))
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return unix.Exec(program, os.Args, os.Environ())
}
