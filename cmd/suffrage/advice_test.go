package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"suffrage/internal/host/container"
	"suffrage/internal/rules/event"
)

// Every command that a notification can have exists, with its flags. This reads the sources, so it also covers the
// texts that no situation of a test reaches.
func TestNotificationsNameCommandsThatParse(t *testing.T) {
	command := regexp.MustCompile(`\bsuffrage ([a-z][^,;:()` + "`" + `'\n]*)`)
	n := 0
	for _, pattern := range []string{"membership/*.go", "internal/rules/event/*.go", "internal/service/notify/message.go", "internal/service/notify/tracker.go", "internal/fleet/replaced.go"} {
		for where, text := range stringLiterals(t, "../../"+pattern) {
			for _, m := range command.FindAllStringSubmatch(text, -1) {
				n++
				call := words(m[1])
				if !slices.Contains(container.Commands, call[0]) {
					t.Errorf("%s: there is no command %q", where, m[0])
				} else if err := findCommand(call); err != nil {
					t.Errorf("%s: %q: %v", where, m[0], err)
				}
			}
		}
	}
	if n < 100 {
		t.Errorf("only %d commands found", n)
	}
	for _, line := range []string{"swap h3 h4", "remove-dead h3", "target 3", "regrade h3 full"} {
		if err := parses(words(line+" --"+event.AnyMode), false); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// findCommand checks the words and the flags of a call. Its arguments are often in another string.
func findCommand(call []string) error {
	c, rest, err := newRoot().Find(call)
	if err != nil {
		return err
	}
	if err := c.ParseFlags(rest); err != nil {
		return err
	}
	if c.HasSubCommands() && !strings.Contains(c.Use, " ") { // what is left would be the name of a subcommand
		return cobra.NoArgs(c, slices.DeleteFunc(c.Flags().Args(), func(word string) bool { return strings.Contains(word, "%") }))
	}
	return nil
}

// stringLiterals returns the strings of Go files, without those of tests, by their position.
func stringLiterals(t *testing.T, pattern string) map[string]string {
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file is %s: %v", pattern, err)
	}
	files, texts := token.NewFileSet(), map[string]string{}
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if l, is := node.(*ast.BasicLit); is && l.Kind == token.STRING && l.Value[0] == '"' { // raw strings are patterns
				texts[files.Position(l.Pos()).String()], _ = strconv.Unquote(l.Value)
			}
		}
	}
	return texts
}
