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

func (s selection) hasPackage(pkg string) bool {
	parent, below := strings.CutSuffix(s.pkg, "/...")
	return pkg == parent || below && strings.HasPrefix(pkg, parent+"/")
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
	makeCall    = regexp.MustCompile(`(?m)^[^#\n]* make (.*)`)
	goTestCall  = regexp.MustCompile(`go test [^;\n]*-run (?:'([^']*)'|(\S+))([^;\n]*)`)
	skipArg     = regexp.MustCompile(` -skip '([^']*)'`)
	packageArg  = regexp.MustCompile(` \./(\S+)`)
	realK3sCall = regexp.MustCompile(`real-k3s\.sh '([^']*)'`)
	realK3sList = regexp.MustCompile(`go test -list '([^']*)'`)
)

func joinLines(text string) string { return strings.ReplaceAll(text, "\\\n", " ") }

// readMakeCalls returns the arguments of each make in the gate and the parts.
func readMakeCalls(root string) (calls []string) {
	for _, file := range []string{".ci/run", ".ci/parts"} {
		for _, m := range makeCall.FindAllStringSubmatch(joinLines(readFile(filepath.Join(root, file))), -1) {
			calls = append(calls, m[1])
		}
	}
	return calls
}

// selectionsOf asks make which tests a call of it would select. It leaves out runs of all packages, as in make slow,
// because the tests of the labs skip there.
func selectionsOf(root, call string) (all []selection, err error) {
	cmd := exec.Command("bash", "-c", "unset MAKEFLAGS RUN TESTS EXCEPT K3S_BIN; seed=1 k3s=k3s; make -n "+call)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("make -n %s: %w: %s", call, err, out)
	}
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
	recipes := joinLines(string(out))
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
	return all, nil
}

// readSelections returns what the gate and all parts select.
func readSelections(root string) (all []selection, err error) {
	for _, call := range readMakeCalls(root) {
		more, err := selectionsOf(root, call)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}
