package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// selection is a go test -run PATTERN PACKAGE that a stage of the gate or a part runs.
type selection struct {
	// pkg is an import path, and may end in /...
	pkg string
	// A test has to match all patterns.
	patterns []*regexp.Regexp
	// skip is the pattern of go test -skip, or nil.
	skip *regexp.Regexp
}

func (s selection) hasPackage(pkg string) bool { return matchesPath(s.pkg, pkg) }

// matchesPath reads a pattern as the go command does: a/... is a and all below it.
func matchesPath(pattern, path string) bool {
	parent, below := strings.CutSuffix(pattern, "/...")
	return path == parent || below && strings.HasPrefix(path, parent+"/")
}

// selects reports whether it runs a test, or the top-level test of a subtest.
func (s selection) selects(t test) bool {
	name, _, _ := strings.Cut(t.Test, "/")
	if s.skip != nil && s.skip.MatchString(name) {
		return false
	}
	for _, pattern := range s.patterns {
		if !pattern.MatchString(name) {
			return false
		}
	}
	return s.hasPackage(t.Package)
}

func isSelected(selections []selection, t test) bool {
	return slices.ContainsFunc(selections, func(s selection) bool { return s.selects(t) })
}

var (
	makeCall    = regexp.MustCompile(`^(\w\S*) +(\S*).*\bmake (.*)`)
	goTestCall  = regexp.MustCompile(`go test [^;\n]*-run (?:'([^']*)'|(\S+))([^;\n]*)`)
	skipArg     = regexp.MustCompile(` -skip '([^']*)'`)
	packageArg  = regexp.MustCompile(` \./(\S+)`)
	realK3sCall = regexp.MustCompile(`real-k3s\.sh '([^']*)'`)
	realK3sList = regexp.MustCompile(`go test -list '([^']*)'`)
)

func joinLines(text string) string { return strings.ReplaceAll(text, "\\\n", " ") }

// job is a stage of the gate or a part that calls make.
type job struct {
	name       string
	isGate     bool
	about      []string // the directories in a part's heading
	call       string   // the arguments of make
	recipes    string   // what make would run
	selections []selection
}

func (j job) runs(t labelledTest) bool { return isSelected(j.selections, t.test) }

// readJobs returns the stages of the gate, and then the parts.
func readJobs(root string) (jobs []job, err error) {
	for _, file := range []string{".ci/run", ".ci/parts"} {
		var about []string
		for line := range strings.Lines(joinLines(readFile(filepath.Join(root, file)))) {
			if file == ".ci/parts" && strings.HasPrefix(line, "[") {
				about = strings.Fields(strings.Trim(line, "[]\n"))
			}
			m := makeCall.FindStringSubmatch(line)
			if m == nil {
				continue
			}
			j := job{name: m[1], about: about, call: m[3]}
			if file == ".ci/run" {
				j.name, j.isGate = m[2], true
			}
			if j.recipes, err = recipesOf(root, j.call); err != nil {
				return nil, err
			}
			j.selections = selectionsOf(root, j.recipes)
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}

// recipesOf asks make what a call of it would run.
func recipesOf(root, call string) (string, error) {
	cmd := exec.Command("bash", "-c", "unset MAKEFLAGS RUN TESTS EXCEPT LABEL EXCEPT_LABEL K3S_BIN; seed=1 k3s=k3s; make -n "+call)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("make -n %s: %w: %s", call, err, out)
	}
	return joinLines(string(out)), nil
}

// selectionsOf finds the tests that recipes select. It leaves out runs of all packages, as in make slow, because the
// tests of the labs skip there.
func selectionsOf(root, recipes string) (all []selection) {
	add := func(command, folder string, patterns ...string) {
		s := selection{pkg: "suffrage/" + folder}
		if skip := skipArg.FindStringSubmatch(command); skip != nil {
			s.skip = regexp.MustCompile(skip[1])
		}
		for _, pattern := range patterns {
			s.patterns = append(s.patterns, regexp.MustCompile(pattern))
		}
		all = append(all, s)
	}
	for _, m := range goTestCall.FindAllStringSubmatch(recipes, -1) {
		for _, folder := range packageArg.FindAllStringSubmatch(m[3], -1) {
			add(m[0], folder[1], m[1]+m[2])
		}
	}
	if m := realK3sCall.FindStringSubmatch(recipes); m != nil {
		booted := realK3sList.FindStringSubmatch(readFile(filepath.Join(root, "mesh-tests/real-k3s.sh")))
		add(m[0], "internal/k3s/k3sconfig", m[1])
		add(m[0], "mesh-tests/k3s", m[1])
		add(m[0], "mesh-tests/systemd", m[1], booted[1])
	}
	return all
}

var testHead = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\).*\n(?:\tpart\.In\((.*)\))?`)

// labelledTest is a top-level test, with the labels of its first line.
type labelledTest struct {
	test
	labels []string
}

// testsOf reads the tests of a file. Its path is relative to the root.
func testsOf(root, file string) (tests []labelledTest) {
	for _, m := range testHead.FindAllStringSubmatch(readFile(filepath.Join(root, file)), -1) {
		labels := strings.Fields(strings.NewReplacer("part.", "", ",", "").Replace(m[2]))
		tests = append(tests, labelledTest{test{"suffrage/" + filepath.Dir(file), m[1]}, labels})
	}
	return tests
}
