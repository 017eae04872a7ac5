package upgrade

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// A text in the source that others rely on: a route, an annotation, a key in etcd, or a
// constant such as a refusal code.
var (
	reliedOn = regexp.MustCompile(`^((GET|POST) /.*|suffrage\.io/.*|/suffrage/.*)$`)
	code     = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)+$`)
)

func TestNamesInTheSourceAreKept(t *testing.T) {
	part.In(part.GateLastRelease)
	old, now := parseSource(t, readSource(t, filepath.Join(released(t), "tree"))), parseSource(t, readSource(t, here))
	keeps(t, "routes, annotations, keys and codes", old.texts, now.texts)
	keeps(t, "JSON and YAML keys (a moved type belongs in "+movedFile+")", old.listKeys(readMoved(t)), now.listKeys(nil))
}

// Several types have the key paused, and some of them have the same name. None may hide the loss of another's key.
func TestRenamedKeyIsFound(t *testing.T) {
	files := readSource(t, here)
	maps.DeleteFunc(files, func(_, text string) bool { return !strings.Contains(text, `json:"paused`) })
	if len(files) < 2 {
		t.Fatalf("only %d files have the key", len(files))
	}
	before := parseSource(t, files).listKeys(nil)
	for file, text := range files {
		changed, missing := maps.Clone(files), maps.Clone(before)
		changed[file] = strings.Replace(text, `json:"paused`, `json:"halted`, 1)
		for key := range parseSource(t, changed).listKeys(nil) {
			delete(missing, key)
		}
		if t.Logf("%s: %q", file, slices.Sorted(maps.Keys(missing))); len(missing) == 0 {
			t.Errorf("%s can rename the key unnoticed", file)
		}
	}
}

// movedFile has the present names of released packages and types.
const movedFile = "testdata/moved.txt"

func readMoved(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(movedFile)
	if err != nil {
		t.Fatal(err)
	}
	moved := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 2 && f[0] != "#" {
			moved[f[0]] = f[1]
		}
	}
	return moved
}

// readSource returns the product's Go files by their paths.
func readSource(t *testing.T, root string) map[string]string {
	t.Helper()
	files, tree := map[string]string{}, os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"bin", "mesh-tests", "testdata", "memtest", ".git"}, d.Name()):
			return fs.SkipDir
		case path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		files[file] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// sourceNames is what stands in the source of the product. A type is named as in "lease/etcd.Config".
type sourceNames struct {
	texts map[string]bool
	keys  map[string][]string // of each type, such as "json host"
	// embeds are the types whose keys a type has too, also as their alias.
	embeds map[string][]string
}

func parseSource(t *testing.T, files map[string]string) sourceNames {
	t.Helper()
	n := sourceNames{map[string]bool{}, map[string][]string{}, map[string][]string{}}
	for name, text := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		scope := fileScope{"": path.Dir(name)}
		for _, i := range file.Imports {
			imported := strings.TrimPrefix(strings.Trim(i.Path.Value, `"`), "suffrage/")
			scope[cmp.Or(i.Name, ast.NewIdent(path.Base(imported))).Name] = imported
		}
		for node := range ast.Preorder(file) {
			n.addTexts(node)
			if spec, is := node.(*ast.TypeSpec); is {
				n.addKeys(scope, scope.qualify(spec.Name), spec.Type)
			}
		}
	}
	return n
}

// fileScope has the paths of a file's imports by their names, and that of its own package under "".
type fileScope map[string]string

func (s fileScope) qualify(e ast.Expr) string {
	name := strings.TrimPrefix(types.ExprString(e), "*")
	if imported, rest, is := strings.Cut(name, "."); is {
		return s[imported] + "." + rest
	}
	return s[""] + "." + name
}

// matchLiteral returns a node's text, and whether the node is a string literal with that pattern.
func matchLiteral(node ast.Node, pattern *regexp.Regexp) (string, bool) {
	literal, is := node.(*ast.BasicLit)
	if !is {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil && pattern.MatchString(text)
}

func (n sourceNames) addTexts(node ast.Node) {
	add := func(node ast.Node, pattern *regexp.Regexp) {
		if text, is := matchLiteral(node, pattern); is {
			n.texts[text] = true
		}
	}
	add(node, reliedOn)
	if declaration, is := node.(*ast.GenDecl); is && declaration.Tok == token.CONST {
		for _, spec := range declaration.Specs {
			for _, value := range spec.(*ast.ValueSpec).Values {
				add(value, code)
			}
		}
	}
}

func (n sourceNames) addKeys(scope fileScope, name string, definition ast.Expr) {
	s, isStruct := definition.(*ast.StructType)
	if !isStruct {
		n.embeds[name] = append(n.embeds[name], scope.qualify(definition))
		return
	}
	for _, f := range s.Fields.List {
		tag := reflect.StructTag(strings.Trim(cmp.Or(f.Tag, new(ast.BasicLit)).Value, "`"))
		if tag == "" && len(f.Names) == 0 || tag.Get("yaml") == ",inline" {
			n.addKeys(scope, name, f.Type)
		}
		for _, form := range []string{"json", "yaml"} {
			if key, _, _ := strings.Cut(tag.Get(form), ","); key != "" && key != "-" {
				n.keys[name] = append(n.keys[name], form+" "+key)
			}
		}
	}
}

// listKeys returns each key with the present name of its type, such as "membership.Policy json paused". A type without
// keys of its own counts only if moved is nil, because no release has promised it.
func (n sourceNames) listKeys(moved map[string]string) map[string]bool {
	all := map[string]bool{}
	names := slices.Collect(maps.Keys(n.keys))
	if moved == nil {
		names = slices.AppendSeq(names, maps.Keys(n.embeds))
	}
	for _, name := range names {
		folder, bare, _ := strings.Cut(name, ".")
		present := cmp.Or(moved[name], cmp.Or(moved[folder], folder)+"."+bare)
		for queue, i := []string{name}, 0; i < len(queue); i++ {
			for _, key := range n.keys[queue[i]] {
				all[present+" "+key] = true
			}
			for _, embedded := range n.embeds[queue[i]] {
				if !slices.Contains(queue, embedded) {
					queue = append(queue, embedded)
				}
			}
		}
	}
	return all
}
