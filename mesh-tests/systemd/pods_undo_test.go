package systemd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// TestPodsUndo undoes a swap while pods write through the new server. It compares the failed writes with those of a
// plain restart.
func TestPodsUndo(t *testing.T) {
	part.In(part.RealK3sUndo)
	c := newCluster(t)
	c.bootK3s()
	c.installSuffrage()
	c.configure("controller: {soak: 90s, stall_time: 3m}") // so that the undo falls into the soak
	c.suffrage("mode", "active", "--drain=false", "--yes")
	c.swapUntilSoak("h3", "h4")
	c.wantAPIServers(c.names...)

	undo := c.measure("operations undo", func() {
		said := c.hosts["h1"].run("sh", "-c", "suffrage operations undo --yes 2>&1")
		t.Log(said)
		if step := "restarting K3s on h4 without its API server"; !strings.Contains(said, step) {
			t.Errorf("the undo did not print %q", step)
		}
	})
	if op := c.operations()[0]; op.Outcome != membership.Undone {
		t.Fatal(c.suffrage("operations", "show", op.ID))
	}
	c.wantAPIServers(c.voters...)

	c.suffrage("mode", "dry-run")
	plain := c.measure("systemctl restart k3s", func() { c.hosts["h3"].run("systemctl", "restart", "k3s") })
	t.Logf("the undo failed %d writes, and a plain restart %d", undo.failedWrites(), plain.failedWrites())
	if 5*undo.failedWrites() > plain.failedWrites() {
		t.Error("want at most a fifth")
	}
}

// swapUntilSoak requests a swap, and returns when the new server has had time to get clients.
func (c cluster) swapUntilSoak(out, in string) {
	c.t.Helper()
	c.await("the swap begins", func() error {
		if len(c.operations()) > 0 {
			return nil
		}
		// The command would follow the swap to its end. The swap goes on without it.
		said, err := c.hosts[c.voters[0]].try("timeout", "--signal=KILL", "15", "suffrage", "swap", out, in, "--yes")
		return fmt.Errorf("%w%s", err, said)
	})
	c.await("the soak has lasted 15 seconds", func() error {
		op := c.operations()[0]
		if !op.Open() {
			c.t.Fatal(c.suffrage("operations", "show", op.ID))
		}
		if op.SoakedSince.IsZero() || time.Since(op.SoakedSince) < 15*time.Second {
			return errors.New(c.suffrage("operations", "show", op.ID))
		}
		return nil
	})
}
