package apart

import (
	"os"
	"os/exec"
	"testing"

	"suffrage/mesh-tests/scripted"
)

// RanScripted is Run for a test whose fleet is on loopback. It returns false in the new process. There
// SUFFRAGE_BIN names the lab program, and all agents that the test starts follow the script.
//
// Without a lab program it skips the test.
func RanScripted(t *testing.T, script scripted.Script) bool {
	t.Helper()
	return ranScripted(t, script, Run)
}

// RanScriptedAlone is RanScripted for a test that other fleets would starve.
func RanScriptedAlone(t *testing.T, script scripted.Script) bool {
	t.Helper()
	return ranScripted(t, script, RunAlone)
}

func ranScripted(t *testing.T, script scripted.Script, run func(*testing.T, func(*exec.Cmd))) bool {
	t.Helper()
	program := os.Getenv(scripted.ProgramVariable)
	if program == "" {
		t.Skip("SKIPPED: it needs the lab program: make fleet, make kube-test or make k3s-test runs it")
	}
	if !Inside() {
		run(t, func(*exec.Cmd) {})
		return true
	}
	file, err := scripted.Create(t.TempDir(), script)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("SUFFRAGE_BIN", program)
	t.Setenv(scripted.Variable, file.Path)
	t.Setenv("GOMAXPROCS", "1") // with one thread each, the processes waste less time on waking up
	return false
}
