// Package supervisor keeps programs running where there is no systemd: in a container, and in the demo.
package supervisor

import (
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// StopPolicy says how a Child is stopped.
type StopPolicy struct {
	// Timeout is the time between SIGTERM and SIGKILL.
	Timeout time.Duration
	// LeaveNothing signals the whole process group, and has the kernel kill the child if this process dies.
	// Without it only the program itself gets signals, so pods keep running while K3s restarts.
	LeaveNothing bool
}

// Child is one start of a program.
type Child struct {
	PID int

	cmd     *exec.Cmd
	policy  StopPolicy
	ended   chan struct{}
	stopped atomic.Bool
}

// Spawn starts a command in a process group of its own, so that a terminal's Ctrl-C reaches only this process.
func Spawn(cmd *exec.Cmd, policy StopPolicy) (*Child, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if policy.LeaveNothing {
		cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	}
	c := &Child{cmd: cmd, policy: policy, ended: make(chan struct{})}
	started := make(chan error)
	go func() {
		// The kernel sends Pdeathsig when the thread ends that started the child (prctl(2)).
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer close(c.ended)
		err := cmd.Start()
		if err != nil {
			started <- err
			return
		}
		c.PID = cmd.Process.Pid
		started <- nil
		_ = cmd.Wait() // ProcessState says the same
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return c, nil
}

// Ended is closed when the program has ended.
func (c *Child) Ended() <-chan struct{} { return c.ended }

// Wait returns how the program ended.
func (c *Child) Wait() *os.ProcessState {
	<-c.ended
	return c.cmd.ProcessState
}

// WasStopped reports whether Stop was called.
func (c *Child) WasStopped() bool { return c.stopped.Load() }

// Stop ends the program, and waits for that.
func (c *Child) Stop() {
	c.stopped.Store(true)
	c.signal(syscall.SIGTERM)
	select {
	case <-c.ended:
	case <-time.After(c.policy.Timeout):
	}
	c.signal(syscall.SIGKILL) // also after a clean end, which may leave others in the group
	<-c.ended
}

// signal ignores errors, because the program may just have ended.
func (c *Child) signal(sig syscall.Signal) {
	if c.policy.LeaveNothing {
		_ = syscall.Kill(-c.PID, sig)
	} else {
		_ = c.cmd.Process.Signal(sig)
	}
}

func (c *Child) isRunning() bool {
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}
