package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const root = "../.."

// sharedSuites are shared out among several parts, so each of their tests needs a label.
var sharedSuites = []string{"suffrage/mesh-tests/k3s", "suffrage/mesh-tests/scenarios", "suffrage/mesh-tests/systemd"}

// make slow runs the tests outside the labs. If one skips there, the gate's last stage looks for it in the same selections.
func TestEveryTestIsInTheGateOrInAPart(t *testing.T) {
	jobs, tests := mustReadJobs(t), allTests(t)
	var all, labs []selection
	for _, j := range jobs {
		all = append(all, j.selections...)
		if j.name != "lint" { // its packages are no labs, so make slow runs their other tests
			labs = append(labs, j.selections...)
		}
		for _, s := range j.selections {
			if !slices.ContainsFunc(tests, func(test labelledTest) bool { return s.hasPackage(test.Package) }) {
				t.Errorf("%s runs %s, which has no tests", j.name, s.pkg)
			}
		}
		if regexp.MustCompile(`\b(RUN|TESTS|EXCEPT)=`).MatchString(j.call) {
			t.Errorf("%s selects tests by name: give them a label of mesh-tests/part, and use LABEL", j.name)
		}
		if j.selections != nil && !slices.ContainsFunc(tests, j.runs) {
			t.Errorf("%s runs no test: make %s", j.name, j.call)
		}
	}
	tests = slices.DeleteFunc(tests, func(test labelledTest) bool {
		return !strings.HasPrefix(test.Package, "suffrage/mesh-tests/") ||
			!slices.ContainsFunc(labs, func(s selection) bool { return s.hasPackage(test.Package) })
	})
	if len(tests) < 150 {
		t.Errorf("only %d tests of labs were found", len(tests))
	}
	for _, test := range tests {
		if len(test.labels) == 0 && slices.Contains(sharedSuites, test.Package) {
			t.Errorf("%s of %s names no part: begin it with part.In and a label of mesh-tests/part", test.Test, test.Package)
		} else if !isSelected(all, test.test) {
			t.Errorf("nothing runs %s of %s: see \"Add a lab test\" in mesh-tests/README.md", test.Test, test.Package)
		}
	}
}

// make selects by name. So a label could name a part that runs another suite, or bring in a namesake from another package.
func TestLabelsSayWhoRunsATest(t *testing.T) {
	jobs, tests := mustReadJobs(t), allTests(t)
	labels := strings.Fields(joinMatches(`(?m)^\t([A-Z]\w*)`, readFile(root+"/mesh-tests/part/part.go")))
	usesLabels := map[string]bool{}
	for _, test := range tests {
		for _, label := range test.labels {
			usesLabels[test.Package] = true
			if !slices.Contains(labels, label) {
				t.Errorf("%s of %s has the label %s, which mesh-tests/part lacks", test.Test, test.Package, label)
			}
		}
	}
	for _, label := range labels {
		i := slices.IndexFunc(jobs, func(j job) bool { return j.hasLabel(label) })
		if i < 0 {
			t.Errorf("no part has the name of the label %s: add one to .ci/parts, or delete the label", label)
			continue
		}
		if !slices.ContainsFunc(tests, func(test labelledTest) bool { return slices.Contains(test.labels, label) }) {
			t.Errorf("no test has the label %s", label)
		}
		j := jobs[i]
		for _, test := range tests {
			switch labelled := slices.Contains(test.labels, label); {
			case labelled && !j.runs(test):
				t.Errorf("%s of %s has the label %s, but make %s does not run it: see mesh-tests/part", test.Test, test.Package, label, j.call)
			case !labelled && j.runs(test) && usesLabels[test.Package]:
				t.Errorf("%s of %s lacks the label %s, but make %s runs it: label or rename it", test.Test, test.Package, label, j.call)
			}
		}
	}
}

func (j job) hasLabel(label string) bool {
	name := strings.ReplaceAll(j.name, "-", "")
	if j.isGate {
		name = "gate" + name
	}
	return strings.EqualFold(name, label)
}

// readJobsOnce saves time: it calls make for each job.
var readJobsOnce = sync.OnceValues(func() ([]job, error) { return readJobs(root) })

func mustReadJobs(t *testing.T) []job {
	t.Helper()
	jobs, err := readJobsOnce()
	if err != nil {
		t.Fatal(err)
	}
	return jobs
}

// allTests returns the tests of the whole tree. It fails on a label that make would not find.
func allTests(t *testing.T) (all []labelledTest) {
	t.Helper()
	labelCall := regexp.MustCompile(`(?m)^\s*part\.In\(`)
	err := fs.WalkDir(os.DirFS(root), ".", func(file string, _ fs.DirEntry, err error) error {
		if file == "bin" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		tests := testsOf(root, file)
		all = append(all, tests...)
		tests = slices.DeleteFunc(tests, func(test labelledTest) bool { return len(test.labels) == 0 })
		if len(labelCall.FindAllString(readFile(filepath.Join(root, file)), -1)) != len(tests) {
			t.Errorf("%s: part.In must be the whole first line of a top-level test", file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestUnknownLabelStopsMake(t *testing.T) {
	for _, label := range []string{"Hosts", "hosts-units"} {
		if _, err := recipesOf(root, "systemd LABEL="+label); err == nil || !strings.Contains(err.Error(), "No test has the label "+label) {
			t.Errorf("LABEL=%s: %v", label, err)
		}
	}
}

func TestSelectionsOf(t *testing.T) {
	for _, tt := range []struct {
		call, folder, test string
		want               bool
	}{
		{"systemd TESTS='TestFence TestSwap'", "mesh-tests/systemd", "TestSwap/undone", true},
		{"systemd TESTS='TestFence TestSwap'", "mesh-tests/systemd", "TestFenceBeforeARestart", false},
		{"systemd TESTS=TestSwap", "mesh-tests/k3s", "TestSwap", false},
		{"systemd LABEL=HostsK3s", "mesh-tests/systemd", "TestK3sRestore", true},
		{"systemd LABEL=RealK3sHosts", "mesh-tests/systemd", "TestK3sRestore", true},
		{"systemd LABEL=RealK3sHosts", "mesh-tests/systemd", "TestK3sPages", false},
		{"fleet", "mesh-tests/loopback", "TestFleetLeads", true},
		{"fleet", "cmd/suffrage", "TestMisnamed", false},
		{"fleet EXCEPT=TestSwap", "mesh-tests/loopback", "TestSwap", false},
		{"fleet EXCEPT=TestSwap", "mesh-tests/loopback", "TestSwapFaults", true},
		{"fleet EXCEPT_LABEL=GateSwap", "mesh-tests/loopback", "TestSwapFaults", false},
		{"fleet EXCEPT_LABEL=GateSwap", "mesh-tests/loopback", "TestSwap", true},
		{"k3s-test EXCEPT=TestMission", "mesh-tests/k3s", "TestMission", false},
		{"k3s-test", "mesh-tests/k3s/double", "TestToken", true},
		{"k3s-test K3S_BIN=$k3s TESTS='TestPods TestSwap'", "mesh-tests/systemd", "TestPods", true},
		{"k3s-test K3S_BIN=$k3s TESTS='TestPods TestSwap'", "mesh-tests/systemd", "TestSwap", false},
		{"slow", "mesh-tests/loopback", "TestFleetLeads", false},
	} {
		recipes, err := recipesOf(root, tt.call)
		if got := isSelected(selectionsOf(root, recipes), test{"suffrage/" + tt.folder, tt.test}); err != nil || got != tt.want {
			t.Errorf("make %s selects %s of %s: %v, want %v (%v)", tt.call, tt.test, tt.folder, got, tt.want, err)
		}
	}
}
