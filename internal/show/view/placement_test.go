package view

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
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

// planOf returns what `suffrage plan` prints for some inputs.
func planOf(in membership.Inputs) *bytes.Buffer {
	var out bytes.Buffer
	PrintPlan(&out, fleet.State{Inputs: in, Decision: membership.Decide(in)}, in.Now)
	return &out
}

// The voters are slow, but within the limits.
func TestOwnerMeetsBothPlacements(t *testing.T) {
	in := pagetest.Fleet{Hosts: 6, Laptops: 0.01}.Look(time.Now()).Inputs
	d := membership.Decide(in)
	now, then := "A write takes "+d.WithBest.Before.Write.Text("s"), "A write would then take "+d.WithBest.After.Write.Text("s")
	wantTexts(t, "plan", planOf(in), now, "moves no vote while the voters are within the limits",
		"With the placement best, h4, h5 and h6", then)

	for chosen, other := range map[membership.Placement]string{"limits": "best", "best": "limits"} {
		var out bytes.Buffer
		PrintActivePreview(&out, in, chosen)
		wantTexts(t, "mode active with "+string(chosen), &out, now, then,
			"to choose that placement: sudo suffrage mode active --placement "+other)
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
	const gain = "h4, h5 and h6 could take the votes of h1, h2 and h3. A write would then take 8.60 ms. But you have not allowed "
	for _, c := range []struct {
		fleet    pagetest.Fleet
		best     bool
		unmarked int // the first so many hosts
		want     string
	}{
		{pagetest.Laptops, true, 3,
			"on average. " + gain + "Suffrage to change the role of h1, h2 and h3. → sudo suffrage host eligible h1 h2 h3"},
		{pagetest.Laptops, false, 6, "With the placement best, " + gain},
		{pagetest.Fleet{Hosts: 6}, true, 6, "nothing needs doing"},
	} {
		c.fleet.Best = c.best
		in := c.fleet.Look(time.Now()).Inputs
		for i := range c.unmarked {
			in.View.Hosts[i].Mark = membership.Mark{}
		}
		d := membership.Decide(in)
		wantTexts(t, "plan", planOf(in), c.want)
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
	wantTexts(t, "plan", planOf(in), "many-unfit", "But you have not allowed", "→ sudo suffrage host eligible h1 h2 h3 h4 h5 h6")
}

func TestBlockedStandbysAreNamedOnce(t *testing.T) {
	in := pagetest.Laptops.Look(time.Now()).Inputs
	for i := 3; i < 6; i++ {
		in.View.Hosts[i].Facts.DiskFree = 1 << 20
	}
	out := planOf(in)
	checkFits(t, out.String(), 16)
	wantTexts(t, "plan", out, "with the placement best, h4, h5 and h6 could take the votes", "A write would then take 8.60 ms.",
		"h4 cannot get a vote: its disk has 1 MiB free", "The same holds for h5 and h6.", "suffrage qualify h4")
}

func TestBestIsNotOfferedIfItWouldBeRefused(t *testing.T) {
	in := pagetest.Laptops.Look(time.Now()).Inputs
	in.View.Members[1].Version = "3.7.99"
	out := planOf(in)
	wantTexts(t, "plan", out, "version-skew", "But that would be refused too", "with --placement best, best voters")
	if strings.Contains(out.String(), membership.BestAdvice(in.Policy.Mode).Plain()) {
		t.Errorf("it offers the placement:\n%s", out)
	}
}

func TestDecisionShowsItsWarnings(t *testing.T) {
	for _, d := range []membership.Decision{{Kind: membership.Steady}, {Kind: membership.Planned, Plan: &membership.Plan{Out: "h3", In: "h4"}}} {
		d.Warn("zone-holds-quorum", "losing zone attic would lose the quorum")
		var out bytes.Buffer
		PrintPlan(&out, fleet.State{Inputs: pagetest.Fleet{}.Look(time.Now()).Inputs, Decision: d}, time.Now())
		wantTexts(t, string(d.Kind), &out, "Losing zone attic would lose the quorum")
	}
}

func TestLongWarningIsWrappedAroundItsCommand(t *testing.T) {
	const command = "sudo suffrage config set --local controller.limits.wal_fsync 20ms"
	l := pagetest.Fleet{}.Look(time.Now())
	l.Decision.Warn(membership.DiskProblem, strings.Repeat("the disks are slow, and ", 4)+"the limit can be raised: "+command+"; then wait")
	var out bytes.Buffer
	NewStatus(settings.Settings{}, l).Print(&out)
	checkFits(t, out.String(), 24)
	if !strings.Contains(out.String(), command) {
		t.Errorf("the command is broken:\n%s", &out)
	}
}

func TestGatheringComesBeforeTheCommandThatCausesIt(t *testing.T) {
	for isBest, later := range map[bool]string{true: "suffrage mode active", false: "--placement best"} {
		out := planOf(pagetest.Fleet{Hosts: 5, Slow: "h3", K3s: true, Best: isBest}.Look(time.Now()).Inputs)
		said := strings.Join(strings.Fields(out.String()), " ")
		before, _, found := strings.Cut(said, later)
		if !found || !strings.Contains(before, "in one place") || strings.Count(said, "in one place") != 1 {
			t.Errorf("want one warning before %q, got:\n%s", later, out)
		}
	}
}
