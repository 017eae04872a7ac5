package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/host"
)

// mortalHost is a host in a folder. Its command dies at one of its calls to systemd.
type mortalHost struct {
	standby.Systemd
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
func (m *mortalHost) Reload(context.Context) error               { return m.step() }
func (m *mortalHost) Enable(context.Context, string, bool) error { return m.step() }

func (m *mortalHost) systemctl(_ context.Context, args ...string) error {
	_ = m.step()
	switch unit := args[len(args)-1]; args[0] {
	case "restart", "try-restart":
		text, _ := os.ReadFile(m.path)
		m.runs[unit] = string(text)
	case "disable":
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
	l := localChange{Change: c, path: m.path, systemctl: m.systemctl, host: func(path string) (standby.Host, error) {
		h, err := LoadStandby(path)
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
