package cost_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
)

const (
	voters, demoHosts, maxHosts = 3, 6, 64
	// behindRelays are where the demo's relays pass packets on to. They must not count twice.
	behindRelays = "127.0.1.101-127.0.1.106"
)

// address is that of a host of the first demo in a network.
func address(host int) string { return fmt.Sprint("127.0.1.", host) }

// fleet is the demo's fleet at the real period. Only the test's goroutine is in its network namespace.
type fleet struct {
	t            *testing.T
	program, dir string
	hosts        int
}

func startFleet(t *testing.T, hosts int) *fleet {
	if _, err := exec.LookPath("nft"); err != nil || os.Geteuid() != 0 {
		t.Skip("counting packets needs root and nftables")
	}
	f := &fleet{t, os.Getenv("SUFFRAGE_BIN"), t.TempDir(), hosts}
	runtime.LockOSThread() // the thread ends with the test
	f.must(syscall.Unshare(syscall.CLONE_NEWNET))
	f.run("ip", "link", "set", "lo", "up")
	f.start("demo", "--hosts", fmt.Sprint(hosts), "--period", "3s", "--mode", "dry-run", "--slow", "h3=0s",
		"--until", "stopped", "--dir", f.dir)
	polltest.NoError(t, window, "the controllers run", func() error {
		_, err := os.Stat(f.path(2, "controller.log"))
		return err
	})
	return f
}

// growTo adds eligible standbys. Their data is in memory, because so many probes of one disk would stall the voters.
func (f *fleet) growTo(hosts int) {
	memory, err := os.MkdirTemp("/dev/shm", "suffrage-cost")
	f.must(err)
	f.t.Cleanup(func() { f.must(os.RemoveAll(memory)) })
	roster, err := os.ReadFile(f.path(1, "roster.yaml"))
	f.must(err)
	mark := []string{"host", "eligible", "--config", f.path(1, "suffrage.yaml")}
	for n := f.hosts + 1; n <= hosts; n++ {
		key, err := identity.GenerateKey()
		f.must(err)
		data := filepath.Join(memory, fmt.Sprint("h", n))
		f.must(errors.Join(os.Mkdir(f.path(n, ""), 0o700), os.Mkdir(data, 0o700)))
		f.must(key.Save(f.path(n, "host.key")))
		h := identity.RosterHost{Name: fmt.Sprint("h", n), Address: netip.MustParseAddr(address(n)),
			Port: 7400, Fingerprint: key.Fingerprint()}
		roster, mark = append(roster, h.Entry()...), append(mark, h.Name)
		settings := fmt.Sprintf("host: %s\ndir: %s\ndata: %s\nagent:\n  metrics: %s:7401\n",
			h.Name, f.path(n, ""), data, h.Address)
		f.must(os.WriteFile(f.path(n, "suffrage.yaml"), []byte(settings), 0o600))
	}
	for n := 1; n <= hosts; n++ {
		f.must(durable.WriteFile(f.path(n, "roster.yaml"), roster, 0o644))
	}
	f.run(f.program, mark...)
	for n := f.hosts + 1; n <= hosts; n++ {
		f.start("agent", "--config", f.path(n, "suffrage.yaml"))
		time.Sleep(time.Second / 3) // all at once would starve the voters
	}
	f.hosts = hosts
}

func (f *fleet) path(host int, name string) string {
	return filepath.Join(f.dir, fmt.Sprint("h", host), name)
}

// start runs the program until the test ends.
func (f *fleet) start(args ...string) {
	var log bytes.Buffer
	c := exec.Command(f.program, args...)
	c.Stderr, c.WaitDelay, c.SysProcAttr = &log, time.Minute, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	f.must(c.Start())
	f.t.Cleanup(func() {
		_ = c.Process.Signal(syscall.SIGTERM) // Wait tells why it has ended
		if err := c.Wait(); err != nil {
			f.t.Errorf("%s: %v\n%s", c, err, &log)
		}
	})
}

func (f *fleet) run(program string, args ...string) string {
	f.t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		f.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}
