package membership

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func page(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// docs/reference/refusals.md has a section for every code, and no others.
func TestRefusalsPage(t *testing.T) {
	text := page(t, "reference/refusals.md")
	var documented []string
	for _, m := range regexp.MustCompile(`(?m)^### ([a-z-]+)$`).FindAllStringSubmatch(text, -1) {
		documented = append(documented, m[1])
	}
	slices.Sort(documented)
	if diff := cmp.Diff(codes(t), documented); diff != "" {
		t.Errorf("model_codes.go and docs/reference/refusals.md differ (-codes +page):\n%s", diff)
	}
}

// codes are the constants of type Code in model_codes.go, sorted.
func codes(t *testing.T) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "model_codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	ast.Inspect(file, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok {
			code, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, code)
		}
		return true
	})
	slices.Sort(out)
	return out
}

// AllCodes lets the tests outside this package go through the codes.
var AllCodes = codes

// scripts is the text of all scripts, with their answers.
func scripts(t *testing.T) string {
	t.Helper()
	var scripts strings.Builder
	files, err := os.ReadDir("testdata/decide")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		data, err := os.ReadFile("testdata/decide/" + f.Name())
		if err != nil {
			t.Fatal(err)
		}
		scripts.Write(data)
	}
	return scripts.String()
}

// Every code is in the answer of at least one script.
func TestEveryCodeIsGivenByAScript(t *testing.T) {
	scripts := scripts(t)
	for _, c := range codes(t) {
		if !regexp.MustCompile(`(?m)^(hold|owner|reject)( for \S+)? ` + c + `[(:]`).MatchString(scripts) {
			t.Errorf("no script in testdata/decide is refused with %s", c)
		}
	}
}

// A refusal that waits for the owner names a command: in its next step, and in its section of the manual.
func TestRefusalsForTheOwnerNameACommand(t *testing.T) {
	const program = `(sudo )?(suffrage|systemctl|journalctl|etcdctl|kubectl|rm) \S`
	inNextStep, inManual := regexp.MustCompile(`(^|: )`+program), regexp.MustCompile("`"+program)
	nextSteps := map[string][]string{}
	for _, code := range codes(t) {
		r := Refusal{Code: Code(code), Kind: Hold, Subject: "h1", Since: testNow.Add(-2 * holdTimeout)}
		r.escalateIfLasting(Inputs{Now: testNow, View: View{Error: "no answer"}})
		if r.Kind == Owner {
			nextSteps[code] = []string{r.Next}
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^owner(?: for \S+)? ([a-z-]+)[(:].*\n  → (.*)`).FindAllStringSubmatch(scripts(t), -1) {
		nextSteps[m[1]] = append(nextSteps[m[1]], m[2])
	}
	if len(nextSteps) < 40 {
		t.Fatalf("only %d codes wait for the owner", len(nextSteps))
	}
	for _, section := range strings.Split(page(t, "reference/refusals.md"), "\n### ")[1:] {
		code, text, _ := strings.Cut(section, "\n")
		for _, next := range nextSteps[code] {
			if !inNextStep.MatchString(next) {
				t.Errorf("%s: its next step names no command: %s", code, next)
			}
		}
		if (nextSteps[code] != nil || strings.Contains(text, "`owner`")) && !inManual.MatchString(text) {
			t.Errorf("%s: the manual names no command", code)
		}
	}
}
