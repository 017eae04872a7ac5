package k3s

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"suffrage/membership/host"
)

// Host is one machine with k3s, and the unit that runs it: a host.Unit.
type Host struct {
	Name    string
	Address netip.Addr
	Dir     string // of all its files
	Env     []string
	// Enter is what a command that runs on this host starts with; nothing without
	// Options.Namespaces.
	Enter []string
	// Command is server, or agent; it counts at the next start.
	Command string
	// Restart starts k3s again this long after it ended by itself, as its unit's
	// Restart=always does; 0 never.
	Restart time.Duration
	// Fence is Suffrage's data directory, whose fence a start respects; "" is none.
	Fence string
	// Agent is the unit of K3s's agent, or nil. Fleet.AddAgent sets it.
	Agent *Agent

	program []string // and what comes before the command

	mu     sync.Mutex
	cmd    *exec.Cmd // the newest
	ended  chan struct{}
	wanted bool // it was started and not stopped
	again  bool // it ended, and is started again in a moment
	starts int
}

// DataDir is K3s's data directory.
func (h *Host) DataDir() string { return filepath.Join(h.Dir, "data") }

// Datastore is where etcd's data is.
func (h *Host) Datastore() string { return filepath.Join(h.DataDir(), "server", "db", "etcd") }

// Config is config.yaml.
func (h *Host) Config() string { return filepath.Join(h.Dir, "rancher", "config.yaml") }

// NodePassword is the file with the password of the host's Node.
func (h *Host) NodePassword() string { return filepath.Join(h.Dir, "rancher", "node", "password") }

// makeEtc makes the directory that a host with namespaces has as /etc.
func (h *Host) makeEtc() (string, error) {
	etc := filepath.Join(h.Dir, "etc")
	if err := os.MkdirAll(etc, 0o755); err != nil {
		return "", err
	}
	for _, name := range []string{"passwd", "group", "nsswitch.conf", "ld.so.cache"} {
		text, err := os.ReadFile("/etc/" + name)
		if err == nil {
			err = os.WriteFile(filepath.Join(etc, name), text, 0o644)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	hosts := "127.0.0.1 localhost\n" + h.Address.String() + " " + h.Name + "\n"
	return etc, errors.Join(os.WriteFile(filepath.Join(etc, "hosts"), []byte(hosts), 0o644), os.Symlink(filepath.Join(h.Dir, "rancher"), filepath.Join(etc, "rancher")))
}

// DropIns is the directory of the drop-ins.
func (h *Host) DropIns() string { return h.Config() + ".d" }

// written is the administrator's kubeconfig as a server with an API server writes
// it, for loopback.
func (h *Host) written() string { return filepath.Join(h.Dir, "k3s.yaml") }

// Kubeconfig is the administrator's for everywhere. It is an error where this host
// has not run an API server yet.
func (h *Host) Kubeconfig() (string, error) {
	text, err := os.ReadFile(h.written())
	if err != nil {
		return "", fmt.Errorf("k3s: kubeconfig of %s: %w", h.Name, err)
	}
	// A server without an API server writes one for its own load balancer, which is on loopback.
	everywhere := bytes.ReplaceAll(text, []byte("https://127.0.0.1:6443"), []byte(h.ServerURL()))
	if !bytes.Contains(everywhere, []byte(h.ServerURL())) {
		return "", fmt.Errorf("k3s: %s runs no API server", h.Name)
	}
	file := filepath.Join(h.Dir, "admin.kubeconfig")
	return file, os.WriteFile(file, everywhere, 0o600)
}

// startLine comes before what each start writes.
const startLine = "--- start"

// Log is what k3s writes.
func (h *Host) Log() string { return filepath.Join(h.Dir, "k3s.log") }

// ClientURL is etcd's on the host's address.
func (h *Host) ClientURL() string { return "https://" + netip.AddrPortFrom(h.Address, 2379).String() }

// ServerURL is where others join.
func (h *Host) ServerURL() string { return "https://" + netip.AddrPortFrom(h.Address, 6443).String() }

// Certificate gives etcd's authority, and a client's certificate and key.
func (h *Host) Certificate() (ca, cert, key string) {
	dir := filepath.Join(h.DataDir(), "server", "tls", "etcd")
	return filepath.Join(dir, "server-ca.crt"), filepath.Join(dir, "client.crt"), filepath.Join(dir, "client.key")
}

// DropIn writes one, or takes it away where content is empty.
func (h *Host) DropIn(name, content string) error {
	file := filepath.Join(h.DropIns(), name)
	if content == "" {
		if err := os.Remove(file); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(h.DropIns(), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(content), 0o600)
}

// Start starts k3s unless it runs, and does not wait for it to be ready.
func (h *Host) Start(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Fence != "" {
		if err := host.Fenced(h.Fence); err != nil {
			return err
		}
	}
	h.wanted = true
	if h.running() {
		return nil
	}
	return h.launch()
}

func (h *Host) running() bool {
	if h.cmd == nil {
		return false
	}
	select {
	case <-h.ended:
		return false
	default:
		return true
	}
}

// RunWithoutUnit runs K3s's server with more flags for a minute at most, and returns its output.
func (h *Host) RunWithoutUnit(ctx context.Context, flags ...string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, h.program[0], slices.Concat(h.program[1:], []string{"server"}, flags)...)
	cmd.Env, cmd.WaitDelay = append(append(os.Environ(), "K3S_CONFIG_FILE="+h.Config()), h.Env...), time.Second
	said, err := cmd.CombinedOutput()
	return fmt.Sprintf("%s%v", said, err)
}

func (h *Host) launch() error {
	log, err := os.OpenFile(h.Log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(h.program[0], append(slices.Clone(h.program[1:]), h.Command)...)
	cmd.Env = append(append(os.Environ(), "K3S_CONFIG_FILE="+h.Config()), h.Env...)
	cmd.Stdout, cmd.Stderr = log, log
	// Linux may share the processor among sessions. So each service has its own, as under systemd.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	h.starts++
	fmt.Fprintf(log, startLine+" %d\n", h.starts)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("k3s: start %s: %w", h.Name, err)
	}
	ended := make(chan struct{})
	h.cmd, h.ended = cmd, ended
	go h.wait(cmd, ended)
	return nil
}

// wait ends what the process left, and does what its unit does.
func (h *Host) wait(cmd *exec.Cmd, ended chan struct{}) {
	_ = cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	after := h.Restart
	if after == 0 && h.lostElection() {
		after = time.Second
	}
	h.mu.Lock()
	close(ended)
	h.again = h.wanted && after != 0 && !h.fenced()
	again := h.again
	h.mu.Unlock()
	if !again {
		return
	}
	time.Sleep(after)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.again = false
	if h.wanted && !h.running() && !h.fenced() {
		_ = h.launch()
	}
}

// lostElection: it ended since it could not renew a Lease of its own, as K3s does
// on a machine that is too busy for some seconds. K3s's unit always starts it again;
// no test waits for a server that ends for this. One that lost it by removing itself has
// a tombstone, and tests do.
func (h *Host) lostElection() bool {
	if _, err := os.Stat(filepath.Join(h.Datastore(), "tombstone")); err == nil {
		return false
	}
	said := tail(h.Log())
	return strings.Contains(said[max(0, strings.LastIndex(said, startLine)):], "leaderelection lost")
}

func (h *Host) fenced() bool { return h.Fence != "" && host.Fenced(h.Fence) != nil }

// Stop ends k3s and waits for it.
func (h *Host) Stop(ctx context.Context) error { return h.end(ctx, syscall.SIGTERM) }

// Kill ends it as if the machine had lost power.
func (h *Host) Kill() error { return h.end(context.Background(), syscall.SIGKILL) }

func (h *Host) end(ctx context.Context, s syscall.Signal) error {
	h.mu.Lock()
	h.wanted = false
	cmd, ended, running := h.cmd, h.ended, h.running()
	h.mu.Unlock()
	if !running {
		return nil
	}
	if err := cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("k3s: stop %s: %w", h.Name, ctx.Err())
	}
}

// StartAgain ends k3s and starts it again, unless the fence would keep it down.
func (h *Host) StartAgain(ctx context.Context) error {
	if h.Fence != "" {
		if err := host.Fenced(h.Fence); err != nil {
			return err
		}
	}
	if err := h.Stop(ctx); err != nil {
		return err
	}
	return h.Start(ctx)
}

// Running: the process is there, or will be in a moment.
func (h *Host) Running() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.running() || h.wanted && h.again
}

// State is Running as a host.Unit tells it.
func (h *Host) State(context.Context) (host.UnitState, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return host.UnitState{Running: h.running(), Starts: h.starts, Invocation: strconv.Itoa(h.starts)}, nil
}

// ExitCode is the newest process's; -1 while it runs, and when a signal ended it.
func (h *Host) ExitCode() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cmd == nil || h.running() {
		return -1
	}
	return h.cmd.ProcessState.ExitCode()
}
