package codetest

import (
	"go/ast"
	"go/parser"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// logCall matches the calls that write a line. It captures the method.
var logCall = regexp.MustCompile(`^(?:[\w.]+\.)?[lL]og(?:\(\))?\.(Debug|Info|Warn|Error|Log)\(`)

// takenKeys says, for each key that no call may pass, what to do instead.
var takenKeys = map[string]string{
	"time": "slog adds it", "level": "slog adds it", "msg": "slog adds it",
	"host": "that is the host that logs; use subject", "error": "use err",
}

// harmlessErrors are the lines that have an error, although the owner need not know.
var harmlessErrors = []string{
	"using this host's copy of the shared settings",
	"this host has no vote, so K3s runs as an agent",
	"cannot send the host list to a host; it will get the list from another host",
}

func TestLogLinesFollowTheRules(t *testing.T) {
	checked := 0
	for _, s := range readProductSnippets(t) {
		if problems, isLine := checkLogCall(s.text); isLine {
			checked++
			for _, problem := range problems {
				t.Errorf("%s: %s", s.at, problem)
			}
		}
	}
	if checked < 200 {
		t.Errorf("only %d lines were found", checked)
	}

	for _, wrong := range []string{
		`log.Info("a", "b", 1, "b", 2)`, `s.Log.Warn("a", "host", h)`, `a.log().Info("a", "err", err)`, `log.Log(ctx, level, "a", "b")`,
	} {
		if problems, _ := checkLogCall(wrong); len(problems) != 1 {
			t.Errorf("%s: %q", wrong, problems)
		}
	}
}

// checkLogCall returns the rules that a snippet breaks, if it writes a line.
func checkLogCall(source string) (problems []string, isLine bool) {
	match := logCall.FindStringSubmatch(source)
	if match == nil {
		return nil, false
	}
	expr, err := parser.ParseExpr(source)
	call, isCall := expr.(*ast.CallExpr)
	if err != nil || !isCall || call.Ellipsis.IsValid() {
		return nil, false
	}
	method, args := match[1], call.Args
	if method == "Log" && len(args) > 2 {
		args = args[2:]
	}
	if len(args)%2 == 0 {
		return []string{"a key lacks its value"}, true
	}

	var keys []string
	for pair := range slices.Chunk(args[1:], 2) {
		key := literalText(pair[0])
		switch {
		case key == "":
			problems = append(problems, "a key is not a string literal")
		case slices.Contains(keys, key):
			problems = append(problems, "the key "+key+" stands twice")
		case takenKeys[key] != "":
			problems = append(problems, "the key "+key+" is taken: "+takenKeys[key])
		case key == "err" && method == "Info" && !slices.Contains(harmlessErrors, literalText(args[0])):
			problems = append(problems, "an error is only logged as information; use Warn, or list it in harmlessErrors")
		}
		keys = append(keys, key)
	}
	return problems, true
}

// literalText returns the value of a string literal, and "" for any other expression.
func literalText(e ast.Expr) string {
	literal, isLiteral := e.(*ast.BasicLit)
	if !isLiteral {
		return ""
	}
	text, err := strconv.Unquote(literal.Value)
	if err != nil {
		return ""
	}
	return text
}
