package view

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected screens")

func init() { time.Local = time.UTC } // the screens have times of day

// TestScreens keeps what status, plan and explain print in each of pagetest.States.
func TestScreens(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	for name, fleet := range pagetest.States {
		t.Run(name, func(t *testing.T) {
			l := fleet.Look(now)
			if l.Inputs.View.Error != "" {
				l.Controller, l.ControllerNote = nil, "etcd cannot tell without a quorum"
			}
			var status, plan, explain bytes.Buffer
			s := NewStatus(settings.Settings{}, l)
			s.SetAuthority(l.Authority)
			s.Print(&status)
			checkFits(t, status.String(), 24)
			PrintPlan(&plan, l, now)
			Explain(l, "h3").Print(&explain)
			all := "$ suffrage status\n" + status.String() + "\n$ suffrage plan\n" + plan.String() + "\n$ suffrage explain h3\n" + explain.String()
			checkFits(t, all, 200)
			checkScreen(t, filepath.Join("testdata", "screens", name+".txt"), all)
		})
	}
}

// checkFits fails the test if a text has more than 80 columns, or too many lines.
func checkFits(t *testing.T, text string, height int) {
	t.Helper()
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if len(lines) > height {
		t.Errorf("%d lines:\n%s", len(lines), text)
	}
	for _, l := range lines {
		if len([]rune(l)) > 80 {
			t.Errorf("wider than 80 columns: %s", l)
		}
	}
}

func checkScreen(t *testing.T, file, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != got {
		t.Errorf("%s (%v): it prints\n%s", file, err, got)
	}
}
