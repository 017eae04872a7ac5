package life

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Lab is where a life runs.
type Lab struct {
	// Boot returns the running host of that number, from 1 on, without Suffrage.
	Boot func(number int, withDocker bool) Machine
	// APIServer is the path of kube-apiserver on the hosts.
	APIServer string
	// RealK3s is false if the hosts get the stand-in.
	RealK3s bool
	// Installer is the path of K3s's install.sh on the hosts. It is empty if the lab has none.
	Installer string
	// Workloads are the manifests that a real K3s runs. Their DaemonSet client-dns asks CoreDNS.
	Workloads string
	// Writers take their place in the set-up installer. They also have the DaemonSet client-write.
	Writers string
	// Holds keeps the hosts running for a person when a life cannot go on.
	Holds bool
	// Scripted and MovesClocks say whether the program under test follows scripted samples, and Machine.SetClock.
	Scripted, MovesClocks bool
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
	// InstallPackage installs the package under test, or that of the last release.
	InstallPackage(released bool)
	// InstallK3s starts K3s as a "server" or an "agent". Without the URL of a server it begins a cluster.
	// The token may be empty. The host also gets kubectl.
	InstallK3s(role, server, token string)
	// StageK3s gives the host what K3s's installer does not download: the program, images and kubectl.
	StageK3s()
	// EndPods does the part of K3s's uninstall script that works only with the containerd of a released K3s.
	EndPods()
	// ComposeK3s starts a K3s server in Docker, and adds Suffrage's container. The host's command suffrage runs in that.
	ComposeK3s(server string)
	// TypeInCompose runs a script in the folder of that server's Compose file.
	TypeInCompose(script string) error
	SetAddress(string)
	// SetClock sets how far the clock of Suffrage's processes is ahead.
	SetClock(ahead time.Duration)
	// SetMemory sets the bytes that the agent reports.
	SetMemory(total, available int64)
	// FillDisk, Freeze, CutLink and Delay last until the returned function is called.
	FillDisk() (end func())
	Freeze() (end func())
	CutLink() (end func())
	Delay(oneWay time.Duration) (end func())
	// ReportDelay adds to the scripted round trips of the host, and leaves its link as it is.
	ReportDelay(roundTrip time.Duration)
}

// host is a machine, and what the owner knows about it.
type host struct {
	Machine
	// member: it has joined the present fleet. impaired: the test has frozen it, or cut it off.
	member, impaired atomic.Bool
	// hasK3s: K3s is installed. inDocker: K3s and Suffrage run in containers.
	hasK3s, inDocker bool
	// k3sUnit is the unit that K3s's installer has written. k3sToken is in its variables, unless it is in config.yaml.
	k3sUnit, k3sToken string
	tokenInConfig     bool
	// isServer: the owner has last chosen that role for it, by K3s's steps or with a swap.
	isServer bool
	// firstRole is "server" or "agent", as in its first line for K3s's installer. founded: that line began the cluster.
	firstRole string
	founded   bool
	// installLine is its last line for K3s's installer.
	installLine string
	// followed is the advice that the owner has typed after refused starts of K3s. nextStart is the line that is due then.
	followed  []string
	nextStart string
	// snapshotCount is the value in its config.yaml.
	snapshotCount int
	// small: it has 4 GB.
	small bool
	// lost: what it was in the fleet is gone for good.
	lost bool
	// equipped: the owner has given it the backup key and the notification URL.
	equipped bool
	// nodePassword is what K3s knew it by before it was reinstalled.
	nodePassword string
	// image is an archive of its files from its first day as a standby.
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

// settings shorten the times: a window counts as 30 seconds, but scripted samples fill it sooner. A shorter period costs
// much processor time, because the agents' other work follows it. The quota lets a step fill the database.
const settings = `member: {heartbeat: 300ms, election_timeout: 3s, quota: 33554432}
etcd: {timeout: 3s}
agent: {unit: suffrage-member.service, period: 300ms, ping_timeout: 2s}
controller:
  round: 1s
  host_timeout: 3s
  soak: 3s
  stall_time: 20s
  session_ttl: 21s
  lease: {duration: 27s, renew: 1s}
  limits:
    election_timeout: 3s
`

// looseLimits are for a released program. It has real probes, and six hosts share one busy machine.
const looseLimits = `    wal_fsync: 500ms
    backend_commit: 1s
    storage_quota: 268435456
    memory_used_max: 1
`

// writeSettings writes the settings file of a host that has none. Beside K3s, Suffrage has to write it.
func (l *life) writeSettings(h *host) {
	if len(h.read(settingsFile)) == 0 && !h.hasK3s {
		more := when(l.setup.released || !l.lab.Scripted, looseLimits) + when(!l.setup.released, "  separate_machines: true\n")
		l.put(h, settingsFile, "host: "+h.Name()+"\n"+settings+more, 0o644)
	}
}

// onEach asks all hosts at the same time, and returns their answers in the same order.
func onEach[T any](hosts []*host, ask func(*host) T) []T {
	answers := make([]T, len(hosts))
	var all sync.WaitGroup
	for i, h := range hosts {
		all.Go(func() { answers[i] = ask(h) })
	}
	all.Wait()
	return answers
}
