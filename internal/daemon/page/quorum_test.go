package page

import (
	"testing"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

func TestTitleWithoutAnAPIServer(t *testing.T) {
	for mode, want := range map[string]string{membership.DryRun: "Healthy", membership.UnknownMode: "Degraded"} {
		q := quorumOf(fleet.State{Decision: membership.Decision{Mode: mode}})
		q.State, q.unfit = membership.ServiceSafe, false
		if got := q.Title(); got != want {
			t.Errorf("mode %s: the title is %q, want %q", mode, got, want)
		}
	}
}
