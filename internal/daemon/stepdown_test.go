package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/membership"
)

func TestVirtualIPLeavesAServerThatStepsDown(t *testing.T) {
	const stepped = "disable-apiserver: true\n"
	for _, tc := range []struct {
		name, grade, flags string
		serves             int
		loses              bool
	}{
		{"a full server keeps it", "", "", 6443, false},
		{"it serves something else", stepped, "", 443, false},
		{"it serves the API", stepped, "", 6443, true},
		{"the unit sets the port", stepped, "--https-listen-port 443", 443, true},
		{"the supervisor has another port", stepped, "--supervisor-port 9345", 6443, true},
	} {
		var s settings.Settings
		s.Flavour, s.K3s.ConfigDir = membership.K3s, filepath.Join(t.TempDir(), "config.yaml.d")
		s.Agent.Unit = "k3s-test.service"
		machinetest.UseManager(t, machinetest.Services{Commands: map[string]string{s.Agent.Unit: "k3s server " + tc.flags}})
		s.Address.Serves = []int{tc.serves}
		err := os.Mkdir(s.K3s.ConfigDir, 0o700)
		if err == nil && tc.grade != "" {
			err = os.WriteFile(filepath.Join(s.K3s.ConfigDir, "99-suffrage-grade.yaml"), []byte(tc.grade), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		if loses := losesAPIServer(s, followK3sSettings(t.Context(), s)()); loses != tc.loses {
			t.Errorf("%s: gives it away: %t", tc.name, loses)
		}
	}
}

func TestVirtualIPLeavesAFormerServer(t *testing.T) {
	for _, tc := range []struct {
		name           string
		flavour        string
		serves         []int
		fenced, leaves bool
	}{
		{"a server", membership.K3s, nil, false, false},
		{"a former server", membership.K3s, nil, true, true},
		{"a port check decides", membership.K3s, []int{443}, true, false},
		{"a standby of Suffrage's etcd", settings.Default().Flavour, nil, true, false},
	} {
		var s settings.Settings
		s.Flavour, s.Data, s.Address.Serves = tc.flavour, t.TempDir(), tc.serves
		if tc.fenced {
			if err := os.WriteFile(filepath.Join(s.Data, "fence.json"), []byte("{}"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := isFormerServer(s); got != tc.leaves {
			t.Errorf("%s: gives it away: %t", tc.name, got)
		}
	}
}
