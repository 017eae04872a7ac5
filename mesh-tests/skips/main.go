// Skips lists the skipped tests and the retries of a CI run. It fails on an unexpected skip.
//
//	go run ./mesh-tests/skips .ci/skips LOG...
//
// A log has the output of go test -v or -json. Its name, up to the first dot, is its stage.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: skips EXPECTED LOG...")
	}
	expected, unexpected := readFile(os.Args[1]), 0
	for _, path := range os.Args[2:] {
		stage, _, _ := strings.Cut(filepath.Base(path), ".")
		unexpected += report(os.Stdout, expected, stage, readFile(path))
	}
	if unexpected > 0 {
		log.Fatalf("Unexpected skips: %d. Give these tests what they lack, or extend %s.", unexpected, os.Args[1])
	}
}

func readFile(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return string(data)
}

// report prints the skips and retries of one log, and counts the unexpected skips.
func report(w io.Writer, expected, stage, output string) (unexpected int) {
	skips, retries := parse(output)
	for _, reason := range slices.Sorted(maps.Keys(skips)) {
		verdict := "skip"
		if !isExpected(expected, stage, reason) {
			verdict = "UNEXPECTED SKIP"
			unexpected += len(skips[reason])
		}
		fmt.Fprintf(w, "%s: %s: %s\n    %s\n", stage, verdict, reason, strings.Join(skips[reason], "\n    "))
	}
	for _, retry := range retries {
		fmt.Fprintf(w, "%s: retry: %s\n", stage, retry)
	}
	return unexpected
}

// isExpected looks for a part of the reason in the sections that name the stage.
func isExpected(expected, stage, reason string) bool {
	applies := false
	for line := range strings.Lines(expected) {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			applies = slices.Contains(strings.Fields(strings.Trim(line, "[]")), stage)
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

// parse returns the skipped tests by reason, and the retries. The reason is a test's last message.
func parse(output string) (skips map[string][]string, retries []string) {
	type test struct{ Package, Test string }
	var event struct {
		test
		Output string
	}
	skips, last := map[string][]string{}, map[test]string{}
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
			skips[reason] = append(skips[reason], m[1])
		}
		if _, why, found := strings.Cut(line, "DISTURBED: "); found {
			retries = append(retries, strings.TrimSpace(event.Test+" "+why))
		}
	}
	return skips, retries
}
