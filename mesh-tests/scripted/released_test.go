package scripted

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestReleasedProgramHasNoScript reads each of our files that the released program is built from.
func TestReleasedProgramHasNoScript(t *testing.T) {
	const ourFiles = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-deps", "-f", ourFiles, "suffrage/cmd/suffrage").Output()
	if err != nil || !bytes.Contains(out, []byte("/internal/service/agent/store.go\n")) {
		t.Fatalf("%v: %s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		path := strings.TrimSpace(line)
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range []string{"SUFFRAGE_LAB", `"suffrage/mesh-tests/`} {
			if bytes.Contains(source, []byte(word)) {
				t.Errorf("%s has %s: only files with the build tag suffragelab may", path, word)
			}
		}
	}
}
