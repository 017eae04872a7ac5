package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/mesh-tests/lab"
)

// The package restarts no member. A swap would then add a voter with a newer etcd, and stop at four voters.
// TestFleetMovesToThisVersionAndBack has the swap after their restart.
func TestNoSwapBeforeTheMembersRestart(t *testing.T) {
	lab.Need(t)
	if released(t); release != fifth {
		return // one release with an older etcd is enough
	}
	t.Setenv("HTTPS_PROXY", "")
	f := begin(t)
	f.pin("h1", "h2", "h3")
	f.well()
	for _, n := range f.Nodes {
		f.install(n, f.new, running(n, "agent", "controller")...)
	}
	f.well()
	f.owner("host", "unpin", "h3", "--by", "anna")
	f.wait("the swap is refused", func() error {
		said, err := f.Node("h1").Suffrage(t.Context(), "swap", "h3", "h4", "--yes", "--by", "anna")
		if said = fmt.Sprintln(said, err); err == nil || !strings.Contains(said, "suffrage rollout restart") {
			return fmt.Errorf("the swap said: %s", said)
		}
		t.Log(said)
		return nil
	})
	ops, err := f.Operations(t.Context())
	f.do(err)
	for _, op := range ops {
		if op.In == "h4" {
			t.Errorf("%s has begun", op.Title())
		}
	}
}
