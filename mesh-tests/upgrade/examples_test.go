package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

var (
	exampleFile = regexp.MustCompile("`(\\w+)/example_test\\.go`")
	packagePath = regexp.MustCompile("`(suffrage/[\\w/]+)`")
)

// TestDocumentedGoProgramsCompile follows the last release's page for Go programs. It builds a module beside this tree, with
// that release's examples, and imports each package that the page names.
func TestDocumentedGoProgramsCompile(t *testing.T) {
	part.In(part.GateLastRelease)
	tree, module := filepath.Join(released(t), "tree"), t.TempDir()
	f := &fleet{t: t}
	read := func(file string) string {
		text, err := os.ReadFile(file)
		f.do(err)
		return string(text)
	}
	write := func(name, text string) {
		f.do(os.MkdirAll(filepath.Dir(filepath.Join(module, name)), 0o700))
		f.do(os.WriteFile(filepath.Join(module, name), []byte(text), 0o600))
	}

	page := read(filepath.Join(tree, "docs/6-other/go.md"))
	examples := exampleFile.FindAllStringSubmatch(page, -1)
	if len(examples) == 0 {
		t.Fatal("the page names no example")
	}
	for _, m := range examples {
		write(m[1]+"/example_test.go", read(filepath.Join(tree, m[1], "example_test.go")))
	}
	imports := "package user\n"
	for _, m := range packagePath.FindAllStringSubmatch(page, -1) {
		imports += `import _ "` + m[1] + `"` + "\n"
	}
	write("imports.go", imports)

	root, err := filepath.Abs(here)
	f.do(err)
	requirements := strings.Replace(read(filepath.Join(here, "go.mod")), "module suffrage", "module user", 1)
	write("go.mod", requirements+"\nrequire suffrage v0.0.0\n\nreplace suffrage => "+root+"\n")
	write("go.sum", read(filepath.Join(here, "go.sum")))

	cmd := exec.CommandContext(t.Context(), "go", "test", "-run", "^$", "./...")
	cmd.Dir = module
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("a program that follows the last release's page does not compile: %v\n%s", err, out)
	}
}
