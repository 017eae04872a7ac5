package settings

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/k3s/additions"
	"suffrage/membership"
)

func TestOnlyAServerRemembersTheVoters(t *testing.T) {
	s, dir := Default(), t.TempDir()
	s.Flavour, s.Data, s.Member.DataDir, s.K3s.ConfigDir = membership.K3s, dir, filepath.Join(dir, "etcd"), filepath.Join(dir, "k3s")
	put := func(file, content string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func(when string, want ...string) {
		t.Helper()
		if here, err := s.Standing(); err != nil || !slices.Equal(here.OtherVoters, want) {
			t.Errorf("%s: the other voters are %q (%v), want %q", when, here.OtherVoters, err, want)
		}
	}

	record := filepath.Join(s.K3s.ConfigDir, additions.RecordFile)
	put(record, `{"voters": ["10.0.0.2", "10.0.0.3"]}`)
	check("without a datastore")
	put(filepath.Join(s.Member.DataDir, "member", "wal", "0.wal"), "")
	check("with a datastore", "10.0.0.2", "10.0.0.3")
	put(record, "{")
	check("with a damaged record")
}
