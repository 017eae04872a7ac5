package recovery

import (
	"net/netip"
	"path/filepath"
	"testing"

	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/machine"
)

// join --aside may be killed after any rename.
func TestMoveAsideContinues(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newLostFleet(t, "etcd")
	for _, moved := range []string{"", "data/etcd", "data-authority", "etc/ca.crt", "etc/host.crt", "etc/host.key", "data/fleet/hosts.signed"} {
		path := f.newSurvivor()
		root, m := filepath.Dir(filepath.Dir(path)), f.restorer(path, founding.Own).localHost
		files := len(digests(t, path))
		if moved != "" {
			must(t, renameAside(filepath.Join(root, moved)))
		}
		must(t, m.leaveLostFleet(t.Context(), netip.Addr{}))
		e := install.Installer{Options: install.Options{DryRun: true, Address: "127.0.0.1"}, Settings: m.s, HasConfig: true}
		if _, err := e.CreateFleet(t.Context(), 1); err != nil || machine.Exists(m.s.HostList().List) || machine.Exists(m.s.HostList().Roster) {
			t.Errorf("killed after %q, the host is not fresh: %v", moved, err)
		}
		if now := len(digests(t, path)); now != files {
			t.Errorf("killed after %q, it has %d of %d files", moved, now, files)
		}
	}
}

func TestRejoinResumesWithItsFlags(t *testing.T) {
	a := &Rejoin{Options: install.Options{Config: "/srv/h2.yaml", Address: "192.0.2.2"}, Authority: "192.0.2.1"}
	got := a.newProcedure(&localHost{s: settings.Default()}, netip.Addr{}, false, nil).Resume.Plain()
	if want := "sudo suffrage join 192.0.2.1 CODE --aside --address 192.0.2.2 --config /srv/h2.yaml"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
