package membertest

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const networkVariable = "SUFFRAGE_MEMBERTEST_NETWORK"

// ownNetwork is how the addresses in a network of its own begin. Go never uses a proxy for
// loopback addresses, and etcd never binds to them.
var ownNetwork = [3]byte{10, 64, 0}

// FirstAddress is the first one of the interface in a network of its own. No host has it.
const FirstAddress = "10.64.0.254"

// OwnNetwork runs the calling test once more in a new network namespace. There it gives
// true, and the test goes on: all of its hosts have further addresses of one interface.
// Elsewhere it gives false, once that run has ended well.
func OwnNetwork(t *testing.T) bool {
	t.Helper()
	if os.Getenv(networkVariable) != "" {
		commands := [][]string{{"link", "set", "lo", "up"}, {"address", "add", FirstAddress + "/24", "dev", "lo"}}
		for n := 1; n <= 5; n++ {
			commands = append(commands, []string{"address", "add", fmt.Sprintf("10.64.0.%d/24", n), "dev", "lo"})
		}
		for _, args := range commands {
			if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
				t.Fatalf("ip %v: %v: %s", args, err, out)
			}
		}
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("this needs a network of its own, so it is NOT tested here: run as root")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	again := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$", "-test.v")
	again.Env = append(os.Environ(), networkVariable+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if out, err := again.CombinedOutput(); err != nil {
		t.Fatalf("in a network of its own: %v\n%s", err, out)
	}
	return false
}
