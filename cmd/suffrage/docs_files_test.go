package main

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"

	"suffrage/mesh-tests/pages"
)

// K3s and systemd read their drop-ins in the order of the names. So a wrong name in the manual changes which value counts.
func TestDocsNameDropInsThatExist(t *testing.T) {
	dropIn := regexp.MustCompile(`([\w-]+-suffrage[\w-]*|\bsuffrage-[\w-]+)\.(yaml|conf)\b`)

	written := map[string]bool{}
	collect := func(text string) {
		for _, name := range dropIn.FindAllString(text, -1) {
			written[name] = true
		}
	}
	collect(contentOf(t, "../../deploy/ansible/roles/suffrage/tasks/marks.yml"))
	inspectProduct(t, func(_ token.Position, node ast.Node) bool {
		collect(unquoteLiteral(node))
		return true
	})

	for _, page := range pages.All(t) {
		for _, name := range dropIn.FindAllString(pages.Read(t, page), -1) {
			if !written[name] {
				t.Errorf("%s names %s, but Suffrage writes no such file", page, name)
			}
		}
	}
}
