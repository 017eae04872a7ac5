package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"suffrage/mesh-tests/loopback"
)

// ansibleVariable names ansible-playbook; make fleet sets it.
const ansibleVariable = "SUFFRAGE_ANSIBLE"

// TestDocsOneByOne runs the script and the play of deploy/examples/one-by-one. The work is to ask which
// host is down. TestTurns in mesh-tests/systemd has the unit.
func TestDocsOneByOne(t *testing.T) {
	loopback.InFull(t)
	c := newPlainEtcd(t)
	dir, program := t.TempDir(), loopback.Program(t)
	work := filepath.Join(dir, "work")
	for name, script := range map[string]string{
		"suffrage": fmt.Sprintf("exec %s \"$@\" --config %s", program, c.settings),
		"ssh":      `shift; eval "$1"`,
		"work":     fmt.Sprintf("suffrage status >> %s/seen", dir),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	inTurn := func(name string, args ...string) {
		t.Helper()
		_ = os.Remove(filepath.Join(dir, "seen"))
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir = "../../deploy/examples/one-by-one"
		cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "HOME="+dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		var down []string
		for _, m := range regexp.MustCompile(`(\S+) is in maintenance`).FindAllStringSubmatch(contentOf(t, filepath.Join(dir, "seen")), -1) {
			down = append(down, m[1])
		}
		if got := strings.Join(down, " "); got != "h1 h2 h3" {
			t.Errorf("%s: while it worked these were down: %s", name, got)
		}
	}
	inTurn("./one-by-one.sh", work, "h1", "h2", "h3")
	ansible := os.Getenv(ansibleVariable)
	if ansible == "" {
		t.Skipf("SKIPPED: %s names no ansible-playbook: make fleet fetches one", ansibleVariable)
	}
	inTurn(ansible, "-i", "h1,h2,h3", "-c", "local", "-e", "ansible_python_interpreter="+filepath.Join(filepath.Dir(ansible), "python3"), "-e", "work="+work, "one-by-one.yml")
}
