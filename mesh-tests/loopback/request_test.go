package loopback

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/scripted"
)

// swapCommand is a suffrage swap that runs beside the test.
type swapCommand struct {
	f      *ownersFleet
	cmd    *exec.Cmd
	ended  chan struct{}
	answer bytes.Buffer // complete once it has ended
	stderr string       // the file with its progress and its errors
	id     string       // of its operation
}

var (
	begun = regexp.MustCompile(`operation (\S+) has begun`)
	// refusal is what tells one refusal from another in a decision's JSON.
	refusal = regexp.MustCompile(`"(code|subject)": ".*"`)
)

// swapped asks for a swap, and returns the record of how it ended.
func (f *ownersFleet) swapped(out, in string) membership.Operation {
	f.t.Helper()
	return f.beginSwap(out, in, "-o", "json", "--by", "anna").result()
}

// swappedKilling is swapped, and kills a host's member while the controller is held at the first step for which when is true.
func (f *ownersFleet) swappedKilling(out, in, host string, when func(membership.Operation) bool) membership.Operation {
	f.t.Helper()
	swap, release := f.holdSwap(when, out, in, "-o", "json", "--by", "anna")
	f.kill("member", host, syscall.SIGKILL)
	release()
	return swap.result()
}

// holdSwap begins a swap, and returns once the controller is held at the first step for which when is true.
// The function that it returns lets the controller go on.
func (f *ownersFleet) holdSwap(when func(membership.Operation) bool, out, in string, flags ...string) (*swapCommand, func()) {
	f.t.Helper()
	reached, release, err := scripted.Hold(when)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(release)
	swap := f.beginSwap(out, in, flags...)
	select {
	case <-reached:
	case <-swap.ended:
		f.t.Fatalf("the swap never came to the step:\n%s", swap.said())
	}
	return swap, release
}

// beginSwap waits until the preview accepts a swap, and returns once its operation has begun. The controller must not refuse it then.
func (f *ownersFleet) beginSwap(out, in string, flags ...string) (swap *swapCommand) {
	f.t.Helper()
	// What it failed or lost before in this fleet is no matter here.
	if said, code := f.run("h1", "clear-quarantine", in); code != exitOK {
		f.t.Fatalf("exit %d, %s", code, said)
	}
	logged := ""
	f.wait("the swap has begun", func() bool {
		if swap = f.startSwap(append([]string{out, in}, flags...)); swap.awaitOperation() {
			return true
		}
		if !strings.Contains(swap.said(), "nothing was requested") {
			f.t.Fatalf("swap %s %s has begun no operation:\n%s%s", out, in, swap.said(), &swap.answer)
		}
		if reasons := fmt.Sprint(refusal.FindAllString(swap.answer.String(), -1)); reasons != logged {
			logged = reasons
			f.t.Logf("swap %s %s is refused: %s", out, in, reasons)
		}
		return false
	})
	return swap
}

func (f *ownersFleet) startSwap(args []string) *swapCommand {
	f.t.Helper()
	stderr, err := os.CreateTemp(f.dir, "swap")
	if err != nil {
		f.t.Fatal(err)
	}
	defer func() { _ = stderr.Close() }() // the command has its own descriptor
	ctx, cancel := context.WithTimeout(f.t.Context(), waitTimeout)
	f.t.Cleanup(cancel)
	args = append([]string{"swap", "--yes", "--config", filepath.Join(f.dir, "h1", "suffrage.yaml")}, args...)
	c := &swapCommand{f: f, cmd: exec.CommandContext(ctx, f.program, args...), ended: make(chan struct{}), stderr: stderr.Name()}
	c.cmd.Stdout, c.cmd.Stderr = &c.answer, stderr
	if err := c.cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	go func() {
		defer close(c.ended)
		_ = c.cmd.Wait() // the exit code tells
	}()
	f.t.Cleanup(func() { <-c.ended })
	return c
}

func (c *swapCommand) said() string { return c.f.read(c.stderr) }

// awaitOperation waits until the command names its operation. It returns false if the command ends without one.
func (c *swapCommand) awaitOperation() bool {
	for hasEnded := false; !hasEnded; {
		select {
		case <-c.ended:
			hasEnded = true
		case <-time.After(100 * time.Millisecond):
		}
		if m := begun.FindStringSubmatch(c.said()); m != nil {
			c.id = m[1]
			return true
		}
	}
	return false
}

// result waits for the end of the operation. It returns the command's answer, or the record in etcd if the command has failed.
func (c *swapCommand) result() (r membership.Operation) {
	t := c.f.t
	t.Helper()
	<-c.ended
	if c.cmd.ProcessState.Success() {
		if err := json.Unmarshal(c.answer.Bytes(), &r); err != nil {
			t.Fatalf("%v in %s", err, &c.answer)
		}
	} else {
		t.Log(c.said())
		client := c.f.client()
		c.f.wait("operation "+c.id+" has ended", func() bool {
			ops, _ := etcd.Operations(t.Context(), client, 1) // after an error it looks again
			if len(ops) > 0 {
				r = ops[0]
			}
			return r.ID == c.id
		})
	}
	t.Logf("%s → %s %s: %s", r.Out, r.In, r.Outcome, r.TurnedBack)
	return r
}
