package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/kernel"
	"suffrage/mesh-tests/scripted"
)

// vm is a host with a kernel of its own. Its commands and files work as a machine's do, except for inside.
type vm struct {
	*machine
	hardware kernel.Hardware
}

// guestProgram serves the tests in a VM. It is also their workload.
const guestProgram = "/usr/local/bin/guest"

const guestUnit = `[Unit]
After=multi-user.target

[Service]
Environment=LANG=C.UTF-8 SYSTEMD_COLORS=0
ExecStart=` + guestProgram + `
Restart=on-failure
RestartSec=1
OOMScoreAdjust=-1000
`

// neededDevices keeps udev from loading drivers for all of QEMU's hardware. That takes the emulated processor a minute.
const neededDevices = `[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s block -s net -s virtio-ports
`

// ranWithKernel runs a test alone, in a network namespace that leads nowhere. It returns false in that process.
// program names the variable with the program of all hosts: the released one measures, and the lab's has scripted samples.
func ranWithKernel(t *testing.T, program string) bool {
	t.Helper()
	if lab.why != "" {
		t.Skip("SKIPPED: " + lab.why)
	}
	if os.Getenv(kernel.RootVariable) == "" {
		t.Skip("SKIPPED: " + kernel.RootVariable + " is not set: run make kernel-test")
	}
	if apart.Inside() {
		return false
	}

	apart.RunAlone(t, func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, scripted.ProgramVariable+"="+os.Getenv(program))
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET
	})
	return true
}

const (
	realProbes     = "SUFFRAGE_BIN"
	scriptedProbes = scripted.ProgramVariable
)

// assembleVM makes a VM that is still off. It has the release in source. Until it boots, put writes to its future disk.
func assembleVM(t *testing.T, host, address string, hardware kernel.Hardware) *vm {
	t.Helper()
	m := assembleFrom(t, os.Getenv(kernel.RootVariable), host, address)
	hardware.Root, hardware.Namespace = m.root, name(host)
	hardware.Disk, hardware.Console = filepath.Join(m.dir, "disk"), filepath.Join(m.dir, "console")
	v := &vm{m, hardware}
	t.Cleanup(v.destroy)

	// The machine's eth0 only passes the VM's packets on.
	m.outside("ip", "netns", "exec", name(host), "sh", "-ec", `ip addr flush eth0; ip tuntap add tap0 mode tap
		ip link add wire up type bridge; ip link set eth0 master wire; ip link set tap0 master wire up`)
	m.put("/etc/systemd/network/eth0.network", "[Match]\nName=eth0\n[Network]\nAddress="+address+"/24\nLinkLocalAddressing=no\n")

	m.put("/etc/systemd/system/guest.service", guestUnit)
	m.put("/etc/systemd/system/systemd-udev-trigger.service.d/needed.conf", neededDevices)
	m.outside("env", "CGO_ENABLED=0", "GOARCH=amd64", "go", "build", "-o", v.staged(guestProgram), "../kernel/guest/main")
	m.outside("chroot", v.staged("/"), "sh", "-ec", `systemctl enable systemd-networkd; systemctl add-wants multi-user.target guest.service
		systemctl mask ldconfig.service modprobe@.service serial-getty@ttyS0.service fstrim.timer xfs_scrub_all.timer
		systemd-machine-id-setup`)

	m.outside("cp", "-r", filepath.Join(lab.dir, "release"), v.staged(source))
	m.outside("cp", "-r", "../../README.md", "../../CHANGELOG.md", "../../docs", v.staged(source))
	m.outside("sh", "-c", "chmod +x "+v.staged(source)+"/deploy/package/*.sh")
	return v
}

// staged is a path of the VM as we see it before its first boot.
func (v *vm) staged(path string) string { return filepath.Join(v.dir, "root", path) }

// preinstall installs the packaged program and units from outside, which is much faster.
func (v *vm) preinstall() {
	v.t.Helper()
	v.outside("env", "DESTDIR="+v.staged("/"), "../../deploy/package/install.sh", lab.program)
	v.outside("chroot", v.staged("/"), source+"/deploy/package/after-install.sh", "make")
}

// bootVM boots a VM that has the program and its units.
func bootVM(t *testing.T, host, address string, hardware kernel.Hardware) *vm {
	t.Helper()
	v := assembleVM(t, host, address, hardware)
	v.preinstall()
	v.power()
	return v
}

// bootK3sVM boots a VM that joins the K3s of a fleet from bootK3s: h4 as an agent, and any other as a server.
func (f *fleet) bootK3sVM(host string, hardware kernel.Hardware) *vm {
	f.t.Helper()
	v := assembleVM(f.t, host, fmt.Sprintf("%s%d", mesh, len(f.names)+11), hardware)
	f.names, f.hosts[host] = append(f.names, host), v.machine

	v.outside("install", "-D", filepath.Join(lab.dir, "k3s/k3s"), v.staged("/opt/k3s/k3s"))
	v.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", "/opt/k3s"))
	v.outside("chmod", "0755", v.staged("/usr/local/bin/k3s"))

	settings := "node-ip: " + v.address + "\n"
	if host != "h4" { // the VM is too small for an API server
		settings += "disable-apiserver: true\n"
	}
	v.put(k3sConfig, settings)

	v.preinstall()
	v.power()
	v.must(f.installK3s(host))
	return v
}

// vmTimeout is a deadline for what an emulated processor does. After its boot, a swap alone waits 225 s for samples.
const vmTimeout = 6 * time.Minute

func await(t *testing.T, what string, try func() error) {
	t.Helper()
	polltest.Every(t, 3*time.Second, vmTimeout, what, try)
}

// succeed repeats a command until it succeeds.
func (m *machine) succeed(args ...string) (out string) {
	m.t.Helper()
	await(m.t, strings.Join(args, " ")+" on "+m.name, func() (err error) {
		if out, err = m.try(args...); err != nil {
			return fmt.Errorf("%w%s", err, out)
		}
		return nil
	})
	return out
}

// awaitHost waits until explain knows something about a host.
func (m *machine) awaitHost(host, what string, is func(membership.Host) error) {
	m.t.Helper()
	await(m.t, what, func() error {
		var explanation struct{ Host membership.Host }
		out, _ := m.try("suffrage", "explain", host, "-o", "json") // its exit code tells whether the host is fit
		if err := json.Unmarshal([]byte(out), &explanation); err != nil {
			return err
		}
		return is(explanation.Host)
	})
}

// keep stores files of the VM's kernel for the quick tests that replay them, if make kernel-test has CAPTURE=1.
func (v *vm) keep(path, content string) {
	v.t.Helper()
	if os.Getenv("SUFFRAGE_CAPTURE") != "" {
		header := "# Captured by " + v.t.Name() + " on Linux " + v.run("uname", "-r")
		v.must(os.WriteFile(filepath.Join("../..", path), []byte(header+content), 0o644))
	}
}

// power switches the VM on and waits until it has come up.
func (v *vm) power() {
	v.t.Helper()
	if v.guest == nil {
		v.outside("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", v.staged("/"), v.hardware.Disk, "8G")
	}

	guest, err := kernel.Start(v.hardware, os.Stderr)
	v.must(err)
	v.guest = guest
	v.run("true")

	if !v.hardware.NoClock {
		v.must(guest.SetClock())
	}
}

// step runs a part of a test, and gives it the VM's failures.
func (v *vm) step(name string, others []*machine, do func(t *testing.T)) {
	whole := v.t
	whole.Run(name, func(t *testing.T) {
		for _, m := range append(others, v.machine) {
			m.t = t
			defer func() { m.t = whole }()
		}
		do(t)
	})
}

// cut takes the power away and gives it back.
func (v *vm) cut() {
	v.t.Helper()
	v.guest.CutPower()
	v.power()
}

func (v *vm) destroy() {
	if v.guest == nil {
		return
	}
	if v.t.Failed() {
		_, _ = v.guest.Continue(), v.guest.Wake() // it may be neither paused nor suspended
		journal, _ := v.try("journalctl", "-b", "-n", "60", "--no-pager", "-o", "short-monotonic")
		console, _ := os.ReadFile(v.hardware.Console)
		v.t.Logf("the journal of %s:\n%s\nits console:\n%s", v.name, journal, console[max(len(console)-4096, 0):])
	}
	v.guest.CutPower()
}
