// Package guest runs inside a VM, and does there what a test asks for. It listens on a serial port, and not on the network.
package guest

import (
	"bytes"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Port is the name of the serial port.
const Port = "tests"

// Command is a program to run.
type Command struct {
	Args  []string
	Input string
}

// Result is how a command ended. Failure is empty after a success.
type Result struct{ Output, Failure string }

// Server has the methods that a test calls.
type Server struct{}

// Serve answers on the port until it is closed.
func Serve() error {
	// The tests need answers while the VM thrashes.
	if err := syscall.Mlockall(syscall.MCL_CURRENT | syscall.MCL_FUTURE | onFault); err != nil {
		return fmt.Errorf("lock the memory: %w", err)
	}

	port, err := os.OpenFile("/dev/virtio-ports/"+Port, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := rpc.Register(Server{}); err != nil {
		return err
	}
	rpc.ServeConn(port)
	return nil
}

// onFault is MCL_ONFAULT: only pages that are used get locked.
const onFault = 4

// Run runs a command.
func (Server) Run(c Command, result *Result) error {
	var output, errs bytes.Buffer
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.Input), &output, &errs
	if err := cmd.Run(); err != nil {
		result.Failure = fmt.Sprintf("%s in the VM: %v: %s", strings.Join(c.Args, " "), err, &errs)
	}
	result.Output = output.String()
	return nil
}

// SetClock sets the wall clock.
func (Server) SetClock(now time.Time, _ *bool) error {
	value := syscall.NsecToTimeval(now.UnixNano())
	return syscall.Settimeofday(&value)
}

// Capture reads the files that match the patterns.
func (Server) Capture(patterns []string, files *map[string]string) error {
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, path := range paths {
			// With psi=0, the kernel lists files that it refuses to read.
			if text, err := os.ReadFile(path); err == nil {
				(*files)[path] = string(text)
			}
		}
	}
	return nil
}
