package view

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func wantTexts(t *testing.T, what string, out *bytes.Buffer, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%s lacks %q:\n%s", what, want, out)
		}
	}
}

// The voters are slow, but within the limits.
func TestOwnerMeetsBothPlacements(t *testing.T) {
	in := pagetest.Fleet{Hosts: 6, Laptops: 0.01}.Look(time.Now()).Inputs
	d := membership.Decide(in)
	limits := "with --placement limits, votes stay"
	best := "a write would take " + d.WithBest.After.Write.Text("s") + " instead of " + d.WithBest.Before.Write.Text("s")

	var status bytes.Buffer
	PrintHeadline(&status, d, in.Now)
	wantTexts(t, "status", &status, "steady: no vote moves, but --placement best would make writes faster", limits, best)

	for chosen, other := range map[membership.Placement]string{"limits": "best", "best": "limits"} {
		var out bytes.Buffer
		PrintActivePreview(&out, in, chosen)
		wantTexts(t, "mode active with "+string(chosen), &out, limits, best, "→ suffrage mode active --placement "+other)
	}
}

func TestPlacementsAreExplainedBeforeTheyAreMeasured(t *testing.T) {
	in := pagetest.Fleet{Hosts: 6}.Look(time.Now()).Inputs
	in.Readings = nil
	var out bytes.Buffer
	PrintActivePreview(&out, in, "")
	wantTexts(t, "mode active", &out, "such as 100 ms for a round trip", "Once the hosts are measured", "→ suffrage mode active --placement best")
}

func TestSlowVotersWithoutMarks(t *testing.T) {
	const gain = ", a write would take 8.60 ms instead of 481 ms: suffrage host eligible "
	for _, c := range []struct {
		fleet    pagetest.Fleet
		best     bool
		unmarked int // the first so many hosts
		want     string
	}{
		{pagetest.Laptops, true, 3, "no vote moves, because hosts have no mark with marks" + gain + "h1 h2 h3"},
		{pagetest.Laptops, false, 6, "with marks and --placement best" + gain + "h1 h2 h3 h4 h5 h6"},
		{pagetest.Fleet{Hosts: 6}, true, 6, "nothing needs doing"},
	} {
		c.fleet.Best = c.best
		in := c.fleet.Look(time.Now()).Inputs
		for i := range c.unmarked {
			in.View.Hosts[i].Mark = membership.Mark{}
		}
		var out bytes.Buffer
		d := membership.Decide(in)
		PrintHeadline(&out, d, in.Now)
		wantTexts(t, "status", &out, c.want)
		if d.Kind != membership.Steady || d.Destination != nil || in.View.Hosts[0].Mark.IsManaged() {
			t.Errorf("the assumed marks have changed the decision or its inputs: %s", d)
		}
	}
}

func TestUnfitVotersWithoutMarks(t *testing.T) {
	in := pagetest.Fleet{Hosts: 6, Laptops: 0.08}.Look(time.Now()).Inputs
	for i := range in.View.Hosts {
		in.View.Hosts[i].Mark = membership.Mark{}
	}
	var out bytes.Buffer
	PrintHeadline(&out, membership.Decide(in), in.Now)
	wantTexts(t, "status", &out, "many-unfit", "with marks", "suffrage host eligible h1 h2 h3 h4 h5 h6")
}

func TestBlockedStandbysAreNamedOnce(t *testing.T) {
	in := pagetest.Laptops.Look(time.Now()).Inputs
	for i := 3; i < 6; i++ {
		in.View.Hosts[i].Facts.DiskFree = 1 << 20
	}
	var out bytes.Buffer
	PrintDecision(&out, membership.Decide(in), in.Now)
	checkFits(t, out.String(), 12)
	wantTexts(t, "plan", &out, "steady: no vote moves, because the way to faster voters is blocked",
		"with --placement best, h4 h5 h6 would be faster voters: a write would take 8.60 ms instead of 481 ms",
		"h4 cannot get a vote: its disk has 1 MiB free", "suffrage qualify h4 The same holds for h5, h6.")
}

func TestBestIsNotOfferedIfItWouldBeRefused(t *testing.T) {
	in := pagetest.Laptops.Look(time.Now()).Inputs
	in.View.Members[1].Version = "3.7.99"
	var out bytes.Buffer
	PrintDecision(&out, membership.Decide(in), in.Now)
	wantTexts(t, "plan", &out, "version-skew", "--placement best would be refused too", "with --placement best, best voters")
	if strings.Contains(out.String(), membership.BestCommand(in.Policy.Mode)) {
		t.Errorf("it offers the placement:\n%s", &out)
	}
}

func TestDecisionShowsItsWarnings(t *testing.T) {
	for _, d := range []membership.Decision{{Kind: membership.Steady}, {Kind: membership.Planned, Plan: &membership.Plan{Out: "h3", In: "h4"}}} {
		d.Warnings = []string{"losing zone attic would lose the quorum"}
		var out bytes.Buffer
		PrintDecision(&out, d, time.Now())
		wantTexts(t, string(d.Kind), &out, "warning: "+d.Warnings[0])
	}
}

func TestLongWarningIsWrappedAroundItsCommand(t *testing.T) {
	const command = "sudo suffrage config set --local controller.limits.wal_fsync 20ms"
	l := pagetest.Fleet{}.Look(time.Now())
	l.Decision.Warnings = []string{strings.Repeat("the disks are slow, and ", 4) + "the limit can be raised: " + command + "; then wait"}
	var out bytes.Buffer
	NewStatus(settings.Settings{}, l).Print(&out)
	checkFits(t, out.String(), 24)
	if !strings.Contains(out.String(), command) {
		t.Errorf("the command is broken:\n%s", &out)
	}
}

func TestGatheringComesBeforeThePlanAndTheOffer(t *testing.T) {
	for isBest, later := range map[bool]string{true: "would swap h3", false: "best voters:"} {
		l := pagetest.Fleet{Hosts: 5, Slow: "h3", K3s: true, Best: isBest}.Look(time.Now())
		var out strings.Builder
		PrintDecision(&out, l.Decision, l.Inputs.Now)
		before, _, found := strings.Cut(out.String(), later)
		if !found || !strings.Contains(before, "in one place") || strings.Count(out.String(), "in one place") != 1 {
			t.Errorf("want one warning before %q, got:\n%s", later, &out)
		}
	}
}
