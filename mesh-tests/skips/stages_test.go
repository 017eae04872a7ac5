package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// check is a small .ci/run. Its functions stand in for the programs, and the test or target that FAILING names fails.
const check = `set -euo pipefail
git() { echo "$COMMIT"; }
go() { printf 'TestA\nTestAB\nTestC\nok\n'; }
make() {
  local status=0
  for test in $(grep -oE 'Test\w+' <<<"$2"); do
    echo "ran $test"
    if [ "$test" = "$FAILING" ]; then echo "--- FAIL: $test (1s)"; status=1; else echo "--- PASS: $test (1s)"; fi
  done
  if [ "$1" = "$FAILING" ]; then printf 'FAIL\tpackage\n'; status=1; fi
  return $status
}
TURNS=8 turn=all
. /dev/stdin
once lint make lint TestLint
share mesh mesh . ./scenarios
on 3 page make page TestPage
list_earlier_failures
`

func TestCheckContinuesOnTheSameCommit(t *testing.T) {
	stages, dir := readFile("../../.ci/stages.sh"), t.TempDir()
	const all = "TestLint TestA TestAB TestC TestPage"
	for _, tt := range []struct{ why, commit, k3s, failing, ran, listed string }{
		{"a stage fails", "c1", "v1", "TestLint", "TestLint", ""},
		{"a test fails", "c1", "v1", "TestA", "TestLint TestA TestAB TestC", ""},
		{"it continues", "c1", "v1", "", "TestA TestPage", "TestLint TestA"},
		{"nothing is left", "c1", "v1", "", "", "TestLint TestA"},
		{"another commit", "c2", "v1", "", all, ""},
		{"another K3s", "c2", "v2", "", all, ""},
		{"a package fails after its tests", "c3", "v2", "mesh", "TestLint TestA TestAB TestC", ""},
		{"none of them counts", "c3", "v2", "", "TestA TestAB TestC TestPage", ""},
	} {
		k3s := filepath.Join(dir, "k3s")
		if err := os.WriteFile(k3s, []byte(tt.k3s), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("bash", "-c", check)
		cmd.Env = append(os.Environ(), "KEEP_LOGS="+dir, "REAL_K3S="+k3s, "COMMIT="+tt.commit, "FAILING="+tt.failing)
		cmd.Stdin = strings.NewReader(stages)
		out, err := cmd.CombinedOutput()
		_, end, _ := strings.Cut(string(out), "An earlier run failed")
		ran, listed := wordsAfter("ran ", string(out)), wordsAfter("--- FAIL: ", end)
		if (err != nil) != (tt.failing != "") || ran != tt.ran || listed != tt.listed {
			t.Errorf("%s: it ran %q and listed %q, want %q and %q: %v\n%s", tt.why, ran, listed, tt.ran, tt.listed, err, out)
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
