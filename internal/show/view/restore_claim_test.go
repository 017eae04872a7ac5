package view

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/diagnosis"
)

func TestAClaimOfARestoreIsOnlyAWarning(t *testing.T) {
	l := fleet.State{RestoreClaim: &fleet.RestoreClaim{Host: "h4", At: time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)}}
	isClaim := func(said string) bool { return strings.Contains(said, "h4 says that it has replaced this cluster") }

	a := NewAnswer(l)
	i := slices.IndexFunc(a.Items, func(item diagnosis.Item) bool { return isClaim(item.Problem.Plain()) })
	if i < 0 || a.Items[i].Severity != diagnosis.Warning || a.Health.State == fleet.HealthReplaced {
		t.Errorf("the answer is %+v", a)
	}
	if warnings := NewStatus(settings.Settings{}, l).Decision.Warnings; !slices.ContainsFunc(warnings, isClaim) {
		t.Errorf("the warnings in JSON are %q", warnings)
	}
}
