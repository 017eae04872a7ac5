package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// layers lists the application's packages from the top down. All other product packages are below them.
var layers = []string{"cmd/suffrage", "internal/demo", "internal/daemon", "internal/page",
	"internal/recovery", "internal/mover", "internal/install", "internal/hostconfig", "internal/hostcheck", "internal/backupfile",
	"internal/authority", "internal/localk3s", "internal/unfinished", "internal/machine", "internal/action",
	"internal/view/tui", "internal/view/observation", "internal/view", "internal/fleet", "internal/settings"}

// leaves are for any package to use, so they import only the deciding core.
var leaves = []string{"internal/event", "internal/distro"}

func TestImportsPointDown(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	unseen := slices.Concat(layers, leaves)
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		from, ours := strings.CutPrefix(paths[0], "suffrage/")
		if !ours {
			continue
		}
		unseen = slices.DeleteFunc(unseen, func(p string) bool { return p == from })
		for _, path := range paths[1:] {
			to, ours := strings.CutPrefix(path, "suffrage/")
			level := slices.Index(layers, to)
			switch {
			case path == "github.com/spf13/cobra" && from != layers[0]:
				t.Errorf("%s imports cobra: pass a context and options instead", from)
			case level >= 0 && !slices.Contains(layers[:level], from):
				t.Errorf("%s imports %s, which is above it", from, to)
			case ours && slices.Contains(leaves, from) && !slices.Contains([]string{"fitness", "membership"}, to):
				t.Errorf("%s imports %s, but must stay free of I/O", from, to)
			}
		}
	}
	if len(unseen) > 0 {
		t.Errorf("the program does not use %v", unseen)
	}
}
