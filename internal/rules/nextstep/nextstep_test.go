package nextstep_test

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/rules/nextstep"
	"suffrage/membership"
)

// TestPrintedCommandsWork in cmd/suffrage shows that the results work. This keeps their words.
func TestFit(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	removal := advice.Textf("if it is gone: %s", advice.Run("suffrage remove-dead h3"))
	offer := advice.Textf("repair h3%s", advice.Optionalf("; or: %s", advice.Run("suffrage swap OUT IN")))
	stopFirst := advice.Textf("%s, then: %s", advice.Run("suffrage operations stop 20260303t000000-7"), advice.Run("suffrage swap h3 h5"))

	for _, tt := range []struct {
		why   string
		fleet pagetest.Fleet
		mode  string
		next  advice.Text
		want  string
	}{
		{"mode active needs no flag", pagetest.Fleet{Down: "h3"}, membership.Active, removal, "if it is gone: suffrage remove-dead h3"},
		{"dry-run does", pagetest.Fleet{Down: "h3"}, membership.DryRun, removal, "if it is gone: suffrage remove-dead h3 --any-mode"},
		{"so does lead", pagetest.Fleet{Down: "h3"}, membership.LeadOnly, removal, "if it is gone: suffrage remove-dead h3 --any-mode"},
		{"a leader moves in every mode", pagetest.Fleet{}, membership.DryRun, advice.From(advice.Run("suffrage lead h1")), "suffrage lead h1"},
		{"a pause ends first", pagetest.Fleet{Down: "h3", Paused: true}, membership.Active, removal,
			"if it is gone: suffrage resume, then: suffrage remove-dead h3"},
		{"another trouble comes first", pagetest.Fleet{Down: "h3", Full: true}, membership.Active, removal,
			"if it is gone: the removal is not possible now, because …"},
		{"it chooses the hosts", pagetest.Fleet{Slow: "h3"}, membership.Active, offer, "repair h3; or: suffrage swap h3 h4"},
		{"no swap would be accepted", pagetest.Fleet{Slow: "h3", Down: "h2"}, membership.Active, offer, "repair h3"},
		{"a stop begins a cooldown", pagetest.Fleet{Slow: "h3", Open: true}, membership.DryRun, stopFirst,
			"suffrage operations stop 20260303t000000-7 --any-mode, then: wait up to 10 minutes, then: suffrage swap h3 h5 --any-mode"},
	} {
		in := tt.fleet.Look(now).Inputs
		in.Policy.Mode = tt.mode

		fitted := nextstep.Fit(in, tt.next)
		start, isOpenEnded := strings.CutSuffix(tt.want, "…")
		if got := fitted.Plain(); got != tt.want && !(isOpenEnded && strings.HasPrefix(got, start)) {
			t.Errorf("%s:\n got %s\nwant %s", tt.why, got, tt.want)
		}
		if again := nextstep.Fit(in, fitted).Plain(); again != fitted.Plain() {
			t.Errorf("%s: a second call gives %s", tt.why, again)
		}
	}
}
