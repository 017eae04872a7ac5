package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// check is a small .ci/run. Its functions stand in for the programs, and the test or target that FAILING names fails.
// The test that STOP names is interrupted.
const check = `set -euo pipefail
git() { echo "$COMMIT"; }
go() { printf 'TestA\nTestAB\nTestC\nTestLong\nok\n'; }
make() {
  local status=0
  for test in $(grep -oE 'Test\w+' <<<"$2"); do
    echo "ran $test"
    if [ "$test" = "$STOP" ]; then kill -TERM $$; return 143; fi
    if [ "$test" = "$FAILING" ]; then echo "--- FAIL: $test (1s)"; status=1; else echo "--- PASS: $test (1s)"; fi
  done
  if [ "$1" = "$FAILING" ]; then status=1; fi
  return $status
}
SHARES=2
. /dev/stdin
once lint make lint TestLint
EXCEPT=TestLong share mesh mesh . ./scenarios
on 2 long make mesh-alone TestLong
`

func TestCheckContinuesOnTheSameCommit(t *testing.T) {
	stages, dir := readFile("../../.ci/stages.sh"), t.TempDir()
	const all = "TestLint TestA TestAB TestC TestLong"
	for _, tt := range []struct {
		why, commit, k3s, failing, stop, ran string
		passes                               bool
	}{
		{"it is interrupted", "c1", "v1", "", "TestAB", "TestLint TestA TestAB", false},
		{"it continues", "c1", "v1", "", "", "TestAB TestC TestLong", true},
		{"nothing is left", "c1", "v1", "", "", "", true},
		{"another commit", "c2", "v1", "", "", all, true},
		{"another K3s", "c2", "v2", "", "", all, true},
		{"a stage fails after its tests", "c3", "v2", "mesh", "", "TestLint TestA TestAB TestC", false},
		{"that stage gets no retry", "c3", "v2", "", "", "", false},
		{"a test fails before an interruption", "c4", "v2", "TestA", "TestAB", "TestLint TestA TestAB", false},
		{"that test gets no retry", "c4", "v2", "", "", "", false},
	} {
		k3s := filepath.Join(dir, "k3s")
		if err := os.WriteFile(k3s, []byte(tt.k3s), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("bash", "-c", check)
		cmd.Env = append(os.Environ(), "turn=all", "KEEP_LOGS="+dir, "REAL_K3S="+k3s, "COMMIT="+tt.commit, "FAILING="+tt.failing, "STOP="+tt.stop)
		cmd.Stdin = strings.NewReader(stages)
		out, err := cmd.CombinedOutput()
		if ran := wordsAfter("ran ", string(out)); (err == nil) != tt.passes || ran != tt.ran {
			t.Errorf("%s: it ran %q, want %q: %v\n%s", tt.why, ran, tt.ran, err, out)
		}
	}
}

func TestEachTestHasOneTurn(t *testing.T) {
	for turn, want := range map[string]string{"0": "TestLint TestAB", "1": "TestLint TestA TestC", "2": "TestLint TestLong"} {
		cmd := exec.Command("bash", "-c", check)
		cmd.Env = append(os.Environ(), "turn="+turn, "KEEP_LOGS=", "FAILING=", "STOP=")
		cmd.Stdin = strings.NewReader(readFile("../../.ci/stages.sh"))
		out, err := cmd.CombinedOutput()
		if ran := wordsAfter("ran ", string(out)); err != nil || ran != want {
			t.Errorf("turn %s ran %q, want %q: %v\n%s", turn, ran, want, err, out)
		}
	}
}

// wordsAfter returns the next word of each line that has the prefix.
func wordsAfter(prefix, output string) string {
	var words []string
	for line := range strings.Lines(output) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			words = append(words, strings.Fields(rest)[0])
		}
	}
	return strings.Join(words, " ")
}
