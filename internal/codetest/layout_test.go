package codetest

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// layers lists the product's folders from the top down, as CONTRIBUTING.md draws them. A package imports only
// its own layer and those below.
var layers = []string{"cmd", "internal/demo", "internal/daemon", "internal/owner", "internal/show", "internal/fleet",
	"internal/service", "internal/host", "internal/datastore", adapterLayer, "internal/rules", coreLayer,
	"internal/k3s", "internal/base", "fitness"}

// The core is membership and the pure packages beside it. The other folders outside internal are its adapters.
const coreLayer, adapterLayer = "the core", "the adapters"

var corePackages = []string{"membership", "membership/quorum", "membership/reason", "membership/rollout", "membership/timeline"}

// layerOf returns the place of a package in layers, or -1 for a folder of internal that is not listed.
func layerOf(pkg string) int {
	if slices.Contains(corePackages, pkg) {
		return slices.Index(layers, coreLayer)
	}
	level := slices.IndexFunc(layers, func(folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") })
	if level < 0 && !strings.HasPrefix(pkg, "internal/") {
		return slices.Index(layers, adapterLayer)
	}
	return level
}

// isPure reports whether a package has to stay free of I/O.
func isPure(pkg string) bool {
	return slices.Contains([]string{"internal/rules", coreLayer, "fitness"}, layers[max(layerOf(pkg), 0)]) || slices.Contains([]string{
		"internal/k3s/additions", "internal/k3s/k3scarry", "internal/k3s/k3srelease", "internal/k3s/nextstart",
		"internal/base/advice", "internal/base/lists", "internal/base/redact", "internal/base/strict", "internal/base/text",
	}, pkg)
}

func TestImportsPointDown(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "suffrage/cmd/suffrage").Output()
	if err != nil {
		t.Fatal(err)
	}
	used := map[int]bool{}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		from, ours := strings.CutPrefix(paths[0], "suffrage/")
		if !ours {
			continue
		}
		if layerOf(from) < 0 {
			t.Errorf("%s is in no layer: move it into one of %v", from, layers)
		}
		used[layerOf(from)] = true
		for _, path := range paths[1:] {
			to, ours := strings.CutPrefix(path, "suffrage/")
			switch {
			case path == "github.com/spf13/cobra" && from != "cmd/suffrage":
				t.Errorf("%s imports cobra: pass a context and options instead", from)
			case !ours:
			case layerOf(to) < layerOf(from):
				t.Errorf("%s imports %s, which is above it", from, to)
			case isPure(from) && !isPure(to): // see TestPure
				t.Errorf("%s imports %s, but must stay free of I/O", from, to)
			}
		}
	}
	for level, folder := range layers {
		if !used[level] {
			t.Errorf("the program does not use %s", folder)
		}
	}
}
