package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/fleet/settings"
)

func TestControllerFollowsItsAgent(t *testing.T) {
	dir := t.TempDir()
	write := func(more string) settings.Settings {
		path := filepath.Join(dir, "suffrage.yaml")
		err := os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndata: %s\n%s", dir, more), 0o600)
		s, unread := settings.Read(path)
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		return s
	}
	const old, changed, third = "", "controller: {soak: 1m}", "controller: {soak: 2m}"
	for _, tt := range []struct {
		why, agent, file string
		want             error
	}{
		{"the agent has not restarted", old, changed, nil},
		{"it has", changed, changed, errNewSettings},
		{"the change does not matter", "agent: {zone: attic}", "agent: {zone: attic}", nil},
		{"the change needs no restart", "agent: {expose_metrics: true}", "agent: {expose_metrics: true}", nil},
		{"only a comment changed", "# mine", "# mine", nil},
		{"a restart would give other settings again", changed, third, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			started := write(old)
			if err := writeApplied(write(tt.agent)); err != nil {
				t.Fatal(err)
			}
			write(tt.file)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if err := followAgent(ctx, started, func(s settings.Settings) bool { return s.Agent.Zone == "" }); !errors.Is(err, tt.want) {
				t.Errorf("%s: %v, want %v", tt.why, err, tt.want)
			}
		})
	}
}
