package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/demo"
	"suffrage/membership/host"
)

// again is how long after its end a service is started again.
const again = time.Second

// Node is a host of a Fleet: its services are an agent, its etcd, and on some a
// controller, each started again when it ends by itself, and all of them when
// the host boots.
type Node struct {
	*Host
	config  string // its settings file
	data    string
	program atomic.Pointer[[]string] // what its commands begin with
	verbs   []string                 // what is enabled: agent, member, controller
	aside   bool                     // its datastore was laid aside by hand
	unit    *demo.Unit
	socket  net.Listener
	held    *os.File // the address of its datastore endpoint, nil where it has none

	on       context.Context // of its services
	stop     context.CancelFunc
	services sync.WaitGroup
}

func newNode(h *Host, d demo.Host, program []string) (*Node, error) {
	n := &Node{Host: h, config: d.Path(demo.ConfigFile), data: d.Path(demo.DataDir)}
	n.program.Store(&program)
	n.unit = demo.NewUnit(n.data, func(ctx context.Context) (*demo.Child, error) { return n.launch(ctx, "member") })
	n.unit.Restart = again
	var err error
	if n.socket, err = net.Listen("unix", filepath.Join(h.Dir, demo.UnitSocket)); err != nil {
		return nil, fmt.Errorf("lab: %s: %w", h.Name, err)
	}
	return n, nil
}

func (n *Node) launch(ctx context.Context, verb string) (*demo.Child, error) {
	if verb == "agent" && n.held != nil {
		return n.start(ctx, verb, n.held, n.command(verb)...)
	}
	return n.Start(ctx, verb, n.command(verb)...)
}

// Install puts another program on the host. Its services are that one from their next
// start on.
func (n *Node) Install(program string) { n.program.Store(&[]string{program}) }

// endpointAddress is that of each host's datastore endpoint.
const endpointAddress = "127.0.0.1:2379"

// holdEndpoint listens for the host's agent, which takes the socket over at each start.
func (n *Node) holdEndpoint() error {
	return n.net.In(n.Number, func() error {
		l, err := net.Listen("tcp", endpointAddress)
		if err != nil {
			return fmt.Errorf("lab: %s: %w", n.Name, err)
		}
		defer l.Close()
		n.held, err = l.(*net.TCPListener).File()
		return err
	})
}

// Close takes away what is not a file.
func (n *Node) Close() error {
	err := n.Host.Close()
	if n.held != nil {
		err = errors.Join(err, n.held.Close())
	}
	return err
}

// Suffrage runs a command on the host, as its owner does.
func (n *Node) Suffrage(ctx context.Context, args ...string) (string, error) {
	return n.Run(ctx, n.command(args...)...)
}

func (n *Node) command(args ...string) []string {
	return append(slices.Concat(*n.program.Load(), args), "--config", n.config)
}

// Boot gives power, and starts what is enabled.
func (n *Node) Boot() error {
	n.on, n.stop = context.WithCancel(context.Background())
	var errs []error
	for _, verb := range n.verbs {
		errs = append(errs, n.begin(verb))
	}
	return errors.Join(errs...)
}

// Enable has a service start now and at every boot: agent, member or controller.
func (n *Node) Enable(verb string) error {
	n.verbs = append(n.verbs, verb)
	return n.begin(verb)
}

// DisableMember ends its etcd, which no boot starts again, as
// `systemctl disable --now` does.
func (n *Node) DisableMember(ctx context.Context) error {
	n.verbs = slices.DeleteFunc(n.verbs, func(v string) bool { return v == "member" })
	return n.unit.Stop(ctx)
}

// Crash kills a service's process, which is started again after a second.
func (n *Node) Crash(verb string) error { return n.signal(verb, unix.SIGKILL) }

// Restart ends a service as systemd does. It is started again after a second.
func (n *Node) Restart(verb string) error { return n.signal(verb, unix.SIGTERM) }

func (n *Node) signal(verb string, sig unix.Signal) error {
	pid, _ := n.Process(verb)
	if pid == 0 {
		return fmt.Errorf("lab: %s: no %s runs", n.Name, verb)
	}
	if err := unix.Kill(pid, sig); err != nil {
		return fmt.Errorf("lab: %s: end its %s: %w", n.Name, verb, err)
	}
	return nil
}

// Process is that of a service, 0 where none runs, and the program that it is.
func (n *Node) Process(verb string) (pid int, program string) {
	b, _ := os.ReadFile(filepath.Join(n.group, "cgroup.procs"))
	for _, p := range strings.Fields(string(b)) {
		line, _ := os.ReadFile(filepath.Join("/proc", p, "cmdline")) // it may have ended
		if !strings.Contains(string(line), "\x00"+verb+"\x00") {
			continue
		}
		program, _ = os.Readlink(filepath.Join("/proc", p, "exe"))
		pid, _ = strconv.Atoi(p)
		return pid, program
	}
	return 0, ""
}

// Aside is `mv etcd etcd.before`, of its datastore.
func (n *Node) Aside() error {
	if err := os.Rename(filepath.Join(n.data, "etcd"), filepath.Join(n.data, "etcd.before")); err != nil {
		return fmt.Errorf("lab: %s: %w", n.Name, err)
	}
	n.aside = true
	return nil
}

// Logged reports whether a service has ever said this.
func (n *Node) Logged(verb, text string) bool {
	b, err := os.ReadFile(filepath.Join(n.Dir, verb+".log"))
	return err == nil && strings.Contains(string(b), text)
}

// begin starts a service; that etcd is fenced is no error.
func (n *Node) begin(verb string) error {
	if verb != "member" {
		on := n.on
		n.services.Go(func() { n.keep(on, verb) })
	} else if err := n.unit.Start(n.on); err != nil && !errors.Is(err, host.ErrFenced) {
		return err
	}
	return nil
}

// keep has a service run until ctx ends.
func (n *Node) keep(ctx context.Context, verb string) {
	for {
		c, err := n.launch(ctx, verb)
		if err != nil {
			return // the supervisor ends
		}
		select {
		case <-c.Ended():
		case <-ctx.Done():
			c.Stop()
			return
		}
		select {
		case <-time.After(again):
		case <-ctx.Done():
			return
		}
	}
}

// Member tells of the host's etcd.
func (n *Node) Member(ctx context.Context) (host.UnitState, error) { return n.unit.State(ctx) }

// Fenced reports whether nothing may start its etcd.
func (n *Node) Fenced() bool { return errors.Is(host.Fenced(n.data), host.ErrFenced) }

// AtRest reports whether nothing can start its etcd: it is fenced, or its owner
// laid the datastore aside, without which it starts nothing.
func (n *Node) AtRest() bool {
	return n.Fenced() || n.aside && n.Bare()
}

// Bare reports whether no datastore of etcd is where its etcd would look for it.
func (n *Node) Bare() bool {
	_, err := os.Lstat(filepath.Join(n.data, "etcd"))
	return errors.Is(err, fs.ErrNotExist)
}

// PowerOff takes the power away, also of a frozen host.
func (n *Node) PowerOff(ctx context.Context) error {
	err := n.Kill()
	if n.stop != nil {
		n.stop()
	}
	n.services.Wait()
	// What was just being started came after the first.
	return errors.Join(err, n.unit.Stop(ctx), n.Kill(), n.Thaw())
}

// Reboot is a loss of power that ends.
func (n *Node) Reboot(ctx context.Context) error {
	return errors.Join(n.PowerOff(ctx), n.Boot())
}

// fence is what docs/6-other/by-hand.md has its reader write on a standby.
func (n *Node) fence() error {
	if err := os.WriteFile(filepath.Join(n.data, "fence.json"), []byte("{}\n"), 0o644); err != nil {
		return fmt.Errorf("lab: %s: %w", n.Name, err)
	}
	return nil
}
