package localk3s

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/k3s/k3sconfig"
)

func TestK3sRestarts(t *testing.T) {
	saved := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	const file = `{"Timestamp": "2026-01-02T03:04:05Z", "Content": "b2xk"}` // "old"
	present := bootstraptest.Seal(t, "hunter2", `{"PasswdFile": `+file+`, "ServiceKey": `+file+`, "Later": `+file+`}`)
	for _, tt := range []struct {
		name, token, passwd string
		age                 time.Duration
		sealed              []byte
		want                string
	}{
		{"its own token", "", "old", time.Hour, present, ""},
		{"the short form", "hunter2", "old", 0, present, ""},
		{"a rotated token", "hunter1", "old", 0, present, "token from config.yaml does not match"},
		{"a deleted token file", "/nowhere", "old", 0, present, "token-file /nowhere is missing"},
		{"a changed file", "", "new", 3 * time.Second, present, "server/cred/passwd\n"},
		{"a file that K3s replaces", "", "new", 2 * time.Second, present, ""},
		{"a record without times", "", "new", time.Hour, bootstraptest.Seal(t, "hunter2", `{"PasswdFile": "b2xk"}`), ""},
		{"a short record", "", "old", 0, []byte("salt:AAAA"), "read K3s's bootstrap data on h1"},
	} {
		dir := t.TempDir()
		passwd := filepath.Join(dir, "server", "cred", "passwd")
		if err := errors.Join(os.MkdirAll(filepath.Dir(passwd), 0o700), os.WriteFile(passwd, []byte(tt.passwd), 0o600), os.Chtimes(passwd, saved, saved.Add(tt.age)),
			os.WriteFile(filepath.Join(dir, "server", "token"), []byte("K10abc::server:hunter2\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		flag := "token"
		if filepath.IsAbs(tt.token) {
			flag = "token-file"
		}
		err := CheckCanRestart("h1", dir, k3sconfig.Settings{flag: {{Value: tt.token, From: "config.yaml"}}}, func(key string) ([]byte, error) {
			return map[string][]byte{"/bootstrap/f52fbd32b2b3": tt.sealed}[key], nil
		})
		if (err == nil) != (tt.want == "") || err != nil && (!strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter")) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
