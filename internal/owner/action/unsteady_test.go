package action

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership/rollout"
)

func TestOnlyCrashesCanBeRisked(t *testing.T) {
	now := time.Now()
	state := activeState(pagetest.Fleet{}, now)
	state.Inputs.View.Hosts[1].Crashes = []time.Time{now.Add(-time.Minute)}
	risk := RiskCrashes{Maintenance{Actor: Actor{By: "anna"}, Host: "h3"}}

	p, err := Plan(t.Context(), nil, risk, fixedState(state))
	if err != nil || p.Phrase != riskPhrase || !strings.Contains(p.Report, "voter-unsteady(h2)") {
		t.Fatalf("%+v, %v", p, err)
	}
	m, err := ApplyConfirmed(t.Context(), nil, risk, fixedState(state), p.Digest)
	if err != nil || !slices.Equal(m.AcceptedCrashes, []string{"h2"}) {
		t.Errorf("after the phrase: %+v, %v", m, err)
	}

	state.Inputs.View.Hosts[0].Crashes = []time.Time{now}
	if _, err := ApplyConfirmed(t.Context(), nil, risk, fixedState(state), p.Digest); err == nil {
		t.Error("the phrase also covers a voter that has crashed since")
	}

	state.Inputs.View.Members[1].Responding = false
	if p, err := Plan(t.Context(), nil, risk, fixedState(state)); err != nil || p.Phrase != "" {
		t.Errorf("beside a silent voter: %+v, %v", p, err)
	}
}

func TestRolloutAsksForThePhraseOnlyInsteadOfAWait(t *testing.T) {
	f, now := newClient(t), time.Now()
	state := activeState(pagetest.Fleet{}, now)
	state.Inputs.View.Hosts[1].Crashes = []time.Time{now.Add(-time.Minute)}

	for _, c := range []struct {
		only           []string
		canType        bool
		phrase, report string
	}{
		{nil, true, "", "h2 has crashed lately, so it comes first"},
		{[]string{"h3"}, false, "", "h3 will wait, because h2 crashed at"},
		{[]string{"h3"}, true, riskPhrase, "run this command with --yes"},
	} {
		r := rollout.Rollout{Work: rollout.RestartEtcd, Only: c.only, For: fitness.Duration(time.Hour)}
		p, err := Plan(t.Context(), f, &StartRollout{Actor: Actor{By: "anna"}, Rollout: r, CanType: c.canType}, fixedState(state))
		if err != nil || p.Phrase != c.phrase || (p.Question == "") == (c.phrase == "") || !strings.Contains(p.Report, c.report) {
			t.Errorf("%+v: %+v, %v", c, p, err)
		}
		t.Log(p.Report)
	}
}
