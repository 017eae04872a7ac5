package dbview

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

const gib = 1 << 30

func TestNextQuota(t *testing.T) {
	for _, c := range []struct {
		name    string
		members [][2]int64 // size and quota in GiB
		want    int64
	}{
		{"all are full", [][2]int64{{2, 2}, {2, 2}}, 4},
		{"one has the new quota already", [][2]int64{{2, 4}, {2, 2}}, 4},
		{"one has a higher quota", [][2]int64{{2, 2}, {2, 8}}, 8},
		{"one has no limit", [][2]int64{{2, -1}, {2, 2}}, 4},
		{"one does not answer", [][2]int64{{2, 2}, {0, 0}}, 4},
		{"etcd reports no quota", [][2]int64{{3, 0}}, 6},
		{"the quota was lowered", [][2]int64{{6, 1}}, 8},
	} {
		var sizes databaseSizes
		for _, m := range c.members {
			sizes.add(m[0]*gib, m[1]*gib)
		}
		if got := sizes.nextQuota(); got != c.want*gib {
			t.Errorf("%s: %d bytes, want %d GiB", c.name, got, c.want)
		}
	}
}

func TestRaisedQuotaOverridesOtherDropIns(t *testing.T) {
	for _, other := range []string{"50-etcd.yaml", "quota.yaml", "suffrage-carried.yaml", "tuning.yaml"} {
		cfg := settings.DefaultFor(distro.K3s)
		cfg.K3s.ConfigDir = filepath.Join(t.TempDir(), "config.yaml.d")
		var sizes databaseSizes
		sizes.add(gib, gib)
		typed := regexp.MustCompile(`echo '(.*)' \|\s+sudo tee (\S+)`).FindStringSubmatch(adviseRaise(cfg, sizes, true))
		if err := errors.Join(os.Mkdir(cfg.K3s.ConfigDir, 0o700),
			os.WriteFile(filepath.Join(cfg.K3s.ConfigDir, other), []byte("etcd-arg+: [quota-backend-bytes=1073741824]"), 0o600),
			os.WriteFile(typed[2], []byte(typed[1]), 0o600)); err != nil {
			t.Fatal(err)
		}
		if s, err := (k3sconfig.Unit{Name: "no-such-k3s.service"}).Settings(cfg.K3s.ConfigDir); s.Quota() != 2*gib {
			t.Errorf("beside %s the quota is %d: %v", other, s.Quota(), err)
		}
	}
}
