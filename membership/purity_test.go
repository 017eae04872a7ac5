package membership

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// allowed are the packages that each pure package may import, with the reason. A list of
// forbidden packages would always miss some.
var allowed = map[string]map[string]string{
	".": {
		"bytes":                         "lines of a file that was read by the caller",
		"cmp":                           "order",
		"encoding":                      "the interface of what reads itself from text",
		"encoding/json":                 "inputs and decisions have a JSON form; no file is opened",
		"errors":                        "errors are values",
		"fmt":                           "texts; fmt.Print is refused below",
		"golang.org/x/mod/semver":       "the order of versions; it works on texts",
		"io":                            "the writer that the caller gives to WriteInputs",
		"maps":                          "keys, sorted before use",
		"math":                          "whether a figure is infinite",
		"slices":                        "order",
		"strconv":                       "rounding a figure to the digits that it has",
		"strings":                       "texts",
		"regexp":                        "model_stored_text.go reads stored texts",
		"suffrage/internal/base/advice": "next steps; TestDecisionsAreTheSameForEveryReader shows that only its plain form is used",
		"suffrage/internal/base/lists":  "functions on slices; pure itself",
		"suffrage/fitness":              "what the numbers mean; pure itself",
		"suffrage/internal/base/strict": "reads the JSON form of inputs from bytes; pure itself",
		"suffrage/internal/base/text":   "numbers with their nouns; pure itself",
		"time":                          "durations, and times that are arguments; the clock is refused below",
		"unicode":                       "which texts can be printed",

		"suffrage/fitness/shortage":        "what a host is short of, as the diagnosis defines it; pure itself",
		"suffrage/internal/k3s/k3srelease": "the table of K3s's releases; pure itself",
		"suffrage/membership/reason":       "the rules' answers as values; pure itself",
		"suffrage/internal/k3s/k3scarry":   "which settings a new K3s server needs; pure itself",
	},
	"../internal/k3s/k3scarry": {
		"maps":             "keys, sorted before use",
		"slices":           "order",
		"strings":          "texts",
		"suffrage/fitness": "the digests that agents report",
	},
	"../internal/k3s/k3srelease": {
		"cmp":                     "order",
		"golang.org/x/mod/semver": "the order of versions; it works on texts",
		"slices":                  "the search in the table",
		"strconv":                 "the number of a build",
		"strings":                 "texts",
	},
	"../internal/base/lists": {
		"slices": "what it builds on",
	},
	"../fitness/shortage": {
		"suffrage/fitness": "the type of a host's load",
	},
	"../internal/base/strict": {
		"bytes":                              "the text that the caller read",
		"encoding":                           "the interface of what reads itself from text",
		"errors":                             "errors are values",
		"fmt":                                "texts; fmt.Print is refused below",
		"github.com/go-json-experiment/json": "reads JSON from bytes, strictly: encoding/json takes MODE for mode and the last of two equal keys",
		"github.com/go-json-experiment/json/jsontext": "the places in JSON; no file is opened",
		"reflect":                     "the keys of the JSON form are those of the structs",
		"strconv":                     "positions in a list",
		"strings":                     "texts",
		"suffrage/internal/base/text": "cuts what is repeated of a file; pure itself",
		"time":                        "the type of times",
	},
	"../internal/rules/address": {
		"net/netip":        "the type of addresses",
		"strings":          "texts",
		"suffrage/fitness": "durations as text",
		"time":             "durations, and times that are arguments; the clock is refused below",
	},
	"../internal/base/advice": {
		"fmt":                         "texts; fmt.Print is refused below",
		"regexp":                      "which words need quotes",
		"slices":                      "lists of arguments",
		"strconv":                     "the number of a format's argument",
		"strings":                     "texts",
		"suffrage/internal/base/text": "quotes; pure itself",
		"sync":                        "the process's reader, which Plain does not use",
		"sync/atomic":                 "the same",
	},
	"../internal/base/text": {
		"bytes":         "files that the caller read",
		"slices":        "lists of words",
		"fmt":           "texts; fmt.Print is refused below",
		"time":          "durations, and times that are arguments; the clock is refused below",
		"regexp":        "the marks of PEM",
		"strings":       "texts",
		"unicode":       "which characters can be printed",
		"unicode/utf16": "characters as JSON escapes them",
		"unicode/utf8":  "whole characters",

		"golang.org/x/text/encoding/unicode": "byte order marks and UTF-16",
		"golang.org/x/text/transform":        "applies that decoder to bytes",
	},
	"../fitness": {
		"cmp":           "order",
		"encoding/json": "figures read and write themselves; no file is opened",
		"errors":        "errors are values",
		"fmt":           "texts; fmt.Print is refused below",
		"maps":          "order",
		"math":          "infinity",
		"math/bits":     "sets of voters",
		"slices":        "order",
		"sort":          "order",
		"strconv":       "numbers in JSON",
		"strings":       "texts",
		"time":          "durations, and times that are arguments; the clock is refused below",
	},
}

// refused are names from the allowed packages that a pure package must not use, each with the
// reason.
var refused = map[string]string{
	"time.Now":       "the time is an argument, or a recorded decision could not be made again",
	"time.Since":     "reads the clock",
	"time.Until":     "reads the clock",
	"time.Sleep":     "waits by the clock",
	"time.After":     "waits by the clock",
	"time.AfterFunc": "waits by the clock",
	"time.Tick":      "waits by the clock",
	"time.NewTimer":  "waits by the clock",
	"time.NewTicker": "waits by the clock",
	"time.Local":     "depends on the host that runs it",
	"fmt.Print":      "pure code does not speak; callers log",
	"fmt.Printf":     "pure code does not speak; callers log",
	"fmt.Println":    "pure code does not speak; callers log",
}

func TestPure(t *testing.T) {
	allowed := maps.Clone(allowed)
	for _, folder := range []string{"quorum", "rollout", "timeline", "reason"} { // these belong to the core
		allowed[folder] = maps.Clone(allowed["."])
		allowed[folder]["suffrage/membership"] = "pure itself"
	}
	for folder, allowed := range allowed {
		files, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no files in %s: %v", folder, err)
		}
		for _, name := range files {
			if !strings.HasSuffix(name, "_test.go") {
				checkPure(t, name, allowed)
			}
		}
	}
}

func checkPure(t *testing.T, name string, allowed map[string]string) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range file.Imports {
		path, _ := strconv.Unquote(i.Path.Value)
		if _, ok := allowed[path]; !ok || i.Name != nil {
			t.Errorf("%s imports %s; it is pure and imports, by their own names, only what purity_test.go lists",
				set.Position(i.Pos()), path)
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok {
				if why := refused[x.Name+"."+n.Sel.Name]; why != "" {
					t.Errorf("%s uses %s.%s: %s", set.Position(n.Pos()), x.Name, n.Sel.Name, why)
				}
			}
		case *ast.GoStmt:
			t.Errorf("%s starts a goroutine: the same inputs must give the same answer", set.Position(n.Pos()))
		}
		return true
	})
}
