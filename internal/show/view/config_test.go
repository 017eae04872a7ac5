package view

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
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
