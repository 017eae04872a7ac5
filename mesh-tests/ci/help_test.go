package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestMakeHelpListsEveryTarget(t *testing.T) {
	out, err := exec.Command("make", "-s", "--no-print-directory", "-C", root, "help").Output()
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(joinMatches(`(?m)^make (\S+) +\S`, string(out)))
	rules := readFile(root+"/Makefile") + readFile(root+"/mesh-tests/labs.mk")
	phony := strings.Fields(joinMatches(`(?m)^\.PHONY:(.*)`, rules))
	targets := strings.Fields(joinMatches(`(?m)^(\w[\w -]*):(?: |$)`, rules))
	if !slices.Contains(targets, "demo") {
		t.Fatalf("the Makefile's targets were not found: %q", targets)
	}
	for _, target := range targets {
		if !slices.Contains(listed, target) {
			t.Errorf("make help lacks %s: add '## what it does' to its rule", target)
		}
		if !slices.Contains(phony, target) {
			t.Errorf("a file named %s would disable that target: add it to .PHONY", target)
		}
	}
	for line := range strings.SplitSeq(string(out), "\n") {
		if len(line) > 80 {
			t.Errorf("longer than 80 columns: %s", line)
		}
	}
}
