package view

import (
	"strings"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func TestStatusTellsOfUnprotectedMarks(t *testing.T) {
	l := fleet.State{LacksMarkPolicy: true}
	untrusted := &membership.Node{UntrustedMark: true}
	l.Inputs.View.Hosts = []membership.Host{
		{Name: "h4", Node: untrusted},
		{Name: "h5", Node: untrusted, Mark: membership.Mark{Eligible: &membership.Say{Value: true}}},
	}
	s := NewStatus(settings.Default(), l)
	var screen strings.Builder
	s.Print(&screen)
	for _, text := range []string{screen.String(), strings.Join(s.Decision.Warnings, "\n")} {
		text = strings.Join(strings.Fields(text), " ")
		if !strings.Contains(text, "suffrage-marks is missing") || !strings.Contains(text, "suffrage host eligible h4") ||
			strings.Contains(text, "makes h5 eligible") {
			t.Errorf("got %s", text)
		}
	}
}
