package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

// statusAfter returns the status of a model fleet beside K3s, in one line, after a change to each host.
func statusAfter(f pagetest.Fleet, change func(*membership.Host)) string {
	f.K3s = true
	state := f.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC))
	for i := range state.Inputs.View.Hosts {
		change(&state.Inputs.View.Hosts[i])
	}
	state.Decision = membership.Decide(state.Inputs)

	var screen strings.Builder
	NewStatus(settings.Settings{}, state).Print(&screen)
	return strings.Join(strings.Fields(screen.String()), " ")
}

func TestStatusTellsANewerK3sOnceAndCalmly(t *testing.T) {
	got := statusAfter(pagetest.Fleet{Hosts: 4, Backups: true}, func(h *membership.Host) { h.Node.Kubelet = "v1.99.0+k3s1" })

	isCalm := strings.HasPrefix(got, "healthy") && strings.Contains(got, "You need not do anything.")
	if strings.Count(got, "K3s 1.99 is newer") != 1 || !isCalm {
		t.Errorf("status prints: %s", got)
	}
}

func TestStatusNamesTheFlagsThatASwapWouldDrop(t *testing.T) {
	got := statusAfter(pagetest.Fleet{Hosts: 4, Slow: "h3", Delay: 0.6}, func(h *membership.Host) {
		h.Facts.K3sCarry = &fitness.K3sCarry{}
		if h.Name == "h1" {
			h.Facts.K3sCarry.Unknown = []string{"newer-flag"}
		}
	})

	if !strings.Contains(got, "h4 will not get K3s settings") || !strings.Contains(got, "newer-flag") {
		t.Errorf("status prints: %s", got)
	}
}
