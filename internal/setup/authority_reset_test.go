package setup

import (
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/settings"
	"suffrage/internal/standby"
)

func TestResetFollowsOnlyItsOwnLink(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Data = t.TempDir(), t.TempDir()
	file, kept := s.HostList().Authority, filepath.Join(standby.Kept(s.Data), "ca.crt")
	other := filepath.Join(t.TempDir(), "ca.crt")
	for _, c := range []struct{ link, want string }{{"", file}, {kept, kept}, {other, ""}} {
		err := os.RemoveAll(file)
		if err == nil && c.link == "" {
			err = os.WriteFile(file, nil, 0o644)
		} else if err == nil {
			err = os.Symlink(c.link, file)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ownCAFile(s); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("a link to %q: writes %q, %v; want %q", c.link, got, err, c.want)
		}
	}
}
