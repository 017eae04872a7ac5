package drastic

import (
	"testing"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/nextstart"
)

func TestAllows(t *testing.T) {
	for _, c := range []struct {
		why             string
		trouble         Trouble
		others, empties bool
	}{
		{"it has ended", Trouble{Age: time.Hour}, false, false},
		{"no gentle step exists", Trouble{Lasts: true}, true, true},
		{"a gentler cause", Trouble{Lasts: true, HasGentlerCause: true, Age: time.Hour}, false, false},
		{"the gentle step may still help", Trouble{Lasts: true, Age: time.Second, Window: time.Minute}, false, false},
		{"the gentle step has not helped", Trouble{Lasts: true, Age: time.Minute, Window: time.Minute}, true, true},
		{"K3s would join", Trouble{Lasts: true, EmptyStart: nextstart.Joins}, true, true},
		{"K3s would found a cluster", Trouble{Lasts: true, EmptyStart: nextstart.Founds}, true, false},
	} {
		for risk, want := range map[advice.Risk]bool{
			"": true, advice.LosesHost: c.others, advice.LosesData: c.others, advice.EmptiesDatastore: c.empties,
		} {
			if got := c.trouble.Allows(risk); got != want {
				t.Errorf("%s: the risk %q is allowed: %t", c.why, risk, got)
			}
		}
	}
}

func TestFilterPutsADrasticStepLastOrLeavesItOut(t *testing.T) {
	look := advice.Run("systemctl status k3s")
	reset := advice.LosesData.Stepf("if they are gone: %s", advice.Run("suffrage cluster reset"))
	remove := advice.LosesHost.Stepf("Remove h3.")
	const gentle, drastic = "systemctl status k3s", "if they are gone: suffrage cluster reset"

	for _, c := range []struct {
		next          advice.Text
		held, allowed string
	}{
		{advice.From(look), gentle, gentle},
		{reset, "", drastic},
		{advice.Textf("%s; %s", look, reset), gentle, gentle + "; " + drastic},
		{advice.Textf("%s; %s", reset, look), gentle, gentle + "; " + drastic},
		{advice.Textf("wait; %s; then: %s", reset, look), "wait; then: " + gentle, "wait; then: " + gentle + "; " + drastic},
		{advice.Textf("%s; %s", reset, reset), "", drastic + "; " + drastic},
		{advice.Textf("Start h3. %s Then wait.", remove), "Start h3. Then wait.", "Start h3. Then wait. Remove h3."},
	} {
		before := c.next.Plain()
		if got := Filter(c.next, Trouble{}).Plain(); got != c.held {
			t.Errorf("%s: held back, it is %q", before, got)
		}
		shown := Filter(c.next, Trouble{Lasts: true})
		if shown.Plain() != c.allowed || shown.Risk() != c.next.Risk() {
			t.Errorf("%s: allowed, it is %q with the risk %q", before, shown.Plain(), shown.Risk())
		}
		if c.next.Plain() != before {
			t.Errorf("%s was changed", before)
		}
	}
}
