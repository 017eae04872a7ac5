package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/bundle"
)

func TestKeyRemovalPointsToOtherHosts(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "suffrage.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "{host: h1, dir: %q, data: %[1]q}", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	_, old, _ := bundle.NewKey()
	_, next, _ := bundle.NewKey()
	var out, errs strings.Builder
	root := newRoot()
	root.SetArgs([]string{"snapshot", "key", "--add", next, "--remove", old, "--config", path})
	root.SetOut(&out)
	root.SetErr(&errs)
	if err := (bundle.Recipients{old}).Save(filepath.Join(dir, "backup-recipients")); err != nil {
		t.Fatal(err)
	}
	switch err := root.Execute(); {
	case os.Geteuid() != 0:
		if !strings.Contains(fmt.Sprint(err), "only root") {
			t.Errorf("without root: %v", err)
		}
	case err != nil || out.String() != next+"\n" || !strings.Contains(errs.String(), "Remove the key on the other hosts too"):
		t.Errorf("%v; stdout has %q, and stderr %q", err, &out, &errs)
	}
}
