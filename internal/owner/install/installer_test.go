package install

import (
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/admission"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newTestInstaller is a host with its files in a folder of the test.
func newTestInstaller(t *testing.T, o Options) *Installer {
	t.Helper()
	dir := t.TempDir()
	s := settings.Default()
	s.Host, s.Dir, s.Data = "h1", filepath.Join(dir, "etc"), filepath.Join(dir, "data")
	o.Config = filepath.Join(s.Dir, "suffrage.yaml")
	return &Installer{Options: o, Settings: s, UID: os.Getuid(), GID: os.Getgid()}
}

// TestBegin makes a fleet's files, and leaves them as they are when it is given again.
func TestBegin(t *testing.T) {
	e := newTestInstaller(t, Options{Address: "100.64.0.1/24"}) // as it is copied from ip address
	list, err := e.CreateFleet(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	if list.Number != 1 || list.Voters != 3 || list.Authority.String() != "100.64.0.1:7404" {
		t.Errorf("list %+v", list)
	}
	e.Settings.Complete()
	key, roster, problems := hostcheck.Identity(e.Settings)
	if len(problems) > 0 || roster.Len() != 1 {
		t.Errorf("the files of %v do not fit: %v", key, problems)
	}
	s, err := settings.Read(e.Config)
	if err != nil || s.Host != "h1" {
		t.Errorf("settings of %q: %v", s.Host, err)
	}
	if os.Geteuid() == 0 { // killed before the key had its owner
		if err := os.Chown(e.Settings.KeyFile(), e.UID+1, e.GID); err != nil {
			t.Fatal(err)
		}
	}
	again, err := e.CreateFleet(t.Context(), 3)
	if err != nil || string(again.Text()) != string(list.Text()) {
		t.Errorf("interrupted before its end, it makes another list: %v", err)
	}
	f, err := os.Stat(e.Settings.KeyFile())
	if err != nil || int(f.Sys().(*syscall.Stat_t).Uid) != e.UID {
		t.Errorf("the services cannot read the key: %+v, %v", f, err)
	}
}

// TestAdopt makes a roster that was written by hand the first signed list.
func TestAdopt(t *testing.T) {
	e := newTestInstaller(t, Options{})
	if err := os.MkdirAll(e.Settings.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	key, err := e.ensureKey()
	if err != nil {
		t.Fatal(err)
	}
	text := "hosts:\n"
	for _, h := range []identity.RosterHost{
		{Name: "h1", Address: netip.MustParseAddr("100.64.0.1"), Fingerprint: key.Fingerprint()},
		{Name: "h2", Address: netip.MustParseAddr("100.64.0.2"), Fingerprint: identity.Fingerprint{2}},
	} {
		text += h.Entry()
	}
	if err := os.WriteFile(e.Settings.HostList().Roster, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := e.CreateFleet(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "--authority") {
		t.Errorf("the authority is elsewhere: %v", err)
	}
	if _, err := identity.NewAuthority(e.Settings.Dir); err != nil {
		t.Fatal(err)
	}
	list, err := e.CreateFleet(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Hosts) != 2 || list.Voters != 0 || e.Settings.RosterFile() != e.Settings.HostList().List {
		t.Errorf("list %+v; %s counts", list, e.Settings.RosterFile())
	}
	if kept, err := admission.ListIn(e.Settings.AuthorityDir()).LoadList(); err != nil || kept.Number != 1 {
		t.Errorf("the authority's own: %v", err)
	}
	if _, err := identity.LoadAuthority(e.Settings.AuthorityDir()); err != nil {
		t.Error(err)
	}
	other := t.TempDir()
	if _, err := identity.NewAuthority(other); err != nil {
		t.Fatal(err)
	}
	e.AuthorityDir = other
	if _, err := e.CreateFleet(t.Context(), 1); err == nil || !strings.Contains(err.Error(), "not the one that this fleet trusts") {
		t.Errorf("another fleet's authority: %v", err)
	}
}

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
		{name: "a copy named by the flag", lost: "etc data-authority", flag: "--authority=copy", want: "no roster.yaml to adopt"},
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
			e := newTestInstaller(t, Options{Address: "100.64.0.1"})
			root, dir := filepath.Dir(e.Settings.Dir), e.Settings.AuthorityDir()
			l, err := e.CreateFleet(t.Context(), 1)
			check(err)
			if tt.roster {
				check(os.WriteFile(e.Settings.HostList().Roster, []byte("hosts:\n"+l.Hosts[0].Entry()), 0o644))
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
			_, e.AuthorityDir, _ = strings.Cut(tt.flag, "--authority=")
			e.DryRun = tt.flag == "--dry-run"
			files := func() map[string]string {
				all := map[string]string{}
				check(filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
					if err == nil && !d.IsDir() {
						data, err := os.ReadFile(path)
						check(err)
						all[path] = string(data)
					}
					return err
				}))
				return all
			}

			before := files()
			_, err = e.CreateFleet(t.Context(), 1)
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

// The settings that init and join write on a host with K3s are correct, and say where K3s is.
func TestK3sSettings(t *testing.T) {
	usual := distro.K3s.Paths
	for _, dirs := range []distro.Paths{usual, {DataDir: "/data/k3s", ConfigDir: "/etc/k3s.yaml.d", AgentUnit: "k3s.service"}} {
		k := &localk3s.Installation{Dirs: dirs, ServerUnit: "k3s-server.service"}
		was := settings.Default()
		was.Host, was.Data = "h1", t.TempDir()
		file := filepath.Join(t.TempDir(), "suffrage.yaml")
		text := renderSettings(advice.Run("suffrage init"), k.ApplyTo(was))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := settings.Read(file)
		if err != nil || s.Host != "h1" || s.Flavour != "k3s" || s.K3s != dirs || s.Agent.Unit != k.ServerUnit {
			t.Errorf("%s: %+v, %v", text, s.K3s, err)
		}
		if err := s.Validate(); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if dirs == usual && strings.Contains(text, "data_dir") {
			t.Errorf("it says what is so anyway: %s", text)
		}
	}
}

// A host has the name of its Node.
func TestK3sName(t *testing.T) {
	for _, tt := range []struct {
		k          localk3s.Installation
		given      string
		want, says string
	}{
		{localk3s.Installation{RunsEtcd: true, Node: "h1"}, "", "h1", ""},
		{localk3s.Installation{RunsEtcd: true, Node: "h1"}, "h1", "h1", ""},
		{localk3s.Installation{RunsEtcd: true, Node: "h1"}, "h9", "", "leave --name out"},
		{localk3s.Installation{RunsEtcd: true, Node: "h1.lan"}, "", "h1.lan", ""},
		{localk3s.Installation{Node: "h4.lan"}, "", "h4.lan", ""},
		{localk3s.Installation{Node: "attic"}, "", "attic", ""},
		{localk3s.Installation{Node: "attic"}, "h4", "h4", ""}, // perhaps of a fleet with an etcd of its own
	} {
		e := newTestInstaller(t, Options{Name: tt.given})
		e.Settings.Host, e.K3s = "", &tt.k
		err := e.chooseName()
		if e.Settings.Host != tt.want || (err != nil) != (tt.says != "") || err != nil && !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%+v with --name %q: %q, %v", tt.k, tt.given, e.Settings.Host, err)
		}
	}
}

func TestInitAgainIgnoresNoOption(t *testing.T) {
	e := newTestInstaller(t, Options{Address: "100.64.0.1"})
	list, err := e.CreateFleet(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	grown := *list
	grown.Hosts = append(grown.Hosts, identity.RosterHost{Name: "h2"})
	for _, tt := range []struct {
		list    *identity.List
		voters  int
		address string
		want    string
	}{
		{list, 0, "", ""},
		{list, 1, "100.64.0.1/24", ""},
		{list, 3, "", "sudo suffrage init --voters 3"},
		{&grown, 3, "", "sudo suffrage target 3"},
		{list, 0, "100.64.0.9", "cluster readdress --address 100.64.0.9"},
		{list, 0, "nonsense", "--address"},
	} {
		e.Voters, e.Address = tt.voters, tt.address
		if err := e.checkSameOptions(tt.list); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("--voters %d --address %q: %v, want %q", tt.voters, tt.address, err, tt.want)
		}
	}
}

func TestInitAgainRefusesAnotherAuthority(t *testing.T) {
	e, other := newTestInstaller(t, Options{Address: "100.64.0.1"}), newTestInstaller(t, Options{Address: "100.64.0.2"})
	_, err1 := e.CreateFleet(t.Context(), 1)
	_, err2 := other.CreateFleet(t.Context(), 1)
	must(t, err1, err2)
	for dir, refused := range map[string]bool{"": false, e.Settings.AuthorityDir(): false, other.Settings.AuthorityDir(): true, t.TempDir(): true} {
		if e.AuthorityDir = dir; (e.checkSameAuthority() != nil) != refused {
			t.Errorf("--authority %q: want refused %t", dir, refused)
		}
	}
}
