package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"suffrage/internal/rules/nextstep"
)

// rootOnly matches the commands that fail without root on every host.
var rootOnly = regexp.MustCompile(`^(suffrage (init|join|leave|authority \w+|host (invite|admit|remove|replace)|standby (prepare|remove)|` +
	`cluster (adopt|release|readdress)|config (un)?set --local|snapshot key --\w+)|` +
	`systemctl (start|stop|restart|enable|disable|unmask|daemon-reload)|chown|install|mkdir|mv|rm|tee)( |$)`)

// openCommands are the formats in which a value names the command, with the forms of that value.
var openCommands = map[string][]string{
	"suffrage %s":                {"swap h3 h4", "remove-dead h3", "target 3", "regrade h3 full"},
	"suffrage rollout %s":        {"reboot", "restart", "run"},
	"suffrage cluster %s":        {"adopt", "release"},
	"suffrage cluster %s --undo": {"adopt", "release"},
}

// This reads the sources, so it also covers the messages that no other test reaches.
func TestAdvisedCommandsParse(t *testing.T) {
	found := 0
	hasUser := map[ast.Node]bool{}
	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		if s, is := node.(*ast.SelectorExpr); is && s.Sel.Name == "As" {
			hasUser[s.X] = true
		}
		name, args := splitCall(node)
		if name != "advice.Run" && name != "advice.Sudo" {
			return true
		}
		found++
		format := unquoteLiteral(args[0])
		if err := checkAdvised(format, len(args)-1, name == "advice.Sudo" || hasUser[node]); err != nil {
			t.Errorf("%s: %q: %v", at, format, err)
		}
		return true
	})
	if found < 300 {
		t.Errorf("only %d commands found", found)
	}
	for _, request := range openCommands["suffrage %s"] {
		if err := parses(words(request+" --"+nextstep.AnyMode), false); err != nil {
			t.Errorf("%s: %v", request, err)
		}
	}
}

func TestWrongAdviceIsFound(t *testing.T) {
	for _, format := range []string{"", "suffrage stats", "suffrage host elligible h1", "suffrage status --all-of-it", "suffrage swap h1 h2 h3",
		"suffrage explain %s", "suffrage leave", "systemctl restart k3s", "sudo suffrage status", "journalctl -k | tail"} {
		if checkAdvised(format, 0, false) == nil {
			t.Errorf("%q passes", format)
		}
	}
}

var formatVerb = regexp.MustCompile(`%\d*[sdov]`)

func checkAdvised(format string, values int, sudo bool) error {
	switch {
	case format == "" || strings.HasPrefix(format, "sudo ") || strings.ContainsAny(format, `'"|&;<>$`):
		return errors.New("write one command as a literal, without sudo and the shell's syntax")
	case len(formatVerb.FindAllString(format, -1)) != values:
		return fmt.Errorf("it gets %d values", values)
	case rootOnly.MatchString(format) && !sudo:
		return errors.New("it needs root: use advice.Sudo")
	case !strings.HasPrefix(format, "suffrage "):
		return nil
	}
	parseWith := func(value string) error {
		return parses(strings.Fields(formatVerb.ReplaceAllString(format, value))[1:], true)
	}
	if forms, open := openCommands[format]; open {
		var errs []error
		for _, form := range forms {
			errs = append(errs, parseWith(form))
		}
		return errors.Join(errs...)
	}
	if slices.ContainsFunc([]string{"3", "1h", "active", "best", "KEY VALUE"}, func(value string) bool { return parseWith(value) == nil }) {
		return nil
	}
	return parseWith("3")
}

// inspectProduct visits the syntax of all Go files but those for tests. File names begin at the repository's root.
func inspectProduct(t *testing.T, visit func(token.Position, ast.Node) bool) {
	const root = "../../"
	files := token.NewFileSet()
	for _, folder := range []string{"cmd", "fitness", "internal", "lease", "membership", "probes", "snapshots"} {
		err := filepath.WalkDir(root+folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(filepath.Dir(path), "test") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(file, func(node ast.Node) bool {
				if node == nil {
					return false
				}
				at := files.Position(node.Pos())
				at.Filename = strings.TrimPrefix(path, root)
				return visit(at, node)
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// splitCall returns the function and the arguments of a call, and nothing for another node.
func splitCall(node ast.Node) (function string, args []ast.Expr) {
	if call, is := node.(*ast.CallExpr); is {
		return types.ExprString(call.Fun), call.Args
	}
	return "", nil
}

// unquoteLiteral returns the value of a string literal, and "" for another node.
func unquoteLiteral(node ast.Node) (value string) {
	if l, is := node.(*ast.BasicLit); is && l.Kind == token.STRING {
		value, _ = strconv.Unquote(l.Value)
	}
	return value
}
