package view

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// h3 is off, and h2 has a slow disk. The refusals have lasted long enough to be the owner's, so they could be notified.
func TestVoterThatIsOffIsToldOnce(t *testing.T) {
	data, err := os.ReadFile("testdata/inputs/voter-is-off.json")
	if err != nil {
		t.Fatal(err)
	}
	in, err := membership.ReadInputs(data)
	if err != nil {
		t.Fatal(err)
	}
	in.Previous = membership.Decide(in).Remember()
	for i := range in.Previous.Refusals {
		in.Previous.Refusals[i].Since = in.Now.Add(-2 * time.Hour)
	}
	l := fleet.State{Inputs: in, Decision: membership.Decide(in)}

	var plan, status, notices, asJSON bytes.Buffer
	PrintPlan(&plan, l, in.Now)
	s := NewStatus(settings.Settings{}, l)
	s.Print(&status)
	for _, p := range (event.Round{Inputs: in, Decision: l.Decision}).Findings().Problems {
		fmt.Fprintln(&notices, Wrap(fmt.Sprint(p.Title, " ", p.Text, " ", p.Next), ""))
	}

	for name, out := range map[string]*bytes.Buffer{"plan": &plan, "status": &status, "notifications": &notices} {
		checkFits(t, out.String(), 30)
		for _, consequence := range []string{"firewalls", "awake", "host-not-ready", "pings"} {
			if strings.Contains(out.String(), consequence) {
				t.Errorf("%s speaks of %s:\n%s", name, consequence, out)
			}
		}
		if n := strings.Count(out.String(), "h2's disk is slow"); n != 1 && out != &notices {
			t.Errorf("%s tells %d times of h2's disk:\n%s", name, n, out)
		}
	}
	wantTexts(t, "plan", &plan, "voter-down(h3)", "h2's vote can move only when h3 is back")

	if err := WriteJSON(&asJSON, s); err != nil {
		t.Fatal(err)
	}
	wantTexts(t, "JSON", &asJSON, "firewalls", "awake", "host-not-ready")
}

func TestOutdatedStandbysShareARefusal(t *testing.T) {
	var refusals []membership.Refusal
	for i := range 37 {
		host := fmt.Sprint("h", i+4)
		refusals = append(refusals, membership.Refusal{Code: membership.VersionSkew, Kind: membership.Owner, Subject: host,
			Topic: fmt.Sprint(i % 2), Detail: fmt.Sprintf("%s runs K3s v1.35.%d+k3s1, but voter h1 runs v1.36.3+k3s1", host, i%2),
			Next: "install it on " + host})
	}

	var out bytes.Buffer
	PrintRefusals(&out, refusals, time.Time{})

	checkFits(t, out.String(), 10)
	wantTexts(t, "refusals", &out, "install it on h4 The same holds for h6, h8,", "h38 and h40.", "install it on h5 The same holds for h7,")
}

func TestRefusalWithoutAStartShowsNoAge(t *testing.T) {
	var out strings.Builder
	PrintRefusals(&out, []membership.Refusal{{Code: membership.OlderVersion, Kind: membership.Hold, Detail: "h3 is old"}}, time.Now())
	if got := out.String(); !strings.Contains(got, "[hold]") {
		t.Errorf("it prints:\n%s", got)
	}
}
