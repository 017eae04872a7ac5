package upgrade

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// Stored files, keys in etcd and figures get their names from pieces, as in goalPrefix + "stored_by". The last
// release reads all that the others have stored.
func TestPiecesOfStoredNamesAreKept(t *testing.T) {
	part.In(part.GateLastRelease)
	tree := filepath.Join(released(t), "tree")
	old, now := listPieces(t, readSource(t, tree)), listPieces(t, readSource(t, here))
	for _, p := range lostPieces(old, now) {
		if name := p.folder + " " + p.text; gone[name] == "" {
			t.Errorf("%s was released and is gone. If nothing stores it, add it to gone.", name)
		}
	}
	t.Logf("%d pieces compared", len(old))
}

func TestRenamedPieceIsFound(t *testing.T) {
	all := readSource(t, here)
	for _, p := range []piece{
		{"membership/etcd", "/witness"},
		{"membership/etcd", "names/"},
		{"membership", "stored_by"},
		{"internal/base/identity", "former-fleets.json"},
		{"internal/host/manifest", "manifest.json"}, // other packages have such a file too
	} {
		files, quoted := maps.Clone(all), strconv.Quote(p.text)
		maps.DeleteFunc(files, func(_, text string) bool { return !strings.Contains(text, quoted) })
		before := listPieces(t, files)
		for file, text := range files {
			if path.Dir(file) == p.folder {
				files[file] = strings.ReplaceAll(text, quoted, `"renamed"`)
			}
		}
		if got := lostPieces(before, listPieces(t, files)); !slices.Equal(got, []piece{p}) {
			t.Errorf("after renaming %v, these count as lost: %v", p, got)
		}
		files["elsewhere/moved.go"] = "package elsewhere\nconst name = " + quoted
		if got := lostPieces(before, listPieces(t, files)); got != nil {
			t.Errorf("after moving %v, these count as lost: %v", p, got)
		}
	}
}

// piece is a string literal that may be a part of a stored name.
type piece struct{ folder, text string }

var (
	word     = regexp.MustCompile(`^[\w./-]*[a-z][\w./-]*$`)
	fileName = regexp.MustCompile(`^[\w./-]*\.(jsonl?|yaml|signed|crt|key|pem|env|conf|db)$`)
)

// listPieces returns all names of files, and the words in constants and in joined paths.
func listPieces(t *testing.T, files map[string]string) map[piece]bool {
	t.Helper()
	pieces := map[piece]bool{}
	for name, text := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		add := func(root ast.Node, pattern *regexp.Regexp) {
			for node := range ast.Preorder(root) {
				if text, is := matchLiteral(node, pattern); is {
					pieces[piece{path.Dir(name), text}] = true
				}
			}
		}
		add(file, fileName)
		for node := range ast.Preorder(file) {
			declaration, _ := node.(*ast.GenDecl)
			call, _ := node.(*ast.CallExpr)
			if declaration != nil && declaration.Tok == token.CONST ||
				call != nil && strings.HasSuffix(types.ExprString(call.Fun), "path.Join") {
				add(node, word)
			}
		}
	}
	return pieces
}

// lostPieces returns those that their package has lost, and that no other package has gained.
func lostPieces(old, now map[piece]bool) (out []piece) {
	gained := map[string]bool{}
	for p := range now {
		gained[p.text] = gained[p.text] || !old[p]
	}
	for p := range old {
		if !now[p] && !gained[p.text] {
			out = append(out, p)
		}
	}
	return out
}
