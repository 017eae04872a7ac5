package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// gateStandIns replace the programs that .ci/run calls. The stage that FAILING names fails.
const gateStandIns = `
require_root() { :; }
go() { :; }
make() { [ "$TEST_LOG" != "$PWD/$logs/$FAILING" ]; }
as_user() { "$@"; }
install_tools() { :; }
check_skips() { echo "checked $*"; }
`

func TestGateRunsEachStageInOneHalf(t *testing.T) {
	const (
		all  = "tools modules build lint demo test slow lease-race swap mission hosts lives last-release skips"
		code = "tools modules build lint demo test last-release skips"
		labs = "tools modules build slow lease-race swap mission hosts lives skips"
	)
	for _, tt := range []struct {
		args, failing, stages, says string
		code                        int
	}{
		{"", "", all, "The gate has passed.", 0},
		{"code", "", code, "The half code of the gate has passed.", 0},
		{"labs", "", labs, "The half labs of the gate has passed.", 0},
		{"", "lint", all, "The gate has failed: lint.", 1},
		{"", "hosts", all, "The gate has failed: hosts.", 1},
		{"code", "last-release", code, "The gate has failed: last-release.", 1},
		{"labs", "swap", labs, "The gate has failed: swap.", 1},
		{"labs", "build", "tools modules build", "FAILED: build.", 1},
		{"lab", "", "", "has no half 'lab'", 2},
		{"code labs", "", "", "has no half 'code labs'", 2},
	} {
		clone := t.TempDir()
		if err := os.CopyFS(clone, fstest.MapFS{
			".ci/run":       {Data: []byte(readFile(root + "/.ci/run"))},
			".ci/stages.sh": {Data: []byte(readFile(root+"/.ci/stages.sh") + gateStandIns)},
		}); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("bash", append([]string{filepath.Join(clone, ".ci/run")}, strings.Fields(tt.args)...)...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "FAILING=" + tt.failing}
		output, _ := cmd.CombinedOutput() // the exit code tells
		out := string(output)

		stages := joinMatches(`(?m)^=== ([\w-]+)$`, out)
		if code := cmd.ProcessState.ExitCode(); code != tt.code || stages != tt.stages || !strings.Contains(out, tt.says) {
			t.Errorf(".ci/run %s: exit code %d after %q, want %d and %q after %q:\n%s", tt.args, code, stages, tt.code, tt.says, tt.stages, out)
		}
		checked := joinMatches(`bin/logs/([\w-]+)\.log`, joinMatches(`checked (.*)`, out))
		if earlier, found := strings.CutSuffix(stages, " skips"); found && checked != earlier {
			t.Errorf(".ci/run %s looks for skips in %q, want %q", tt.args, checked, earlier)
		}
	}
}
