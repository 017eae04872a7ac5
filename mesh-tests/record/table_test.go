package record

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRunsAreCounted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "runs.jsonl")
	for _, r := range []Run{
		{Scenario: "TestB", Passed: true, Seconds: 60, Acknowledged: 100, Gap: 0.5, Well: 12, Faults: []string{"a cut", "healed"}},
		{Scenario: "TestA", Passed: true, Seconds: 30, Acknowledged: 10, Gap: 1},
		{Scenario: "TestB", Seconds: 400, Acknowledged: 7, Gap: 99, Failed: "never: well"},
		{Scenario: "TestB", Passed: true, Seconds: 50, Acknowledged: 100, Gap: 2, Well: 8, Faults: []string{"a cut", "healed"}},
	} {
		if err := Append(file, r); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	runs, err := Read(f)
	if err != nil {
		t.Fatal(err)
	}
	const want = `| test | runs | failed | longest gap | longest recovery |
| --- | --- | --- | --- | --- |
| ` + "`TestA`" + ` | 1 | 0 | 1.00 s | – |
| ` + "`TestB`" + ` | 3 | 1 | 2.00 s | 12 s |
| all | 4 | 1 | 2.00 s | 12 s |

These runs made 4 faults, and clients wrote 217 times. The median gap is 1.00 s, and the median recovery 8.00 s.
`
	if got := Table(runs); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestReadNamesTheLine(t *testing.T) {
	for _, text := range []string{"{}", "x", `{"scenario":"a"} {}`} {
		if _, err := Read(strings.NewReader(`{"scenario":"a"}` + "\n" + text)); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestTable prints the table of the files with runs that are named after -args.
func TestTable(t *testing.T) {
	for _, file := range flag.Args() {
		t.Logf("%s\n%s", file, Table(readRuns(t, file)))
	}
}

func readRuns(t *testing.T, file string) []Run {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	runs, err := Read(f)
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return runs
}
