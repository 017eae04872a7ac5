package view

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

func TestSharedSettingsSayOnlyWhatIsKnown(t *testing.T) {
	const unknown = "The fleet's values are unknown"
	dir := t.TempDir()
	path := filepath.Join(dir, "suffrage.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndata: %s\nagent: {period: 2s}\n", dir), 0o600); err != nil {
		t.Fatal(err)
	}

	read := func() settings.Settings {
		cfg, err := settings.Read(path)
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	shows := func(stored *map[string]string, wants ...string) string {
		var out strings.Builder
		NewSharedSettings(read(), stored, membership.View{}).Print(&out)
		screen := strings.Join(strings.Fields(out.String()), " ")
		for _, want := range wants {
			if !strings.Contains(screen, want) {
				t.Errorf("%q is missing:\n%s", want, &out)
			}
		}
		return screen
	}

	// The host has no copy yet. Its default must not pass for the fleet's value.
	if screen := shows(nil, "controller.soak 30s default", "agent.period 2s own file"); !strings.HasPrefix(screen, unknown) {
		t.Errorf("it does not begin with %q: %s", unknown, screen)
	}

	stored := map[string]string{"controller.soak": "1m0s", "agent.period": "1s"}
	if err := read().SaveShared(stored, settings.Usage{}); err != nil {
		t.Fatal(err)
	}
	shows(nil, unknown, "controller.soak 1m0s copy", "agent.period 2s own file")

	if screen := shows(&stored, "controller.soak 1m0s fleet", "agent.period 1s fleet"); strings.Contains(screen, unknown) {
		t.Errorf("etcd has answered: %s", screen)
	}
}

func TestChangeSaysWhenItApplies(t *testing.T) {
	const (
		limit   = "applies within a minute, and nothing restarts. A changed limit moves no vote in its first 10 minutes."
		later   = "applies within a minute, or after a running operation or rollout. Only Suffrage's "
		rollout = "applies when etcd restarts. → suffrage rollout restart"
	)
	for _, tt := range []struct {
		why       string
		in        distro.Distro
		keys      string
		pending   []string // on h2
		unchanged bool
		want      string
	}{
		{why: "a limit", in: distro.K3s, keys: "controller.limits.wal_fsync", want: "The change " + limit},
		{why: "the metrics", in: distro.K3s, keys: "agent.expose_metrics",
			want: "The change applies within a minute, and nothing restarts."},
		{why: "the controller reads it", in: distro.K3s, keys: "controller.soak", want: "The change " + later + "controllers restart."},
		{why: "the agent reads it", in: distro.K3s, keys: "snapshots.keep",
			want: "The change " + later + "agents and controllers restart, and measure the hosts again."},
		{why: "etcd reads it", in: distro.Etcd, keys: "member.quota", want: "The change " + rollout},
		{why: "two kinds", in: distro.Etcd, keys: "member.quota controller.limits.wal_fsync",
			want: "The change of member.quota " + rollout + " The change of controller.limits.wal_fsync " + limit},
		{why: "no change", in: distro.K3s, keys: "controller.soak", unchanged: true},
		{why: "no change, but etcd still waits", in: distro.Etcd, keys: "member.quota", pending: []string{"member.quota"}, unchanged: true,
			want: "The change " + rollout},
		{why: "an older agent", in: distro.K3s, keys: "controller.limits.wal_fsync", pending: []string{"controller.limits.wal_fsync"},
			want: "The change " + limit + " warning: on h2 it applies only when Suffrage's agent restarts" +
				" → on h2: sudo systemctl restart suffrage-agent"},
		{why: "a key of a newer version", in: distro.Etcd, keys: "member.newer"},
	} {
		c := SettingsChanged{Unset: strings.Fields(tt.keys), Changed: !tt.unchanged, Hosts: []HostSettings{
			{Host: "h1", Settings: &fitness.SettingsFacts{}}, {Host: "h2", Settings: &fitness.SettingsFacts{Pending: tt.pending}},
		}}
		var out strings.Builder
		c.Print(&out, settings.DefaultFor(tt.in))
		effects := strings.SplitN(out.String(), "\n", len(c.Unset)+1)[len(c.Unset)]
		if got := strings.Join(strings.Fields(effects), " "); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.why, got, tt.want)
		}
	}
}
