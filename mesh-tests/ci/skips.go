package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// checkSkips lists the skipped tests and the retries. It fails on a skip, unless another stage or part runs that test,
// or .ci/skips expects it. A log has the output of go test -v or -json. Its name, up to the first dot, is its stage.
func checkSkips(logs []string) error {
	jobs, err := readJobs(".")
	if err != nil {
		return err
	}
	var selections []selection
	for _, j := range jobs {
		selections = append(selections, j.selections...)
	}
	expected, unexpected := readFile(".ci/skips"), 0
	for _, path := range logs {
		stage, _, _ := strings.Cut(filepath.Base(path), ".")
		unexpected += report(os.Stdout, expected, selections, stage, readFile(path))
	}
	if unexpected > 0 {
		return fmt.Errorf("unexpected skips: %d. Give these tests what they lack, put them in a part, or extend .ci/skips", unexpected)
	}
	return nil
}

// report prints the skips and retries of one log, and counts the unexpected skips. Only the JSON of make slow names
// packages, so a selection never excuses a skip in a lab.
func report(w io.Writer, expected string, selections []selection, stage, output string) (unexpected int) {
	skips, retries := parse(output)
	for _, reason := range slices.Sorted(maps.Keys(skips)) {
		var names []string
		for _, t := range skips[reason] {
			if !isSelected(selections, t) {
				names = append(names, t.Test)
			}
		}
		if len(names) == 0 {
			continue
		}
		verdict := "skip"
		if !isExpected(expected, stage, reason) {
			verdict = "UNEXPECTED SKIP"
			unexpected += len(names)
		}
		fmt.Fprintf(w, "%s: %s: %s\n    %s\n", stage, verdict, reason, strings.Join(names, "\n    "))
	}
	for _, retry := range retries {
		fmt.Fprintf(w, "%s: retry: %s\n", stage, retry)
	}
	return unexpected
}

// isExpected looks for a part of the reason in the sections whose heading matches the stage.
func isExpected(expected, stage, reason string) bool {
	applies := false
	for line := range strings.Lines(expected) {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			applies = slices.ContainsFunc(strings.Fields(strings.Trim(line, "[]")), func(pattern string) bool {
				matches, _ := filepath.Match(pattern, stage)
				return matches
			})
		case applies && strings.Contains(reason, line):
			return true
		}
	}
	return false
}

var (
	testLine = regexp.MustCompile(`^=== (RUN|CONT|NAME) +(\S+)`)
	logLine  = regexp.MustCompile(`^ +\S+\.go:\d+: (.*)`)
	skipLine = regexp.MustCompile(`^ *--- SKIP: (\S+)`)
)

type test struct{ Package, Test string }

// parse returns the skipped tests by reason, and the retries. The reason is a test's last message.
func parse(output string) (skips map[string][]test, retries []string) {
	var event struct {
		test
		Output string
	}
	skips, last := map[string][]test{}, map[test]string{}
	for line := range strings.Lines(output) {
		if event.Output = ""; json.Unmarshal([]byte(line), &event) == nil {
			line = event.Output
		}
		if m := testLine.FindStringSubmatch(line); m != nil {
			if event.Test = m[2]; m[1] == "RUN" {
				delete(last, event.test)
			}
		} else if m := logLine.FindStringSubmatch(line); m != nil {
			last[event.test] = m[1]
		} else if m := skipLine.FindStringSubmatch(line); m != nil {
			reason, found := last[test{event.Package, m[1]}]
			if !found && strings.HasPrefix(m[1], event.Test+"/") { // package apart relays its messages as its parent's
				reason = last[event.test]
			}
			skips[reason] = append(skips[reason], test{event.Package, m[1]})
		}
		if _, why, found := strings.Cut(line, "DISTURBED: "); found {
			retries = append(retries, strings.TrimSpace(event.Test+" "+why))
		}
	}
	return skips, retries
}
