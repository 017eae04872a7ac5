package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	const expected = "# root\n[te* slow]\nmake mesh\n\n[mesh]\nroot\n"
	const want = `test: UNEXPECTED SKIP: needs root
    TestB/disk
test: skip: run make mesh
    TestA
test: retry: TestA an election
`
	for format, output := range map[string]string{
		"verbose": `=== RUN   TestA
    a_test.go:1: DISTURBED: an election
=== RUN   TestB/disk
    b_test.go:2: needs root
=== NAME  TestA
    a_test.go:3: run make mesh
--- PASS: TestB (0.00s)
    --- SKIP: TestB/disk (0.00s)
--- SKIP: TestA (0.00s)
`,
		"json": `{"Package":"a","Test":"TestA","Output":"    a_test.go:1: DISTURBED: an election\n"}
{"Package":"a","Test":"TestA","Output":"    a_test.go:3: run make mesh\n"}
{"Package":"b","Test":"TestA","Output":"    a_test.go:3: another package\n"}
{"Package":"b","Test":"TestB/disk","Output":"    b_test.go:2: needs root\n"}
{"Package":"b","Test":"TestB/disk","Output":"--- SKIP: TestB/disk (0.00s)\n"}
{"Package":"b","Test":"TestB/disk","Action":"skip"}
{"Package":"a","Test":"TestA","Output":"--- SKIP: TestA (0.00s)\n"}
`,
	} {
		var got strings.Builder
		if n := report(&got, expected, nil, "test", output); n != 1 || got.String() != want {
			t.Errorf("%s: %d unexpected, want 1:\n%s", format, n, &got)
		}
	}
	if isExpected(expected, "test", "") {
		t.Error("a skip without a reason is expected")
	}
}

func TestSkipIsExcusedOnlyIfAPartRunsThatTest(t *testing.T) {
	const output = `{"Package":"a","Test":"TestA","Output":"--- SKIP: TestA (0.00s)\n"}
{"Package":"a","Test":"TestLost","Output":"--- SKIP: TestLost (0.00s)\n"}
`
	part := []selection{{pkg: "a", patterns: []*regexp.Regexp{regexp.MustCompile("TestA")}}}
	var got strings.Builder
	if n := report(&got, "", part, "slow", output); n != 1 || got.String() != "slow: UNEXPECTED SKIP: \n    TestLost\n" {
		t.Errorf("%d unexpected, want TestLost:\n%s", n, &got)
	}
	if n := report(&got, "", part, "part", "--- SKIP: TestA (0.00s)\n"); n != 1 {
		t.Error("the part may skip its own test")
	}
}

func TestRelayedSubtestKeepsItsReason(t *testing.T) {
	skips, _ := parse(`=== CONT  TestA
    === RUN   TestA/long
    a_test.go:1: make slow runs it
    --- SKIP: TestA/long (0.00s)
`)
	if got := skips["make slow runs it"]; len(skips) != 1 || len(got) != 1 || got[0].Test != "TestA/long" {
		t.Errorf("%q", skips)
	}
}
