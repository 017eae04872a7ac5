package loopback

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/apart"
	"suffrage/mesh-tests/scripted"
)

// The owner edits all config files of a fleet in dry-run, and restarts the controllers.
func TestFleetGetsActiveOnlyByTheModeCommand(t *testing.T) {
	if apart.RanScriptedAlone(t, scripted.Script{}) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--until", "stopped", "--hosts", "3", "--mode", "dry-run")
	hosts := []string{"h1", "h2", "h3"}
	client := f.client()
	f.wait("a controller has stored the mode", func() bool {
		stored, err := client.Get(t.Context(), "/suffrage/mode-limit")
		return err == nil && stored.Count == 1
	})

	for _, host := range hosts {
		file := filepath.Join(f.dir, host, "suffrage.yaml")
		edited := strings.Replace(f.read(file), "mode: dry-run", "mode: active", 1)
		if err := os.WriteFile(file, []byte(edited), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, host := range hosts {
		if f.runs("controller", host) {
			f.kill("controller", host, syscall.SIGTERM)
		}
	}
	f.wait("a restarted controller leads, and says that it ignores its file", func() bool {
		logs, err := filepath.Glob(filepath.Join(f.dir, "h*", "controller.log"))
		var all strings.Builder
		for _, log := range logs {
			all.WriteString(f.read(log))
		}
		return err == nil && strings.Contains(all.String(), "controller.mode is ignored")
	})
	known := func(s view.Status) bool { return s.Mode != membership.UnknownMode }
	if s := f.until("the mode is known", "h1", known); s.Mode != membership.DryRun {
		t.Errorf("the edit has made the mode %s", s.Mode)
	}
	if out, _ := f.run("h1", "mode"); !strings.HasPrefix(out, "dry-run (") || !strings.Contains(out, "suffrage mode active") {
		t.Errorf("mode says:\n%s", out)
	}

	if m := run1[view.Mode](f, "h1", "mode", "active", "--yes", "--by", "anna"); m.Mode != membership.Active {
		t.Errorf("after the command: %+v", m)
	}
	if out, _ := f.run("h1", "history"); strings.Count(out, "mode active") != 1 {
		t.Errorf("the history is:\n%s", out)
	}
}
