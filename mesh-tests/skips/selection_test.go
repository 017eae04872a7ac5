package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// make slow runs the tests outside the labs. If one skips there, the gate's last stage looks for it in the same selections.
func TestEveryTestIsInTheGateOrInAPart(t *testing.T) {
	var all, labs []selection
	for _, call := range readMakeCalls(root) {
		selections, err := selectionsOf(root, call)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, selections...)
		if call != "lint" { // its packages are no labs, so make slow runs their other tests
			labs = append(labs, selections...)
		}
		tests := testsBeside(t, selections)
		selecting, _, _ := strings.Cut(call, " EXCEPT=")
		for _, name := range regexp.MustCompile(`\bTest\w+`).FindAllString(selecting, -1) {
			if !slices.ContainsFunc(tests, func(test test) bool { return test.Test == name && isSelected(selections, test) }) {
				t.Errorf("make %s: this target has no %s", strings.Join(strings.Fields(call), " "), name)
			}
		}
	}
	labs = slices.DeleteFunc(labs, func(s selection) bool { return !strings.HasPrefix(s.pkg, "suffrage/mesh-tests/") })
	tests := testsBeside(t, labs)
	if len(tests) < 150 {
		t.Errorf("only %d tests of labs were found", len(tests))
	}
	for _, test := range tests {
		if !isSelected(all, test) {
			t.Errorf("nothing runs %s of %s: add it to a part in .ci/parts", test.Test, test.Package)
		}
	}
}

// testsBeside returns all tests of the packages that the selections name.
func testsBeside(t *testing.T, selections []selection) (tests []test) {
	seen := map[string]bool{}
	for _, s := range selections {
		pkg := strings.TrimSuffix(s.pkg, "/...")
		if seen[pkg] {
			continue
		}
		seen[pkg] = true
		files, err := filepath.Glob(filepath.Join(root, strings.TrimPrefix(pkg, "suffrage"), "*_test.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s has no tests: %v", pkg, err)
		}
		for _, file := range files {
			for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`).FindAllStringSubmatch(readFile(file), -1) {
				tests = append(tests, test{pkg, m[1]})
			}
		}
	}
	return tests
}

func TestSelectionsOf(t *testing.T) {
	for _, tt := range []struct {
		call, folder, test string
		want               bool
	}{
		{"systemd TESTS='TestFence TestSwap'", "mesh-tests/systemd", "TestSwap/undone", true},
		{"systemd TESTS='TestFence TestSwap'", "mesh-tests/systemd", "TestFenceBeforeARestart", false},
		{"systemd TESTS=TestSwap", "mesh-tests/k3s", "TestSwap", false},
		{"fleet", "cmd/suffrage", "TestFleetLeads", true},
		{"fleet", "cmd/suffrage", "TestMisnamed", false},
		{"fleet EXCEPT=TestSwap", "cmd/suffrage", "TestSwap", false},
		{"fleet EXCEPT=TestSwap", "cmd/suffrage", "TestSwapFaults", true},
		{"k3s-test EXCEPT=TestMission", "mesh-tests/k3s", "TestMission", false},
		{"k3s-test", "mesh-tests/k3s/double", "TestToken", true},
		{"k3s-test K3S_BIN=$k3s TESTS='TestPods TestSwap'", "mesh-tests/systemd", "TestPods", true},
		{"k3s-test K3S_BIN=$k3s TESTS='TestPods TestSwap'", "mesh-tests/systemd", "TestSwap", false},
		{"slow", "cmd/suffrage", "TestFleetLeads", false},
	} {
		selections, err := selectionsOf(root, tt.call)
		if got := isSelected(selections, test{"suffrage/" + tt.folder, tt.test}); err != nil || got != tt.want {
			t.Errorf("make %s selects %s of %s: %v, want %v (%v)", tt.call, tt.test, tt.folder, got, tt.want, err)
		}
	}
}
