package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// standIn writes what install.sh needs from the program.
const standIn = `#!/bin/sh
[ "$1" = man ] || exit 0
mkdir -p "$2/man1" "$2/man5" && touch "$2/man1/suffrage.1" "$2/man5/suffrage.yaml.5"
`

func TestInstallWithAnyPrefix(t *testing.T) {
	dir := t.TempDir()
	program, prefix := filepath.Join(dir, "program"), filepath.Join(dir, "R&D | tools")
	if err := os.WriteFile(program, []byte(standIn), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, destination := range []string{"", filepath.Join(dir, "staged")} {
		install := exec.Command("package/install.sh", program)
		install.Env = append(os.Environ(), "PREFIX="+prefix+"/", "DESTDIR="+destination, "RUN=")
		out, err := install.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for _, file := range []string{"bin/suffrage", "share/man/man1/suffrage.1.gz", "share/doc/suffrage/README.md"} {
			if _, err := os.Stat(filepath.Join(destination, prefix, file)); err != nil {
				t.Error(err)
			}
		}
		unit, err := os.ReadFile(filepath.Join(destination, prefix, "lib/systemd/system/suffrage-agent.service"))
		if !strings.Contains(string(unit), prefix+"/bin/suffrage") {
			t.Errorf("the unit does not name the program: %v\n%s", err, unit)
		}
		if told := strings.Contains(string(out), "PREFIX=/usr/local"); told != (destination == "") {
			t.Errorf("with DESTDIR=%s it says: %s", destination, out)
		}
	}
}
