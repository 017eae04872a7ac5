package hostconfig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/hostcheck"
	"suffrage/membership/host"
)

// mortalHost is a host in a folder. Its command dies at one of its calls to systemd.
type mortalHost struct {
	services.Manager
	root, path    string
	calls, killAt int
	runs          map[string]string // the settings file that each unit has started with
}

var errKilled = errors.New("killed")

func (m *mortalHost) step() error {
	if m.calls++; m.calls == m.killAt {
		panic(errKilled)
	}
	return nil
}

func (m *mortalHost) File(context.Context, host.Systemd) (host.UnitFile, error) {
	return host.UnitFile{Loaded: "loaded", Enabled: "enabled"}, m.step()
}

func (m *mortalHost) Reload(context.Context) error { return m.step() }

func (m *mortalHost) Enable(context.Context, string, bool) error { return m.step() }

func (m *mortalHost) Do(_ context.Context, j services.Job) error {
	job, unit := j.Parts()
	_ = m.step()
	switch job {
	case host.JobRestart, host.JobTryRestart:
		text, _ := os.ReadFile(m.path)
		m.runs[unit] = string(text)
	case host.JobStop:
		delete(m.runs, unit)
	}
	return m.step()
}

// change reports whether the command was killed.
func (m *mortalHost) change(t *testing.T, c settings.Change, killAt int) (killed bool) {
	m.calls, m.killAt = 0, killAt
	defer func() {
		if r := recover(); r != nil && r != errKilled {
			panic(r)
		} else {
			killed = r != nil
		}
	}()
	l := localChange{Change: c, path: m.path, rules: m.root, units: services.Units{Manager: m}, host: func(path string) (standby.Host, error) {
		h, err := hostcheck.LoadStandby(path)
		h.Root, h.Systemd = m.root, m
		return h, errors.Join(err, m.step())
	}}
	if _, err := l.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	return false
}

func TestLocalChangeDiesAnywhere(t *testing.T) {
	grant := settings.Change{Set: map[string]string{"agent.reboot": "true", "address.interface": "eth0"}}
	revoke := settings.Change{Unset: []string{"agent.reboot", "address"}}
	for killAt, killed := 1, true; killed; killAt++ {
		m := &mortalHost{root: t.TempDir(), runs: map[string]string{}}
		m.path = filepath.Join(m.root, "suffrage.yaml")
		rules := filepath.Join(m.root, "etc/polkit-1/rules.d")
		err := errors.Join(os.MkdirAll(rules, 0o755), os.MkdirAll(filepath.Join(m.root, "proc/sys/user"), 0o755),
			os.WriteFile(filepath.Join(m.root, "proc/sys/user/max_user_namespaces"), []byte("1"), 0o644),
			os.WriteFile(filepath.Join(m.root, "etc/passwd"), fmt.Appendf(nil, "suffrage:x:%d:%d::/:\n", os.Getuid(), os.Getgid()), 0o644),
			os.WriteFile(m.path, fmt.Appendf(nil, "# mine\nhost: h1\nflavour: external\ndir: %s\naddress: 192.0.2.10/24\n", m.root), 0o644))
		if err != nil {
			t.Fatal(err)
		}
		killed = false
		for _, tt := range []struct {
			change       settings.Change
			rules, units int
		}{{grant, 2, 3}, {revoke, 0, 2}} {
			if m.change(t, tt.change, killAt) {
				killed = true
				m.change(t, tt.change, 0)
			}
			text, _ := os.ReadFile(m.path)
			found, _ := os.ReadDir(rules)
			if !strings.HasPrefix(string(text), "# mine\n") || strings.Contains(string(text), "reboot: true") != (tt.rules > 0) || len(found) != tt.rules || len(m.runs) != tt.units {
				t.Errorf("killed at step %d: rules %v, units %v, file:\n%s", killAt, found, m.runs, text)
			}
			for unit, started := range m.runs {
				if started != string(text) {
					t.Errorf("killed at step %d: %s has old settings", killAt, unit)
				}
			}
		}
	}
}

func TestUnsetDeletesTheInheritedBucket(t *testing.T) {
	m := &mortalHost{root: t.TempDir(), runs: map[string]string{}}
	m.path = filepath.Join(m.root, "suffrage.yaml")
	inherited := filepath.Join(standby.Kept(m.root), "inherited-s3")
	err := errors.Join(os.MkdirAll(filepath.Dir(inherited), 0o755), os.WriteFile(inherited, nil, 0o600),
		os.WriteFile(m.path, fmt.Appendf(nil, "host: h1\nflavour: external\ndir: %s\ndata: %[1]s\n", m.root), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"snapshots.s3_region", "snapshots.s3"} {
		m.change(t, settings.Change{Unset: []string{key}}, 0)
		if _, err := os.Stat(inherited); (err != nil) != (key == "snapshots.s3") {
			t.Errorf("after the unset of %s: %v", key, err)
		}
	}
}

func TestLocalChangeIsChecked(t *testing.T) {
	set := func(key, value string) settings.Change { return settings.Change{Set: map[string]string{key: value}} }
	unset := func(key string) settings.Change { return settings.Change{Unset: []string{key}} }
	const window = "maintenance: {window: 03:00-05:00, reboot: when-required}"
	for _, tt := range []struct {
		own    string
		change settings.Change
		want   string
	}{
		{"member: {quota: 8589934592}", unset("member.quota"), "a quarter more than the database"},
		{"", set("agent.reboot", "true"), "needs polkit"},
		{"", set("controller.metrics", "127.0.0.1:7403"), "listens too"},
		{"", set("member.data_dir", "/elsewhere"), "cannot change"},
		{"link", set("agent.zone", "attic"), "is a link"},
		{"member: {metrics: 'http://127.0.0.1:1'}", unset("member"), ""},
		{window, unset("maintenance.window"), ""},
		{"flavour: etcd", set("maintenance.window", "03:00-05:00"), ""},
	} {
		dir := t.TempDir()
		l := localChange{Change: tt.change, path: filepath.Join(dir, "suffrage.yaml"), rules: filepath.Join(dir, "none")}
		own, db := tt.own, filepath.Join(dir, "etcd/member/snap/db")
		if !strings.Contains(own, "maintenance") && !strings.Contains(own, "flavour") {
			own += "\nflavour: external" // which needs no roster
		}
		err := errors.Join(os.WriteFile(l.path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s\n%s\n", dir, own), 0o644),
			os.MkdirAll(filepath.Dir(db), 0o700), os.WriteFile(db, nil, 0o600), os.Truncate(db, 5<<30)) // it is sparse
		if tt.own == "link" {
			err = errors.Join(err, os.Symlink(l.path, l.path+".link"))
			l.path += ".link"
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.editFile(t.Context()); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.change.LocalCommand(), err, tt.want)
		}
	}
}

func TestContainerGetsNoPowerOverItsHost(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	path := filepath.Join(t.TempDir(), "suffrage.yaml")
	const own = "host: c1\nflavour: k3s\n"
	if err := os.WriteFile(path, []byte(own), 0o644); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"agent.reboot": "true", "address.ip": "192.0.2.10/24"} {
		change := localChange{path: path, Change: settings.Change{Set: map[string]string{key: value}}}
		if _, err := change.run(t.Context()); !errors.Is(err, errContainerGrant) {
			t.Errorf("%s: %v, want: %v", key, err, errContainerGrant)
		}
	}
	if got, _ := os.ReadFile(path); string(got) != own {
		t.Errorf("the settings have changed:\n%s", got)
	}
}
