package upgrade

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// gone has what was released and is given up on purpose, each with the reason. The key is
// the name as the failing test prints it.
var gone = map[string]string{}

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

// A text in the source that others rely on: a route, an annotation, a key in etcd, or a
// constant such as a refusal code.
var (
	reliedOn = regexp.MustCompile(`^((GET|POST) /.*|suffrage\.io/.*|/suffrage/.*)$`)
	code     = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)+$`)
)

func TestNamesInTheSourceAreKept(t *testing.T) {
	old, now := source(t, filepath.Join(released(t), "tree")), source(t, here)
	keeps(t, "routes, annotations, keys and codes", old.texts, now.texts)
	// Types of one name count as one. In the releases settings.Page is one of those named Config.
	maps.Copy(now.keys["Config"], now.keys["Page"])
	// A type may have another name. Its keys have to stay together.
	for _, name := range slices.Sorted(maps.Keys(old.keys)) {
		was := old.keys[name]
		holds := func(is map[string]bool) bool {
			for key := range was {
				if !is[key] && gone[name+"."+key] == "" {
					return false
				}
			}
			return true
		}
		if holds(now.keys[name]) || slices.ContainsFunc(slices.Collect(maps.Values(now.keys)), holds) {
			continue
		}
		keeps(t, "JSON and YAML keys of "+name, was, now.keys[name])
	}
	t.Logf("keys of %d types compared", len(old.keys))
}

// names is what stands in the source of the product.
type names struct {
	texts map[string]bool
	keys  map[string]map[string]bool // of each type: "json host"
	// embeds are the types whose keys a type has, too.
	embeds map[string][]string
}

func source(t *testing.T, root string) names {
	t.Helper()
	out := names{map[string]bool{}, map[string]map[string]bool{}, map[string][]string{}}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"bin", "mesh-tests", "testdata", "memtest", ".git"}, d.Name()):
			return fs.SkipDir
		case filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, out.add)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range out.keys {
		out.embed(name, name)
	}
	return out
}

// embed gives a type the keys of all that another one embeds.
func (n names) embed(into, name string) {
	for _, e := range n.embeds[name] {
		e = e[strings.LastIndexAny(e, ".*")+1:]
		if e != name && e != into {
			maps.Copy(n.keys[into], n.keys[e])
			n.embed(into, e)
		}
	}
}

func (n names) add(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(node.Value); err == nil && reliedOn.MatchString(text) {
			n.texts[text] = true
		}
	case *ast.GenDecl:
		if node.Tok != token.CONST {
			return true
		}
		for _, spec := range node.Specs {
			for _, value := range spec.(*ast.ValueSpec).Values {
				if lit, ok := value.(*ast.BasicLit); ok && lit.Kind == token.STRING {
					if text, err := strconv.Unquote(lit.Value); err == nil && code.MatchString(text) {
						n.texts[text] = true
					}
				}
			}
		}
	case *ast.TypeSpec:
		if s, ok := node.Type.(*ast.StructType); ok {
			n.fields(node.Name.Name, s)
		}
	}
	return true
}

func (n names) fields(name string, s *ast.StructType) {
	for _, f := range s.Fields.List {
		if f.Tag == nil && len(f.Names) == 0 {
			n.embeds[name] = append(n.embeds[name], types.ExprString(f.Type))
		}
		if f.Tag == nil {
			continue
		}
		tag, _ := strconv.Unquote(f.Tag.Value)
		for _, form := range []string{"json", "yaml"} {
			key, _, _ := strings.Cut(reflect.StructTag(tag).Get(form), ",")
			if key == "" || key == "-" {
				continue
			}
			if n.keys[name] == nil {
				n.keys[name] = map[string]bool{}
			}
			n.keys[name][form+" "+key] = true
		}
	}
}

// docs/reference/metrics.md has every metric with its labels: a test in cmd/suffrage writes
// it from the code. The release may have docs/metrics.md instead, in which some tables have
// units where the others have labels.
func TestMetricsAreKept(t *testing.T) {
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
