package deploy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
		for _, file := range []string{"bin/suffrage", "share/man/man1/suffrage.1.gz", "share/doc/suffrage/README.md",
			"share/doc/suffrage/CHANGELOG.md"} {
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

// A file that gets its name before it is synced can be empty after a power cut.
func TestInstallSyncsBeforeItRenames(t *testing.T) {
	dir := t.TempDir()
	program, prefix, log := filepath.Join(dir, "program"), filepath.Join(dir, "prefix"), filepath.Join(dir, "log")
	mv, err := exec.LookPath("mv")
	err = errors.Join(err,
		os.WriteFile(program, []byte(standIn), 0o755),
		os.WriteFile(filepath.Join(dir, "sync"), []byte("#!/bin/sh\necho sync \"$@\" >>\"$LOG\"\n"), 0o755),
		os.WriteFile(filepath.Join(dir, "mv"), []byte("#!/bin/sh\necho mv \"$@\" >>\"$LOG\"\nexec "+mv+" \"$@\"\n"), 0o755))
	if err != nil {
		t.Fatal(err)
	}

	install := exec.Command("package/install.sh", program)
	install.Env = append(os.Environ(), "PREFIX="+prefix, "DESTDIR=", "RUN=", "LOG="+log, "PATH="+dir+":"+os.Getenv("PATH"))
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	calls, readErr := os.ReadFile(log)
	files, globErr := filepath.Glob(prefix + "/lib/*/*/suffrage-*")
	if err := errors.Join(readErr, globErr); err != nil || len(files) == 0 {
		t.Fatalf("%d units: %v", len(files), err)
	}
	for _, file := range append(files, prefix+"/bin/suffrage", prefix+"/lib/sysusers.d/suffrage.conf") {
		beside := filepath.Join(filepath.Dir(file), "."+filepath.Base(file)+".new")
		if !strings.Contains(string(calls), fmt.Sprintf("sync %s\nmv -f %[1]s %s\n", beside, file)) {
			t.Errorf("%s is not synced before it gets its name", file)
		}
	}

	lastCall := strings.Fields(string(calls[strings.LastIndex(string(calls), "sync "):]))
	for _, name := range []string{"bin", "lib/systemd/system", "share/man/man1", "share/doc/suffrage/README.md"} {
		if !slices.Contains(lastCall, filepath.Join(prefix, name)) {
			t.Errorf("the last call does not sync %s", name)
		}
	}
	if slices.Contains(lastCall, "-f") {
		t.Error("it syncs a whole filesystem")
	}
}
