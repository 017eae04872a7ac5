package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// adviceReach finds the refusal codes and the advice in package membership that no screen has shown.
type adviceReach struct {
	// unseen has a pattern for each, by its description.
	unseen map[string]*regexp.Regexp
}

func newAdviceReach(t *testing.T) *adviceReach {
	r := &adviceReach{unseen: map[string]*regexp.Regexp{}}
	leadIns := map[ast.Node]string{} // the words before a command

	inspectProduct(t, func(at token.Position, node ast.Node) bool {
		if filepath.Dir(at.Filename) != "membership" {
			return false
		}

		if code := unquoteLiteral(node); code != "" && filepath.Base(at.Filename) == "model_codes.go" {
			r.unseen["the refusal "+code] = regexp.MustCompile(" " + code + `[(:]`)
		}

		switch name, args := splitCall(node); name {
		case "advice.Textf", "advice.Optionalf":
			for i, words := range formatVerb.Split(unquoteLiteral(args[0]), len(args)) {
				if i+1 < len(args) {
					leadIns[args[i+1]] = words[strings.LastIndexAny(words, ";,")+1:]
				}
			}
		case "advice.Run", "advice.Sudo":
			if format := unquoteLiteral(args[0]); strings.HasPrefix(format, "suffrage ") {
				r.unseen[fmt.Sprintf("%q of %s:%d", leadIns[node]+format, at.Filename, at.Line)] = advicePattern(leadIns[node], format)
			}
		}
		return true
	})

	if len(r.unseen) < 100 {
		t.Fatalf("only %d codes and commands found", len(r.unseen))
	}
	return r
}

var openValue = regexp.MustCompile(`%[sd]|\b(HOST|IN|OUT|N)\b`)

// advicePattern matches a command with the words before it. A screen may put earlier steps between the two.
func advicePattern(leadIn, format string) *regexp.Regexp {
	command := openValue.ReplaceAllLiteralString(regexp.QuoteMeta(format), `[^ ]+`)
	if leadIn = strings.TrimSpace(leadIn); leadIn == "" {
		return regexp.MustCompile(strings.ToLower(command))
	}
	return regexp.MustCompile(regexp.QuoteMeta(strings.ToLower(leadIn)) + `.{0,80}?` + strings.ToLower(command))
}

func (r *adviceReach) read(screen string) {
	screen = " " + strings.ToLower(strings.Join(strings.Fields(screen), " "))
	maps.DeleteFunc(r.unseen, func(_ string, pattern *regexp.Regexp) bool {
		start, _ := pattern.LiteralPrefix() // this search is many times faster
		return strings.Contains(screen, start) && pattern.MatchString(screen)
	})
}

func (r *adviceReach) missed() []string { return slices.Sorted(maps.Keys(r.unseen)) }
