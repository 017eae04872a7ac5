package apart

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

const endVariable = "SUFFRAGE_TEST_END"

// TestExample ends as TestResultIsRelayed tells it to.
func TestExample(t *testing.T) {
	end := os.Getenv(endVariable)
	if !Inside() {
		Run(t, func(cmd *exec.Cmd) {
			if end == "other" {
				cmd.Args = append(cmd.Args, "-test.run=TestNone")
			}
		})
		return
	}
	t.Run("one", func(t *testing.T) { t.Log("in part one") })
	t.Run("two", func(t *testing.T) { t.Log("in part two") })
	switch end {
	case "fail":
		t.Error("a write is lost")
	case "skip":
		t.Skip("no root")
	case "panic":
		panic("no host")
	}
}

func TestResultIsRelayed(t *testing.T) {
	for _, tt := range []struct{ end, verdict, message string }{
		{"pass", "PASS", "processor time: "},
		{"fail", "FAIL", "a write is lost"},
		{"skip", "SKIP", "no root"},
		{"panic", "FAIL", "panic: no host"},
		{"other", "FAIL", "ended without running it"},
	} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=TestExample/one")
		cmd.Env = append(os.Environ(), endVariable+"="+tt.end)
		b, err := cmd.CombinedOutput()
		out := string(b)
		if (err != nil) != (tt.verdict == "FAIL") || !strings.Contains(out, "\n--- "+tt.verdict+": TestExample ") ||
			strings.Count(out, ": TestExample (") != 1 || !strings.Contains(out, tt.message) {
			t.Errorf("%+v: %v:\n%s", tt, err, out)
		}
		if strings.Contains(out, "in part one") != (tt.end != "other") || strings.Contains(out, "in part two") {
			t.Errorf("%s: the wrong parts ran:\n%s", tt.end, out)
		}
	}
}
