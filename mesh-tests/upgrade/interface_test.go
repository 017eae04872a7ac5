package upgrade

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// gone has what was released and is given up on purpose, each with the reason. The key is
// the name as the failing test prints it.
var gone = map[string]string{
	"GET /v1/address": "the last release does not ask for it",
	"internal/service/agent.addressSupport json quiet": "the answer to GET /v1/address",

	"internal/service/agent peer": "a filter of GET /v1/report that an agent may ignore; the controller filters the answer too",

	"internal/host/journal.entry json MESSAGE":               ofJournalctl,
	"internal/host/journal.entry json PRIORITY":              ofJournalctl,
	"internal/host/journal.entry json _BOOT_ID":              ofJournalctl,
	"internal/host/journal.entry json _PID":                  ofJournalctl,
	"internal/host/journal.entry json _TRANSPORT":            ofJournalctl,
	"internal/host/journal.entry json __CURSOR":              ofJournalctl,
	"internal/host/journal.entry json __MONOTONIC_TIMESTAMP": ofJournalctl,
	"internal/host/journal.entry json __REALTIME_TIMESTAMP":  ofJournalctl,
}

const ofJournalctl = "a key of journalctl's output, which Suffrage only reads"

// keeps fails the test for everything that is in old and not in now.
func keeps(t *testing.T, what string, old, now map[string]bool) {
	t.Helper()
	if len(old) == 0 {
		t.Errorf("%s: the released commit seems to have none", what)
	}
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if !now[name] && gone[name] == "" {
			t.Errorf("%s: %s was released and is gone", what, name)
		}
	}
	t.Logf("%s: %d compared", what, len(old))
}

// The manual pages name every command, its flags and its exit codes.
func TestCommandsAreKept(t *testing.T) {
	part.In(part.GateLastRelease)
	old, now := programs(t)
	keeps(t, "commands, flags and exit codes", manual(t, old), manual(t, now))
}

var (
	flagLine = regexp.MustCompile(`(?m)^\s+(?:-(\w), |    )--([\w-]+)( \w+)?`)
	codeLine = regexp.MustCompile(`(?m)^([0-9])  `)
)

func manual(t *testing.T, program string) map[string]bool {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command(program, "man", dir).CombinedOutput(); err != nil {
		t.Fatalf("%s man: %v: %s", program, err, out)
	}
	pages, err := filepath.Glob(filepath.Join(dir, "man1", "*.1"))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, page := range pages {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		command := strings.TrimSuffix(filepath.Base(page), ".1")
		found[command] = true
		text := strings.ReplaceAll(string(b), `\-`, "-")
		for _, f := range flagLine.FindAllStringSubmatch(text, -1) {
			found[fmt.Sprintf("%s --%s, a value: %t", command, f[2], f[3] != "")] = true
			if f[1] != "" {
				found[command+" -"+f[1]] = true
			}
		}
		_, status, _ := strings.Cut(text, ".SH EXIT STATUS")
		for _, c := range codeLine.FindAllStringSubmatch(status, -1) {
			found[command+" exit code "+c[1]] = true
		}
	}
	return found
}

// Both programs end in the same way when they are given the same.
func TestExitCodesAreKept(t *testing.T) {
	part.In(part.GateLastRelease)
	old, now := programs(t)
	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	write("fence.json", "{}\n")
	settings := write("suffrage.yaml", fmt.Sprintf("host: h1\ndir: %s\ndata: %s\n", dir, dir))
	wrong := write("wrong.yaml", "hots: h1\n")
	every, err := exec.Command(old, "config", "example").Output()
	if err != nil {
		t.Fatal(err)
	}
	example := write("example.yaml", string(every))
	for _, args := range [][]string{
		{"--version"}, {"host"}, {"no-such"}, {"host", "elligible", "h4"}, {"status", "--nope"}, {"status", "-o", "yaml"},
		{"status", "--config", filepath.Join(dir, "none.yaml")}, {"status", "--config", settings}, {"status", "--config", wrong},
		{"config", "check", "--config", settings}, {"config", "check", "--config", wrong}, {"config", "check", "--config", example},
		{"member", "--config", settings}, {"agent", "--config", settings}, {"controller", "--config", settings},
		{"replay"}, {"replay", dir}, {"decide", "-f", settings}, {"decide", "-f", filepath.Join(released(t), "tree/membership/testdata/inputs/request.inputs.json")},
		{"identity", "check", "--dir", dir}, {"identity", "show", "--dir", dir}, {"identity", "sign", "--dir", dir, settings},
		{"snapshot", "verify", settings}, {"snapshot", "list", "--config", settings}, {"swap", "h2", "h2", "--config", settings},
		{"target", "many", "--config", settings}, {"remove-dead", "h3", "--yes"}, {"demo", "--for", "-1s"},
	} {
		if was, is := exitCode(t, old, args), exitCode(t, now, args); was != is {
			t.Errorf("suffrage %s: exit code %d, and %d in the released version", strings.Join(args, " "), is, was)
		}
	}
}

func exitCode(t *testing.T, program string, args []string) int {
	t.Helper()
	err := exec.CommandContext(t.Context(), program, args...).Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	} else if err != nil {
		return exit.ExitCode()
	}
	return 0
}

// docs/reference/metrics.md has every metric with its labels: a test in cmd/suffrage writes
// it from the code. The release may have docs/metrics.md instead, in which some tables have
// units where the others have labels.
func TestMetricsAreKept(t *testing.T) {
	part.In(part.GateLastRelease)
	keeps(t, "metrics and their labels", metrics(t, filepath.Join(released(t), "tree")), metrics(t, here))
}

var metricRow = regexp.MustCompile("(?m)^\\| `(suffrage_\\w+)` \\|([^|]*)\\|")

func metrics(t *testing.T, root string) map[string]bool {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs/reference/metrics.md"))
	if errors.Is(err, fs.ErrNotExist) {
		page, err = os.ReadFile(filepath.Join(root, "docs/metrics.md"))
	}
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, m := range metricRow.FindAllStringSubmatch(string(page), -1) {
		found[m[1]] = true
		for label := range strings.FieldsFuncSeq(m[2], func(r rune) bool { return r == ',' || r == ' ' }) {
			if !slices.Contains([]string{"s", "B", "count"}, label) {
				found[m[1]+" "+label] = true
			}
		}
	}
	return found
}
