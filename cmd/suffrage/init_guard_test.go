package main

import (
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/admission"
	"suffrage/internal/identity"
)

// Each case begins with a first host's files, and removes those that were not restored.
func TestInitRefusesAnExistingFleet(t *testing.T) {
	const list, refused = "data-authority/hosts.signed", "h1 has files of an existing fleet"
	for _, tt := range []struct {
		name, lost, flag, want                    string
		joined, invited, private, roster, damaged bool
	}{
		{name: "the CA's folder", joined: true, lost: "etc", want: "with h1, h2"},
		{name: "dry-run", joined: true, lost: "etc", flag: "--dry-run", want: refused},
		{name: "the CA's folder below private", joined: true, private: true, lost: "etc", want: "with h1, h2"},
		{name: "the CA's folder and the host's key", joined: true, want: "with h1, h2"},
		{name: "a copy from before others joined", lost: "etc", want: refused},
		{name: "that copy and the host's key", invited: true, want: refused},
		{name: "the CA without its list", lost: "etc " + list, want: "not made on this host"},
		{name: "the CA without its list and the host's key", lost: list, want: "this host's certificate"},
		{name: "only the host's files", lost: "data-authority", want: "this host's certificate"},
		{name: "a damaged list", damaged: true, want: "unreadable"},
		{name: "an outdated roster", joined: true, roster: true, want: "with h1, h2"},
		{name: "a copy named by the flag", lost: "etc data-authority", flag: "--authority=copy", want: "no roster to adopt"},
		{name: "interrupted after the key", lost: "data-authority etc/host.crt etc/ca.crt"},
		{name: "interrupted after the CA", lost: list + " etc/host.crt etc/ca.crt"},
		{name: "interrupted after the certificates"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			e := enteringIn(t, "--address", "100.64.0.1")
			root, dir := filepath.Dir(e.s.Dir), e.s.AuthorityDir()
			l, err := e.begin(1)
			check(err)
			if tt.roster {
				check(os.WriteFile(e.s.HostList().Roster, []byte("hosts:\n"+l.Hosts[0].Entry()), 0o644))
			}
			if tt.joined {
				ca, err := identity.LoadAuthority(dir)
				check(err)
				l.Number++
				l.Hosts = append(l.Hosts, identity.RosterHost{Name: "h2", Address: netip.MustParseAddr("100.64.0.2"), Port: identity.DefaultPort, Fingerprint: identity.Fingerprint{2}})
				l, err = ca.SignList(*l)
				check(err)
				check(admission.ListIn(dir).Write(l))
			}
			if tt.invited {
				check(os.WriteFile(filepath.Join(dir, admission.InvitationsFile), []byte("{}"), 0o600))
			}
			if tt.damaged {
				check(os.Truncate(filepath.Join(root, list), 20))
			}
			if tt.private {
				check(os.Mkdir(filepath.Join(root, "private"), 0o700))
				check(os.Rename(dir, filepath.Join(root, "private/data-authority")))
			}
			for _, name := range strings.Fields("data " + tt.lost) {
				check(os.RemoveAll(filepath.Join(root, name)))
			}
			check(e.c.ParseFlags(strings.Fields(tt.flag)))
			e.dry = tt.flag == "--dry-run"
			files := func() map[string]string {
				all := map[string]string{}
				check(filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
					if err == nil && !d.IsDir() {
						all[path] = contentOf(t, path)
					}
					return err
				}))
				return all
			}

			before := files()
			_, err = e.begin(1)
			if tt.want == "" {
				check(err)
				return
			}
			if err == nil || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if !maps.Equal(before, files()) {
				t.Error("init changed files")
			}
		})
	}
}
