package reason

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"testing"
	"time"
)

// listUndoKinds returns the constants of type UndoKind.
func listUndoKinds(t *testing.T) (kinds []UndoKind) {
	file, err := parser.ParseFile(token.NewFileSet(), "undo.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		if spec, is := node.(*ast.ValueSpec); is && spec.Type != nil {
			value, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
			kinds = append(kinds, UndoKind(value))
		}
	}
	if len(kinds) == 0 {
		t.Fatal("undo.go has no kinds")
	}
	return kinds
}

func TestEveryUndoHasItsOwnSentence(t *testing.T) {
	seen := map[string]bool{}
	for _, kind := range listUndoKinds(t) {
		sentence := Undo{Kind: kind, Host: "h1", Other: "h2"}.String()
		if seen[sentence] || sentence == string(kind) {
			t.Errorf("%s has no sentence of its own: %q", kind, sentence)
		}
		seen[sentence] = true

		if parsed := ParseUndoKind(sentence); parsed != "" && parsed != kind {
			t.Errorf("%q is read as %s, want %s", sentence, parsed, kind)
		}
	}
}

func TestSentencesThatTheLastReleaseReads(t *testing.T) {
	for released, u := range map[string]Undo{
		"h2 did not send K3s's settings to h4: timeout":     {Kind: SettingsNotSent, Host: "h2", Other: "h4", Detail: "timeout"},
		"the drain did not finish within 1m0s: 1 pod stays": {Kind: DrainTimedOut, After: time.Minute, Detail: "1 pod stays"},
	} {
		if u.String() != released {
			t.Errorf("wrote %q, but the last release reads %q", u, released)
		}
		if kind := ParseUndoKind(released); kind != u.Kind {
			t.Errorf("%q is read as %q, want %s", released, kind, u.Kind)
		}
	}
}
