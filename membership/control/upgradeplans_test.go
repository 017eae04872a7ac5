package control

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// planning is a Book that knows the Plans of system-upgrade-controller, and counts how often they are read.
type planning struct {
	Book
	plans *membership.UpgradePlans
	reads int
}

func (b *planning) UpgradePlans(context.Context) *membership.UpgradePlans {
	b.reads++
	return b.plans
}

// readRequestedSwap returns the inputs of a sound, active K3s fleet whose owner has asked for a swap.
func readRequestedSwap(t *testing.T) membership.Inputs {
	data, err := os.ReadFile("../testdata/inputs/request.inputs.json")
	if err != nil {
		t.Fatal(err)
	}
	in, err := membership.ReadInputs(data)
	if err != nil {
		t.Fatal(err)
	}
	in.Policy.Mode, in.Policy.Flavour = membership.Active, membership.K3s
	for i, h := range in.View.Hosts {
		votes := in.View.VoterOn(h.Name) != nil
		in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Running: votes, Datastore: votes, Fenced: !votes, Grade: fitness.Full}
	}
	return in
}

func TestUpgradePlansAreReadWhenNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gathered := readRequestedSwap(t)
		request := gathered.Request
		gathered.Request = nil
		book := &planning{}
		g := &Gatherer{Book: book}
		decide := func(why string, reads int) {
			t.Helper()
			in := gathered
			if d := g.Decide(t.Context(), &in); book.reads != reads || in.View.UpgradePlans != book.plans {
				t.Errorf("%s: %d reads, want %d; the inputs have %+v:\n%s", why, book.reads, reads, in.View.UpgradePlans, d)
			}
		}

		decide("nothing is wanted", 0)
		gathered.Request = request
		decide("an operation would begin", 1)
		book.plans = &membership.UpgradePlans{Forbidden: true}
		decide("it begins by no old answer", 2)
		gathered.Policy.Mode = membership.DryRun
		decide("dry-run uses that answer", 2)
		time.Sleep(podsMaxAge + time.Second)
		decide("until it is old", 3)
	})
}
