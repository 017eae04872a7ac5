// Package kernel runs one host in QEMU, with a kernel of its own. Such a host can swap, sleep and lose its page cache.
//
// QEMU emulates the processor, so the tests need no KVM. They are the TestKernel… of mesh-tests/systemd, where the host
// has booted peers. mesh-tests/tools/kernel.sh builds its root, and the program in guest runs their commands.
package kernel

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"suffrage/mesh-tests/kernel/guest"
)

// RootVariable names the root that mesh-tests/tools/kernel.sh prints.
const RootVariable = "SUFFRAGE_KERNEL_ROOT"

// commandLine is the kernel's. With norandmaps each run of a program has the same addresses, so QEMU translates its code only once.
const commandLine = "console=ttyS0 quiet panic=-1 net.ifnames=0 mitigations=off norandmaps"

// Hardware describes a VM. It has one processor.
type Hardware struct {
	// Root has the kernel, Disk is an image of the filesystem, and Console gets what the kernel prints.
	Root, Disk, Console string
	// Namespace is the network namespace of QEMU. Its device tap0 is the other end of the VM's eth0.
	Namespace string
	// Parameters are added to the kernel's command line.
	Parameters string
	// Memory is in MiB. The default is 512.
	Memory int
	// Cores is 1 by default.
	Cores int
	// OwnTime makes each instruction take a nanosecond, however busy this machine is. The VM then looks healthy,
	// but its clock falls behind that of its peers.
	OwnTime bool
	// NoClock starts the hardware clock in 1970, as on a board without a battery.
	NoClock bool
}

func (h Hardware) arguments() []string {
	args := []string{
		"netns", "exec", h.Namespace, "qemu-system-x86_64", "-accel", "tcg", "-nodefaults", "-display", "none", "-no-reboot",
		"-smp", fmt.Sprint(max(1, h.Cores)),
		"-m", strconv.Itoa(cmp.Or(h.Memory, 512)),
		"-kernel", filepath.Join(h.Root, "boot/vmlinuz"), "-initrd", filepath.Join(h.Root, "boot/initramfs"),
		"-append", commandLine + " " + h.Parameters, "-serial", "file:" + h.Console,
		// What the VM has written stays in this machine's page cache when QEMU is killed. So QEMU need not sync.
		"-drive", "if=none,id=disk,format=raw,cache=unsafe,file=" + h.Disk, "-device", "virtio-blk-pci,drive=disk",
		"-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile=",
		"-chardev", "socket,id=monitor,fd=3", "-mon", "monitor,mode=control",
		"-chardev", "socket,id=guest,fd=4", "-device", "virtio-serial-pci", "-device", "virtserialport,chardev=guest,name=" + guest.Port,
	}
	if h.OwnTime {
		args = append(args, "-icount", "shift=0,sleep=on")
	}
	if h.NoClock {
		args = append(args, "-rtc", "base=1970-01-02")
	}
	return args
}

// VM is a running QEMU. Only Run and Capture may be called concurrently.
type VM struct {
	qemu    *exec.Cmd
	exited  chan struct{}
	guest   *rpc.Client
	monitor net.Conn
	answers *json.Decoder
}

// Start switches a VM on. Its first command waits until it has booted. QEMU's own errors go to log.
func Start(h Hardware, log io.Writer) (*VM, error) {
	monitor, theirMonitor, err := connect()
	if err != nil {
		return nil, err
	}
	defer theirMonitor.Close() //nolint:errcheck // QEMU has its own copy

	port, theirPort, err := connect()
	if err != nil {
		return nil, errors.Join(err, monitor.Close())
	}
	defer theirPort.Close() //nolint:errcheck // QEMU has its own copy

	vm := &VM{exited: make(chan struct{}), guest: rpc.NewClient(port), monitor: monitor, answers: json.NewDecoder(monitor)}
	vm.qemu = exec.Command("ip", h.arguments()...)
	vm.qemu.ExtraFiles, vm.qemu.Stderr = []*os.File{theirMonitor, theirPort}, log
	vm.qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the parent-death signal is the thread's
		err := vm.qemu.Start()
		started <- err
		if err == nil {
			_ = vm.qemu.Wait()
		}
		_, _ = vm.guest.Close(), monitor.Close()
		close(vm.exited)
	}()
	if err := <-started; err != nil {
		return nil, err
	}

	if err := vm.order("qmp_capabilities", nil, nil); err != nil {
		vm.CutPower()
		return nil, err
	}
	return vm, nil
}

// connect returns both ends of a connection to QEMU.
func connect() (ours net.Conn, theirs *os.File, err error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	file := os.NewFile(uintptr(pair[0]), "ours")
	defer file.Close() //nolint:errcheck // the connection has its own copy

	ours, err = net.FileConn(file)
	return ours, os.NewFile(uintptr(pair[1]), "theirs"), err
}

// CutPower kills QEMU. What the VM has not written to its disk is lost.
func (vm *VM) CutPower() {
	_ = vm.qemu.Process.Kill() // it may have ended
	<-vm.exited
}

// Pause stops the VM and all its clocks, as a laptop does to its VMs when it sleeps.
func (vm *VM) Pause() error { return vm.order("stop", nil, nil) }

// Continue ends a pause.
func (vm *VM) Continue() error { return vm.order("cont", nil, nil) }

// Wake ends a suspend.
func (vm *VM) Wake() error { return vm.order("system_wakeup", nil, nil) }

// IsSuspended reports whether the VM has suspended itself to memory.
func (vm *VM) IsSuspended() bool {
	var state struct{ Status string }
	return vm.order("query-status", nil, &state) == nil && state.Status == "suspended"
}

// LimitReads lets the disk answer that many reads a second. 0 removes the limit.
func (vm *VM) LimitReads(perSecond int) error { return vm.limitDisk(perSecond, 0) }

// LimitWrites is LimitReads for writes.
func (vm *VM) LimitWrites(perSecond int) error { return vm.limitDisk(0, perSecond) }

func (vm *VM) limitDisk(reads, writes int) error {
	limits := map[string]any{"device": "disk", "iops_rd": reads, "iops_wr": writes, "iops": 0, "bps_rd": 0, "bps_wr": 0, "bps": 0}
	return vm.order("block_set_io_throttle", limits, nil)
}

// order sends one command of QEMU's machine protocol, and decodes its answer into result.
func (vm *VM) order(command string, arguments map[string]any, result any) error {
	request := map[string]any{"execute": command}
	if arguments != nil {
		request["arguments"] = arguments
	}
	if err := errors.Join(vm.monitor.SetDeadline(time.Now().Add(time.Minute)), json.NewEncoder(vm.monitor).Encode(request)); err != nil {
		return fmt.Errorf("tell QEMU %s: %w", command, err)
	}

	for { // the greeting and events come in between
		var answer struct{ Return, Error json.RawMessage }
		err := vm.answers.Decode(&answer)
		switch {
		case err != nil:
			return fmt.Errorf("read QEMU's answer to %s: %w", command, err)
		case answer.Error != nil:
			return fmt.Errorf("QEMU refuses %s: %s", command, answer.Error)
		case answer.Return != nil && result != nil:
			return json.Unmarshal(answer.Return, result)
		case answer.Return != nil:
			return nil
		}
	}
}

// Run runs a program as root in the VM, and returns its standard output.
func (vm *VM) Run(input string, args ...string) (string, error) {
	var result guest.Result
	if err := vm.call("Run", guest.Command{Args: args, Input: input}, &result); err != nil {
		return "", err
	}
	if result.Failure != "" {
		return result.Output, errors.New(result.Failure)
	}
	return result.Output, nil
}

// Capture returns the files that match the patterns, by their path. It starts no process, so it is quick while the VM thrashes.
func (vm *VM) Capture(patterns ...string) (files map[string]string, err error) {
	err = vm.call("Capture", patterns, &files)
	return files, err
}

// SetClock gives the VM this machine's time, as NTP would. Its hardware clock has only whole seconds.
func (vm *VM) SetClock() error {
	const tolerance, tries = 200 * time.Millisecond, 100

	// The clock is late by less than the time that the call takes.
	for range tries {
		now := time.Now()
		if err := vm.call("SetClock", now, new(bool)); err != nil || time.Since(now) < tolerance {
			return err
		}
	}
	return fmt.Errorf("the VM is too slow to set its clock within %v; run nothing beside it", tolerance)
}

func (vm *VM) call(method string, argument, result any) error {
	const timeout = 10 * time.Minute
	select {
	case call := <-vm.guest.Go("Server."+method, argument, result, nil).Done:
		return call.Error
	case <-time.After(timeout):
		return fmt.Errorf("the VM has not answered for %v", timeout)
	}
}
