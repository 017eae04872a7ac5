package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// The services' user owns the folder data, and has replaced data/fleet with a link.
func TestRootWritesThroughLinks(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give folders to other users")
	}
	const service, other = 1234, 1235
	for target, want := range map[string]error{
		"inside":     nil,
		"../own":     nil,
		"../root's":  ErrForeignLink,
		"../other's": ErrForeignLink,
		"absolute":   ErrForeignLink,
	} {
		top := t.TempDir()
		for _, dir := range []struct {
			name  string
			owner int
		}{{"data", service}, {"data/inside", 0}, {"own", service}, {"root's", 0}, {"other's", other}} {
			if path := filepath.Join(top, dir.name); errors.Join(os.Mkdir(path, 0o755), os.Chown(path, dir.owner, 0)) != nil {
				t.Fatalf("cannot make %s", path)
			}
		}
		link := target
		if target == "absolute" {
			link = top // an absolute link to a folder of root
		}
		if err := os.Symlink(link, filepath.Join(top, "data/fleet")); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(top, "data/fleet/hosts.signed")
		err := WriteFile(path, nil, 0o644)
		if _, missing := os.Stat(path); !errors.Is(err, want) || (missing == nil) != (want == nil) {
			t.Errorf("a link to %s: %v, and the file: %v; want %v", target, err, missing, want)
		}
	}
}
