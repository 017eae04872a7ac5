package tui

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected screens")

func init() { time.Local = time.UTC } // the screens have times of day

// TestScreens keeps the first screen in each of pagetest.States.
func TestScreens(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	for name, fleet := range pagetest.States {
		l := fleet.Look(now)
		if l.Inputs.View.Error != "" {
			l.Controller, l.ControllerNote = nil, "etcd cannot tell without a quorum"
		}
		s := &screen{}
		s.applyUpdate(update{state: l, at: now})
		file, got := filepath.Join("testdata", name+".txt"), strings.Join(s.lines(80, 24, now), "\n")+"\n"
		if *rewrite {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(file); err != nil || string(want) != got {
			t.Errorf("%s (%v): it shows\n%s", file, err, got)
		}
	}
}
