package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func mustReadTree(t *testing.T) tree {
	t.Helper()
	tr, err := readTree(root, mustReadJobs(t))
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

func TestPartsForAFile(t *testing.T) {
	tr := mustReadTree(t)
	for _, tt := range []struct{ why, file, with, without string }{
		{"a heading", "probes/wal.go", "mesh-measuring race", "sim hosts-k3s"},
		{"a directory", "probes", "mesh-measuring race", "sim hosts-k3s"},
		{"a deleted file", "membership/gone.go", "sim mesh-faults", "kube"},
		{"a heading without dots ends at its directory", "membership/kube/gone.go", "kube real-k3s-pods", "sim"},
		{"a heading with dots", "docs/2-install/docker.md", "fleet hosts-install", "sim"},
		{"the nearest importers", "internal/rules/retention/retention.go", "hosts-operate", "sim tailscale"},
		{"a fuzz target", "internal/base/strict", "fuzz", "tailscale"},
		{"the tests of a file", "mesh-tests/systemd/restore_test.go", "hosts-recover hosts-k3s real-k3s-hosts", "hosts-units"},
		{"a suite's helpers", "mesh-tests/scenarios/expect_test.go", "mesh-measuring mesh-links mesh-faults", "hosts-units"},
		{"a suite's data", "mesh-tests/upgrade/testdata/moved.txt", "upgrade", "sim"},
		{"a package that serves suites", "mesh-tests/record/judge.go", "mesh-faults", "sim page"},
		{"a plan", "mesh-tests/life/plans/installer/stay.life", "real-k3s-stay", "real-k3s-go lives-kept"},
		{"a script", "mesh-tests/tools/chromium.sh", "page", "prometheus"},
	} {
		names := tr.partsFor(tt.file)
		for _, name := range strings.Fields(tt.with + " " + tt.without) {
			if want := slices.Contains(strings.Fields(tt.with), name); slices.Contains(names, name) != want {
				t.Errorf("%s: %s gives %v, want %s and not %s", tt.why, tt.file, names, tt.with, tt.without)
			}
		}
	}
}

func TestAffectedPrintsTheCommands(t *testing.T) {
	const want = `No part is known for:
  go.mod
Run as root:
  make check PART='page'
Run as root, if you have a real K3s:
  make check K3S_BIN=/usr/local/bin/k3s PART='real-k3s-stay'
`
	var out strings.Builder
	files := []string{"./mesh-tests/life/plans/installer/stay.life", "go.mod", "mesh-tests/page", "mesh-tests/page/doc.go"}
	if err := printAffected(&out, root, files); err != nil || out.String() != want {
		t.Errorf("%v:\n%s", err, out.String())
	}
}

func TestHeadingsOfPartsCoverTheProduct(t *testing.T) {
	tr := mustReadTree(t)
	for _, p := range tr.parts {
		for _, pattern := range p.about {
			if info, err := os.Stat(filepath.Join(root, strings.TrimSuffix(pattern, "/..."))); err != nil || !info.IsDir() {
				t.Errorf("the heading of %s in .ci/parts names %s, which is not a directory", p.name, pattern)
			}
		}
	}
	out, err := exec.Command("go", "list", "-deps", "suffrage/cmd/suffrage").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range strings.Fields(string(out)) {
		if dir, ours := strings.CutPrefix(pkg, "suffrage/"); ours {
			names := slices.Compact(slices.Sorted(slices.Values(tr.partsFor(dir))))
			if len(names) == 0 || len(names) == len(tr.parts) {
				t.Errorf("a change to %s affects %d of %d parts: name it in some headings of .ci/parts", dir, len(names), len(tr.parts))
			}
		}
	}
}
