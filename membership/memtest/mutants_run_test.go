package memtest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// killersFile has the test and the seed that last killed each mutant.
const killersFile = "testdata/killers.json"

var rewrite = flag.Bool("rewrite", false, "store in "+killersFile+" what kills each mutant")

// search is one attempt to kill a mutant.
type search struct {
	Tests string `json:"tests"`
	Seeds string `json:"seeds,omitempty"` // how many
	Seed  string `json:"seed,omitempty"`  // only this one
}

// TestMutants builds each mutant beside the tree, and wants a test to fail. It tries the stored killer
// first. Seeds change their meaning with the code, so it searches again if that one passes.
func TestMutants(t *testing.T) {
	if os.Getenv("SUFFRAGE_MUTANTS") == "" {
		t.Skip("SUFFRAGE_MUTANTS is not set: make mutants")
	}
	var share, shares int
	if _, err := fmt.Sscanf(os.Getenv("SUFFRAGE_MUTANTS"), "%d/%d", &share, &shares); err != nil || share < 0 || share >= min(shares, len(mutants)) {
		t.Fatal("SUFFRAGE_MUTANTS must be a share such as 2/15, or 0/1 for all")
	}
	killers := readKillers(t)
	var mu sync.Mutex // guards killers
	for i := share; i < len(mutants); i += shares {
		m := mutants[i]
		name := m.invariant + " " + m.what
		t.Run(name, func(t *testing.T) {
			dir, searches := searchesFor(m.invariant, m.file)
			if stored, found := killers[name]; found {
				searches = append([]search{stored}, searches...)
			}
			t.Parallel()
			program := buildMutant(t, dir, m.file, m.was, m.is)
			for _, s := range searches {
				if killer, killed := s.run(t, program, dir); killed {
					mu.Lock()
					defer mu.Unlock()
					if killers[name] = killer; *rewrite {
						writeJSON(t, killersFile, killers)
					}
					return
				}
			}
			t.Error("no test fails")
		})
	}
}

// searchesFor returns the package whose tests have to kill a mutant, and the attempts. Cheap ones come first.
func searchesFor(invariant, file string) (dir string, searches []search) {
	switch invariant {
	case "own":
		return filepath.Join("..", filepath.Dir(file)), []search{{Tests: "^Test"}}
	case "leader":
		return "..", []search{{Tests: "TestLeaveTo|TestDecide"}, {Tests: "TestLeader|TestSlowLeader", Seeds: "1000"}}
	case "21":
		return ".", []search{
			{Tests: "WouldNotStart"},
			{Tests: "TestSimulationOfMaintenance", Seeds: "1000"},
			{Tests: "TestSimulation$/k3s", Seeds: "1000"},
		}
	case "22":
		return ".", []search{{Tests: "MeetsACrash|BesideACrashingVoter", Seeds: "20"}, {Tests: "TestSimulationOfMaintenance", Seeds: "100"}}
	case "23":
		return ".", []search{{Tests: "TestSilentVoter|TestEveryFaultOfAReplacement"}}
	case "19":
		return ".", []search{{Tests: "TestSimulationOfMaintenance", Seeds: "10000"}}
	case "18":
		const reboots = "TestSimulation(Of|With)Reboots$"
		return ".", []search{{Tests: reboots}, {Tests: reboots, Seeds: "1000"}}
	}
	return ".", []search{
		{Tests: "TestRegrade|TestEveryStep|TestEveryCrash/^swap$"},
		{Tests: "TestSimulation$", Seeds: "20"},
		{Tests: "TestEvery|TestRemoval|TestServersRemoved"},
		{Tests: "TestSimulation$", Seeds: "1000"},
		{Tests: "TestEvery", Seeds: "1000"},
	}
}

// buildMutant builds the tests of dir, with one text of a file replaced by another.
func buildMutant(t *testing.T, dir, file, was, is string) (program string) {
	path, err := filepath.Abs(filepath.Join("..", file))
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	work := t.TempDir()
	mutant, overlay, program := filepath.Join(work, "mutant.go"), filepath.Join(work, "overlay.json"), filepath.Join(work, "mutant.test")
	if err := os.WriteFile(mutant, []byte(strings.Replace(string(source), was, is, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	writeJSON(t, overlay, map[string]map[string]string{"Replace": {path: mutant}})
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-gcflags=suffrage/membership/...=-N -l -dwarf=false",
		"-ldflags=-s -w", "-overlay", overlay, "-o", program, dir)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("it does not build: %s", out)
	}
	return program
}

var (
	failedTest = regexp.MustCompile(`--- FAIL: (\w+)`)
	// againCommand is how the simulations say to repeat a failure.
	againCommand = regexp.MustCompile(`again: (?:SUFFRAGE_SEED=(\d+)|\S+) go test (?:-v )?-run '(.*)'`)
)

// run reports whether a test fails, and returns the smallest search that repeats the failure.
func (s search) run(t *testing.T, program, dir string) (killer search, killed bool) {
	cmd := exec.CommandContext(t.Context(), program, "-test.failfast", "-test.timeout=15m", "-test.run", s.Tests)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SUFFRAGE_SEEDS="+s.Seeds, "SUFFRAGE_SEED="+s.Seed)
	output, err := cmd.CombinedOutput()
	out := string(output)
	failed := failedTest.FindStringSubmatch(out)
	if failed == nil && err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// With one seed a test may also fail because that seed covers too little.
	if failed == nil || s.Seed != "" && !strings.Contains(out, "seed "+s.Seed+": ") {
		return s, false
	}
	t.Logf("%s: %s", s.Tests, firstFailure(out))
	switch again := againCommand.FindStringSubmatch(out); {
	case s.Seed != "":
		return s, true
	case again == nil:
		return search{Tests: "^" + failed[1] + "$", Seeds: s.Seeds}, true
	case again[1] == "":
		return search{Tests: again[2], Seeds: s.Seeds}, true
	default:
		return search{Tests: again[2], Seed: again[1]}, true
	}
}

// firstFailure is the line that says what was found first.
func firstFailure(out string) string {
	for line := range strings.Lines(out) {
		for _, mark := range []string{"broken: ", "not settled: ", "turned at ", "little was tested", "nothing landed"} {
			if _, what, found := strings.Cut(line, mark); found {
				return mark + strings.TrimSpace(what)
			}
		}
	}
	return strings.TrimSpace(out)
}

func readKillers(t *testing.T) (killers map[string]search) {
	text, err := os.ReadFile(killersFile)
	if err == nil {
		err = json.Unmarshal(text, &killers)
	}
	if err != nil {
		t.Fatal(err)
	}
	return killers
}

func writeJSON(t *testing.T, path string, value any) {
	text, err := json.MarshalIndent(value, "", "  ")
	if err == nil {
		err = os.WriteFile(path, append(text, '\n'), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
