package apart

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// RanInSandbox runs a test again in a process with a network and mounts of its own, where root commands can use their
// usual paths and ports. It returns false in that process. more are the clone flags of further namespaces.
func RanInSandbox(t *testing.T, more ...uintptr) bool {
	if Inside() {
		if err := raiseLoopback(); err != nil {
			t.Fatal(err)
		}
		return false
	}
	isolate := func(c *exec.Cmd) {
		c.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET // Go also makes all mounts private
		for _, flag := range more {
			c.SysProcAttr.Cloneflags |= flag
		}
		if os.Geteuid() != 0 {
			c.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
			c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
			c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
		}
	}
	probe := exec.Command("true")
	probe.SysProcAttr = &syscall.SysProcAttr{}
	isolate(probe)
	if err := probe.Run(); err != nil {
		t.Skipf("no mount namespace: %v", err)
	}
	Run(t, func(c *exec.Cmd) {
		isolate(c)
		c.Args = append(c.Args, fmt.Sprint("-test.short=", testing.Short()))
	})
	return true
}

// raiseLoopback fails if loopback is up already, because then this process is in no new namespace.
func raiseLoopback() error {
	if lo, err := net.InterfaceByName("lo"); err != nil || lo.Flags&net.FlagUp != 0 {
		return errors.Join(errors.New("this process is in no sandbox"), err)
	}
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
