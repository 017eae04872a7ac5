package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"suffrage/mesh-tests/lab"
)

// During an upgrade, each version has to take the other's copies. A host sends to the next by name.
func TestVersionsHoldEachOthersCopies(t *testing.T) {
	lab.Need(t)
	t.Setenv("HTTPS_PROXY", "")
	f := begin(t)
	f.pin("h1", "h2", "h3")
	for _, host := range []string{"h1", "h3"} {
		f.install(f.Node(host), f.new, "agent")
	}
	f.well()

	for sender, holder := range map[string]string{"h1": "h2", "h2": "h3"} {
		private, err := f.Node(sender).Suffrage(t.Context(), "snapshot", "key", "--new")
		f.do(err)
		key := filepath.Join(t.TempDir(), "backup.key")
		f.do(os.WriteFile(key, []byte(private), 0o600))
		f.wait("the backup of "+sender+" is sent and proven", func() error {
			_, err := f.Node(sender).Suffrage(t.Context(), "snapshot", "backup")
			return err
		})

		listed, err := f.Node("h1").Suffrage(t.Context(), "snapshot", "list", "-o", "json")
		f.do(err)
		var files []struct{ Path, Host, Place string }
		f.do(json.Unmarshal([]byte(listed), &files))
		copies := 0
		for _, file := range files {
			if file.Host == sender && filepath.Ext(file.Path) == ".age" && file.Place == holder {
				_, err := f.Node("h1").Suffrage(t.Context(), "snapshot", "verify", "--drill", file.Path, "--key", key)
				f.do(err)
				copies++
			}
		}
		if copies == 0 {
			t.Errorf("%s has no copy of %s:\n%s", holder, sender, listed)
		}
	}
}
