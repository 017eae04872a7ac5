package host

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What root runs may be changed by root only. That systemd runs it is proven on booted hosts.
func TestProgramsThatCannotRun(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root can make root's files")
	}
	for _, tt := range []struct {
		why, name   string
		folder, mod os.FileMode
		owner       int
		want        string
	}{
		{"as it should be", "upgrade", 0o755, 0o755, 0, ""},
		{"no program", "other", 0o755, 0o755, 0, "there is no /etc/suffrage-run/other"},
		{"a path", "../upgrade", 0o755, 0o755, 0, "no name of a program"},
		{"not executable", "upgrade", 0o755, 0o644, 0, "chmod +x /etc/suffrage-run/upgrade"},
		{"its group may write it", "upgrade", 0o755, 0o775, 0, "others than root may write /etc/suffrage-run/upgrade"},
		{"all may write the folder", "upgrade", 0o777, 0o755, 0, "others than root may write /etc/suffrage-run:"},
		{"another's file", "upgrade", 0o755, 0o755, 1000, "chown root:root /etc/suffrage-run/upgrade"},
	} {
		root := t.TempDir()
		folder := filepath.Join(root, programDir)
		path := filepath.Join(folder, "upgrade")
		for _, err := range []error{os.MkdirAll(folder, 0o755), os.WriteFile(path, nil, 0o755), os.Chmod(path, tt.mod), os.Chmod(folder, tt.folder), os.Chown(path, tt.owner, 0)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := (Program{Name: tt.name, Root: root}).explainUnrunnable(); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.why, got, tt.want)
		}
	}
}

func TestOnlyExitStatusZeroIsASuccess(t *testing.T) {
	for _, tt := range []struct {
		state        string
		code, status int32
		want         string
	}{
		{"active", codeExited, 0, ""},
		{"failed", codeExited, 3, "exit status 3"},
		{"active", codeExited, 3, "exit status 3"}, // it ended after the state was read
		{"deactivating", codeExited, 3, "exit status 3"},
		{"deactivating", codeExited, 0, "its unit was stopped"},
		{"active", codeKilled, 15, "killed by signal 15 (terminated)"},
		{"failed", codeDumped, 11, "killed by signal 11 (segmentation fault)"},
		{"failed", 0, 0, "it could not start"},
	} {
		if got := describeFailure(tt.state, tt.code, tt.status); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
