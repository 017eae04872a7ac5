package loopback

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// The relay delays what h3's etcd sends to its peers, but the script says that all pings are quick. So no signal sees the trouble.
func TestFleetWithHiddenTrouble(t *testing.T) {
	if apart.RanScripted(t, scripted.Script{TimesReads: true}) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--slow", "h3=150ms", "--mode", "dry-run", "--until", "stopped")

	s := f.until("reads through h3 are slow", "h1", func(s view.Status) bool {
		return s.Decision.Kind == membership.Steady &&
			slices.ContainsFunc(s.Decision.SlowReads(), func(c membership.ReadCheck) bool { return c.Host == "h3" && c.Read >= 0.15 })
	})
	if s.FitVoters != 3 || s.Decision.LeaderKey() != "" {
		t.Errorf("a signal has seen the trouble, or the leader moves: %s", s.Decision)
	}

	// The controller's newest record may be a moment older than the command's own look.
	f.wait("the controller has logged and recorded it", func() bool {
		log := f.read(filepath.Join(f.dir, "h1", "controller.log")) + f.read(filepath.Join(f.dir, "h2", "controller.log"))
		report, _ := f.run("h1", "report")
		return strings.Contains(log, "reads are slow, and no cause was found") && strings.Contains(report, "a read through h3")
	})
	for _, command := range [][]string{{"status"}, {"plan"}, {"explain", "h3"}} {
		out, _ := f.run("h1", command...)
		text := strings.ToLower(strings.Join(strings.Fields(out), " "))
		if !strings.Contains(text, "found no cause") || strings.Contains(text, "nothing needs doing") || strings.Contains(text, "need not do") {
			t.Errorf("%s gives the all-clear, or does not tell of the reads:\n%s", command, out)
		}
		t.Logf("%s:\n%s", command, out)
	}
}
