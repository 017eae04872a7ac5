package observe

import (
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/rules/distro"
)

func readFlags(t *testing.T, dataDir string, flags ...string) K3sSetup {
	return readSetup(t.Context(), &scriptedUnit{flags: flags}, dataDir)
}

func TestTheDataDirectoryIsThatOfK3s(t *testing.T) {
	for want, got := range map[string]K3sSetup{
		distro.K3s.Paths.DataDir: readFlags(t, ""),
		"/srv/k3s":               readFlags(t, "", "--data-dir=/srv/k3s"),
		"/given":                 readFlags(t, "/given", "--data-dir=/srv/k3s"),
	} {
		if got.DataDir != want {
			t.Errorf("got %s, want %s", got.DataDir, want)
		}
	}
}

func TestOnlyTheDatastoreInUseIsJudged(t *testing.T) {
	s := newFakeServer(t)
	s.useSQLite(7 << 30)
	dir, moved := s.o.K3sDataDir, s.write("other.db", "")

	for endpoint, want := range map[string]string{
		"":                                       filepath.Join(dir, "server/db/state.db"),
		"sqlite://" + moved + "?_journal=WAL":    moved,
		"sqlite://./other.db":                    moved,
		"postgres://k3s:swordfish@db:5432/k3s":   "PostgreSQL at db:5432",
		"postgres://k3s:12/swordfish@db/k3s":     "PostgreSQL",
		"postgres://k3s:a@swordfish/b@db/k3s":    "PostgreSQL",
		"mysql://k3s:swordfish@tcp(db:3306)/k3s": "MySQL at db:3306",
		"https://e1:2379,https://e2:2379":        "etcd at e1:2379",
		"swordfish":                              "the database",
	} {
		files := inspectDataDir(readFlags(t, dir, "--datastore-endpoint="+endpoint))
		got := files.External
		if files.SQLite != nil {
			got += files.SQLite.File
		}
		if got != want || (files.Data == nil) != (files.External != "") {
			t.Errorf("%s: got %q in %v, want %q", endpoint, got, files.Data, want)
		}
		if files.noEtcd == nil || strings.Contains(files.noEtcd.Error(), "swordfish") {
			t.Errorf("%s: %v", endpoint, files.noEtcd)
		}
	}

	s.write("db/etcd/member/wal/0.wal", "")
	if files := inspectDataDir(readFlags(t, dir, "--datastore-endpoint=mysql://")); files.noEtcd != nil || files.External != "" {
		t.Errorf("K3s prefers its etcd to that setting: %+v", files)
	}
}

func TestJoiningNeedsAServerAndAToken(t *testing.T) {
	for flags, want := range map[string]bool{
		"--cluster-init --token=a":           false,
		"--server=https://h2:6443":           false,
		"--server=https://h2:6443 --token=a": true,
	} {
		if got := inspectDataDir(readFlags(t, t.TempDir(), strings.Fields(flags)...)).CanJoin; got != want {
			t.Errorf("%s: %t", flags, got)
		}
	}
	if (K3sSetup{}).canJoin() {
		t.Error("settings that cannot be read allow it")
	}
}
