package upgrade

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

// newGoNames has the exported names of the promised packages that the last release lacks. The next release promises them,
// so each needs a reason: which other program uses it? The key is the name as the failing test prints it. The entry
// of a new type covers all that is in it.
var newGoNames = map[string]string{
	"fitness.BackupFacts.Doubt":          "an agent's report says why its backup is suspect",
	"membership.View.HasDifferingData":   "a program that shows a fleet's health has to judge as the refusal does",
	"membership.Rollout.MayUpgrade":      "a program that saves the snapshot of a rollout has to know how long it stays",
	"fitness.Context.WarmUp":             "a program that calls Read needs it to judge a member that restarts, as the controller does",
	"membership.Node.UntrustedMark":      "a program that reads recorded inputs sees why an annotation did not count",
	"membership.MarkMistake":             "a program that shows a fleet has to say why a host keeps its role",
	"membership.Node.MarkMistake":        "the same",
	"membership.Node.Pinned":             "a program that gathers its own inputs needs it for the advice to remove a pin",
	"membership.Node.UnknownAnnotations": "a program that reads recorded inputs sees which annotations had no effect",
	"membership.Node.LastBalancer":       "a program that gathers its own inputs needs it for the guard of static load balancers",
}

// Programs that import the promised packages still compile. Keyed literals are included. No exported name in them is
// newer than the last release, unless newGoNames has it.
func TestGoNamesAreKept(t *testing.T) {
	dir := released(t)
	broken, added := compareGoNames(t, filepath.Join(dir, "apidiff"), dir, here, promisedPackages())
	for _, change := range broken {
		t.Error(change)
	}
	if release == releases[len(releases)-1] {
		for _, problem := range checkNewGoNames(added, newGoNames) {
			t.Error(problem)
		}
	}
}

// compareGoNames compares the promised packages of a tree with those that released.sh has described in dir. It returns the
// incompatible changes, and the new names.
func compareGoNames(t *testing.T, apidiff, dir, tree string, promised []string) (broken, added []string) {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(dir, "packages"))
	if err != nil {
		t.Fatal(err)
	}
	was := slices.DeleteFunc(strings.Fields(string(list)), func(name string) bool { return !slices.Contains(promised, name) })
	if len(was) == 0 {
		t.Fatalf("the release has none of the promised packages %q", promised)
	}
	now := strings.Fields(runIn(t, tree, "go", "list", "-find", "-buildvcs=false", "./..."))
	t.Logf("packages: %v", was)
	for _, name := range was {
		if !slices.Contains(now, "suffrage/"+name) {
			broken = append(broken, "package "+name+": removed")
			continue
		}
		report := runIn(t, tree, apidiff, filepath.Join(dir, name+".api"), "suffrage/"+name)
		incompatible, compatible, _ := strings.Cut(report, "Compatible changes:\n")
		for line := range strings.Lines(strings.TrimPrefix(incompatible, "Incompatible changes:\n")) {
			if !differsOnlyInInternalPath(line) {
				broken = append(broken, name+"."+strings.TrimSpace(strings.TrimPrefix(line, "- ")))
			}
		}
		for _, m := range addedLine.FindAllStringSubmatch(compatible, -1) {
			added = append(added, name+"."+m[1])
		}
	}
	return broken, added
}

var addedLine = regexp.MustCompile(`(?m)^- (.+): added$`)

// promisedPackages returns the packages in the last row of releases.txt.
func promisedPackages() []string {
	_, row, _ := strings.Cut(releaseList, "\n"+releases[len(releases)-1]+" ")
	row, _, _ = strings.Cut(row, "\n")
	return strings.Fields(row)[1:] // the first is the commit
}

// runIn runs a program in a folder, and returns its standard output.
func runIn(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}

// differsOnlyInInternalPath reports whether a line of apidiff is only about the folder of package address. No
// other program can import that package, so none has its path in its source.
func differsOnlyInInternalPath(line string) bool {
	_, change, _ := strings.Cut(strings.TrimSpace(line), ": changed from ")
	was, is, found := strings.Cut(change, " to ")
	return found && was != is && strings.ReplaceAll(was, "suffrage/internal/address.", "suffrage/internal/rules/address.") == is
}

// checkNewGoNames returns a message for each new name that is not listed, and for each wrong entry.
func checkNewGoNames(added []string, listed map[string]string) (problems []string) {
	for _, name := range added {
		if _, found := listed[name]; !found {
			problems = append(problems, fmt.Sprintf("%q is new, and the next release would promise it. Unexport it, move it to internal, or add it to newGoNames with its reason.", name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		switch {
		case !slices.Contains(added, name):
			problems = append(problems, fmt.Sprintf("%q does not exist, or is not new. Delete it from newGoNames.", name))
		case strings.TrimSpace(listed[name]) == "":
			problems = append(problems, fmt.Sprintf("%q has no reason. Give it one in newGoNames.", name))
		}
	}
	return problems
}

// TestGoNamesCheckFindsChanges compares two versions of a small module, which differ in each kind of name.
func TestGoNamesCheckFindsChanges(t *testing.T) {
	apidiff := filepath.Join(released(t), "apidiff")
	module := func(files map[string]string) string {
		tree := fstest.MapFS{"go.mod": {Data: []byte("module suffrage\n")}}
		for name, text := range files {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
		dir := t.TempDir()
		if err := os.CopyFS(dir, tree); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	old := module(map[string]string{
		"packages":     "kept dropped changed",
		"changed/a.go": "package changed; func Removed() {}",
		"kept/a.go": `package kept
			type T struct{ base }
			type base struct{}
			func Removed() {}`,
	})
	runIn(t, old, apidiff, "-w", "kept.api", "suffrage/kept")
	runIn(t, old, apidiff, "-w", "changed.api", "suffrage/changed")
	now := module(map[string]string{
		"kept/a.go": `package kept
			type T struct{ base; Field, private int }
			type base struct{ PromotedField int }
			func (*T) Method() {}
			func (base) PromotedMethod() {}
			type Type struct{ Covered int }
			const Const = 1
			var Var, private int
			func Func() {}`,
		"kept/a_test.go":  "package kept; func ForTests() {}",
		"kept/fresh/a.go": "package fresh; func NotPromised() {}",
		"changed/a.go":    "package changed; func NotPromised() {}",
	})
	broken, added := compareGoNames(t, apidiff, old, now, []string{"kept", "dropped"})
	if diff := cmp.Diff([]string{"kept.Removed: removed", "package dropped: removed"}, broken); diff != "" {
		t.Errorf("incompatible changes (-want +got):\n%s", diff)
	}
	want := []string{"kept.(*T).Method", "kept.Const", "kept.Func", "kept.T.Field", "kept.T.PromotedField", "kept.Type", "kept.Var",
		"kept.base.PromotedMethod"}
	if diff := cmp.Diff(want, added); diff != "" {
		t.Errorf("new names (-want +got):\n%s", diff)
	}
}

func TestGoNamesNeedAnEntryWithAReason(t *testing.T) {
	got := checkNewGoNames([]string{"a.Listed", "a.Unlisted", "a.Unexplained"},
		map[string]string{"a.Listed": "another program calls it", "a.Unexplained": " ", "a.Absent": "another program called it"})
	want := []string{`"a.Unlisted" is new`, `"a.Absent" does not exist`, `"a.Unexplained" has no reason`}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want messages that begin with %q", got, want)
	}
}
