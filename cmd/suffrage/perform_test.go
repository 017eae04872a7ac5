package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestEveryConfirmedChangeIsAnAction(t *testing.T) {
	eachFunction(t, ".", func(file, name string, uses map[string]bool) {
		asks := uses["confirm"] || uses["confirmText"] || uses["promptYes"] || uses["promptPhrase"]
		if asks && name != "perform" && name != "confirm" && name != "confirmText" {
			t.Errorf("%s: %s asks for a confirmation: write an action, and pass it to perform", file, name)
		}
	})
	questions := 0
	eachFunction(t, "../../internal", func(file, name string, uses map[string]bool) {
		if name == "Prepare" && (uses["Question"] || uses["Phrase"]) {
			if questions++; !uses["Digest"] {
				t.Errorf("%s: Prepare asks for a confirmation, but sets no digest", file)
			}
		}
		if filepath.Base(filepath.Dir(file)) == "page" && (uses["Apply"] || uses["Prepare"]) {
			t.Errorf("%s: %s compares no digest: call action.ApplyConfirmed", file, name)
		}
	})
	if questions < 10 {
		t.Errorf("only %d actions with a confirmation were found", questions)
	}
}

// eachFunction visits the product's functions below a folder, each with the identifiers in its body.
func eachFunction(t *testing.T, dir string, visit func(file, name string, uses map[string]bool)) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
				uses := map[string]bool{}
				for n := range ast.Preorder(f.Body) {
					if id, ok := n.(*ast.Ident); ok {
						uses[id.Name] = true
					}
				}
				visit(path, f.Name.Name, uses)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Mode active would carry out a request that was stored while its question waited.
func TestAnswerCountsOnlyForTheShownPlan(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	o, kv := newOwner(t, c.Members...), configured(t, c)
	for _, want := range []int{exitFailed, exitOK} {
		x := onTerminal(t, 200, 100, nil, "mode", "active", "--config", o.settings)
		polltest.Until(t, time.Minute, "the question", func() bool { return strings.Contains(x.All(), "Type yes to go on") })
		if want == exitFailed {
			if err := etcd.PutRequest(t.Context(), kv, membership.Request{Target: 5, By: "ben", At: time.Now()}); err != nil {
				t.Fatal(err)
			}
		}
		x.Press("yes\n")
		if code := x.ends(); code != want {
			t.Fatalf("exit code %d, want %d:\n%s", code, want, x.All())
		}
		if p, err := etcd.LoadPolicy(t.Context(), kv); err != nil || (p.Mode != nil) != (want == exitOK) {
			t.Errorf("after exit code %d the mode is %v, %v", want, p.Mode, err)
		}
	}
}
