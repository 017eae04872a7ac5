package setup

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/bundle"
	"suffrage/internal/distro"
	"suffrage/internal/founding"
	"suffrage/internal/settings"
)

func TestBundleAppearsWholeOrNotAtAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "fleet.age")
	write := func(text string, err error) error {
		return writeWhole(path, func(w io.Writer) error {
			if _, failed := io.WriteString(w, text); failed != nil || pathExists(path) && text != "second" {
				t.Errorf("it has its name before it is complete: %v", failed)
			}
			return err
		})
	}
	if write("half", io.ErrShortWrite) == nil || pathExists(path) || pathExists(path+".partial") {
		t.Error("a failed write left a file")
	}
	must(t, os.WriteFile(path+".partial", []byte("what a killed run left"), 0o600), write("whole", nil))
	err := write("second", nil)
	if got, _ := os.ReadFile(path); string(got) != "whole" || err == nil {
		t.Errorf("the file has %q; the second write: %v", got, err)
	}
}

// join --aside may be killed after any rename.
func TestMoveAsideContinues(t *testing.T) {
	f := newLostFleet(t, "etcd")
	for _, moved := range []string{"", "data/etcd", "data-authority", "etc/ca.crt", "etc/host.crt", "etc/host.key", "data/fleet/hosts.signed"} {
		path := f.newSurvivor()
		root, m := filepath.Dir(filepath.Dir(path)), f.restorer(path, founding.Own).machine
		files := len(digests(t, path))
		if moved != "" {
			must(t, renameAside(filepath.Join(root, moved)))
		}
		must(t, m.leaveLostFleet(t.Context(), netip.Addr{}))
		e := installer{Options: Options{DryRun: true, Address: "127.0.0.1"}, s: m.s, hasConfig: true}
		if _, err := e.createFleet(t.Context(), 1); err != nil || pathExists(m.s.HostList().List) || pathExists(m.s.HostList().Roster) {
			t.Errorf("killed after %q, the host is not fresh: %v", moved, err)
		}
		if now := len(digests(t, path)); now != files {
			t.Errorf("killed after %q, it has %d of %d files", moved, now, files)
		}
	}
}

func TestRestoreFromBareSnapshot(t *testing.T) {
	f := newLostFleet(t, "etcd")
	f.h2.Close()
	bare, _ := filepath.Glob(filepath.Join(filepath.Dir(f.bundle), "*.db"))
	var archive bytes.Buffer // as K3s compresses it
	zipper := zip.NewWriter(&archive)
	data, err1 := os.ReadFile(bare[0])
	entry, err2 := zipper.Create("etcd-snapshot-h1-1766577600")
	must(t, err1, err2)
	_, err := entry.Write(data)
	must(t, err, zipper.Close(), os.WriteFile(bare[0]+".zip", archive.Bytes(), 0o600))
	must(t, f.restorer(f.newHost(""), bare[0]+".zip").restore(t.Context(), "", new([]string)))
	r := f.restorer(f.newHost(""), bare[0])
	r.Key, r.Voters = nil, 5
	must(t, r.restore(t.Context(), "", new([]string)))
	here, err1 := r.s.Standing()
	list, err2 := r.s.HostList().LoadList()
	must(t, err1, err2)
	if quota := f.restorer(r.Config, "").s.Member.Quota; quota != 3<<30 {
		t.Errorf("etcd would start with a quota of %d", quota)
	}
	if !here.Datastore || list.Voters != 1 || r.state.Voters != 5 || strings.Join(r.state.Gone, ",") != "h2,h3" {
		t.Errorf("%+v with %d voters, without %v", here, list.Voters, r.state.Gone)
	}
}

func TestForeignEtcdGetsNoBackupKey(t *testing.T) {
	s := settings.Settings{Flavour: distro.External.Name, Dir: t.TempDir()}
	_, public, _ := bundle.NewKey()
	_, keyErr := ChangeRecipients(s, []string{public}, nil)
	_, backupErr := BackUpNow(t.Context(), s)
	if want := s.Distro().ErrNoMember; !errors.Is(keyErr, want) || !errors.Is(backupErr, want) || pathExists(recipientsFile(s)) {
		t.Errorf("a new key: %v; a backup: %v", keyErr, backupErr)
	}
}
