package systemd

import (
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// delay holds back every frame from and to the host, until the function that it returns is called.
// Not every kernel has netem, so the frames pass through this process.
func (m *machine) delay(oneWay time.Duration) (end func()) {
	m.t.Helper()
	return m.impair(oneWay, 0)
}

// impair is delay on a link that also loses a share of the frames.
func (m *machine) impair(oneWay time.Duration, loss float64) (end func()) {
	m.t.Helper()
	link, bridge := name(m.name), name(m.name+"b")
	m.outside("ip", "link", "add", bridge, "up", "type", "bridge")
	near, far := m.openTAP(name(m.name+"n"), bridge), m.openTAP(name(m.name+"f"), name(""))
	go relay(near, far, oneWay, loss)
	go relay(far, near, oneWay, loss)
	m.outside("ip", "link", "set", link, "master", bridge)
	end = sync.OnceFunc(func() {
		m.outside("ip", "link", "set", link, "master", name(""))
		m.must(errors.Join(near.Close(), far.Close()))
		m.outside("ip", "link", "del", bridge)
	})
	m.t.Cleanup(end)
	return end
}

// openTAP adds a device to a bridge. The device ends when the file is closed.
func (m *machine) openTAP(device, bridge string) *os.File {
	m.t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	m.must(err)
	r, err := unix.NewIfreq(device)
	m.must(err)
	r.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	m.must(unix.IoctlIfreq(fd, unix.TUNSETIFF, r))
	m.outside("ip", "link", "set", device, "master", bridge, "up")
	return os.NewFile(uintptr(fd), device)
}

func relay(from, to *os.File, delay time.Duration, loss float64) {
	type frame struct {
		due  time.Time
		data []byte
	}
	held := make(chan frame, 10_000)
	defer close(held)
	go func() {
		for f := range held {
			time.Sleep(time.Until(f.due))
			_, _ = to.Write(f.data) // a network may lose a frame
		}
	}()
	for {
		data := make([]byte, 1600)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		if rand.Float64() >= loss {
			held <- frame{time.Now().Add(delay), data[:n]}
		}
	}
}
