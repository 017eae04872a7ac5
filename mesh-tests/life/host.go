package life

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Lab is where a life runs.
type Lab struct {
	// Boot returns the running host of that number, from 1 on, without Suffrage.
	Boot func(number int) Machine
	// Install installs the package under test, or that of the last release.
	Install func(m Machine, released bool)
	// Address is the test's own on the network of the hosts.
	Address string
	// Dir gets the plan, all that was typed and printed, and the journals.
	Dir string
}

// Machine is a booted host. One that reboots comes up again by itself. If the lab fails, a method ends the test.
type Machine interface {
	Name() string
	Address() string
	// Running is false while it is off or boots. Boots counts how often it has come up.
	Running() bool
	Boots() int
	SwitchOn()
	// SwitchOff takes the power away.
	SwitchOff()
	// Wipe gives a host that is off a new disk.
	Wipe()
	// Path returns where the test finds a file of the host's disk.
	Path(file string) string
	// Shell returns a command that runs a bash script there as root, in a session of its own.
	Shell(script string) *exec.Cmd
	// Signal signals that session as a terminal does. It returns false if no process of it is left.
	Signal(shell *exec.Cmd, s syscall.Signal) bool
	// Dial connects from the host's own network.
	Dial(ctx context.Context, address string) (net.Conn, error)
	Listens(port int) bool
	// Freeze, CutLink and Delay last until the returned function is called.
	Freeze() (end func())
	CutLink() (end func())
	Delay(oneWay time.Duration) (end func())
}

// host is a machine, and what the owner knows about it.
type host struct {
	Machine
	// member: it has joined the present fleet. impaired: the test has frozen it, or cut it off.
	member, impaired atomic.Bool
	// lost: what it was in the fleet is gone for good.
	lost bool
	// equipped: the owner has given it the backup key and the notification URL.
	equipped bool
	// image is an archive of its files from when it joined as a standby.
	image string
	// apiServer is the client of its datastore endpoint, which began at that boot.
	apiServer     *clientv3.Client
	apiServerBoot int
}

// usable reports whether the owner can work on the host.
func (h *host) usable() bool { return h.member.Load() && h.Running() && !h.impaired.Load() }

// read returns a file of the host, or nothing. It follows links within the host's disk.
func (h *host) read(file string) []byte {
	for range 8 {
		target, err := os.Readlink(h.Path(file))
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(file), target)
		}
		file = target
	}
	content, _ := os.ReadFile(h.Path(file))
	return content
}

// sh runs a script for the test itself, and returns its standard output.
func (h *host) sh(script string) (string, error) {
	if !h.Running() {
		return "", fmt.Errorf("%s is off", h.Name())
	}
	out, err := h.Shell(script).Output()
	if exit, failed := err.(*exec.ExitError); failed {
		err = fmt.Errorf("%s on %s: %w: %s", script, h.Name(), err, exit.Stderr)
	}
	return string(out), err
}

// settings shorten the times: a window takes 10 seconds. The limits allow for six hosts on one busy machine, and the
// quota lets a step fill the database.
const settings = `member: {heartbeat: 300ms, election_timeout: 3s, quota: 33554432}
etcd: {timeout: 3s}
agent: {unit: suffrage-member.service, period: 100ms, ping_timeout: 2s}
controller:
  round: 1s
  host_timeout: 3s
  soak: 3s
  stall_time: 20s
  session_ttl: 21s
  lease: {duration: 27s, renew: 1s}
  limits: {election_timeout: 3s, wal_fsync: 500ms, backend_commit: 1s, storage_quota: 268435456, memory_used_max: 1}
`

// writeSettings writes the settings file of a host that has none.
func (h *host) writeSettings() error {
	const file = "/etc/suffrage/suffrage.yaml"
	if len(h.read(file)) > 0 {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.Path(file)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(h.Path(file), []byte("host: "+h.Name()+"\n"+settings), 0o644)
}
