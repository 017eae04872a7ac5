package codetest

import (
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// coreLayers are the prefixes of the files in package membership, from the bottom up. Its doc.go says what each is for.
var coreLayers = []string{"model", "measure", "guard", "place", "leader", "plan", "operation", "warn", "decide", "ask"}

// coreLayerOf returns the place of a file in coreLayers, or -1.
func coreLayerOf(file string) int {
	prefix, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".go"), "_")
	return slices.Index(coreLayers, prefix)
}

// A file of membership uses only what its own layer and those below declare. A method belongs to the file that declares it,
// wherever its type is.
func TestFilesPointDown(t *testing.T) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax}, "suffrage/membership")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("cannot load membership: %v", err)
	}
	core := loaded[0]
	fileOf := func(at token.Pos) string { return filepath.Base(core.Fset.Position(at).Filename) }

	for _, file := range core.Syntax {
		if name := fileOf(file.Pos()); len(file.Decls) > 0 && coreLayerOf(name) < 0 {
			t.Fatalf("membership/%s is in no layer: begin its name with one of %v", name, coreLayers)
		}
	}
	for use, declared := range core.TypesInfo.Uses {
		if declared.Pkg() != core.Types {
			continue
		}
		if home := fileOf(declared.Pos()); coreLayerOf(home) > coreLayerOf(fileOf(use.Pos())) {
			t.Errorf("%s uses %s of %s, which is in a higher layer: move that down, or its user up",
				core.Fset.Position(use.Pos()), use.Name, home)
		}
	}
}
