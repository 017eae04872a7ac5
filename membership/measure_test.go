package membership

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"suffrage/fitness"
)

// A signal that does not gate changes no verdict and no refusal, and delays no plan, whether
// hosts have it, lack it or are past its limit.
//
// It does rank hosts, so it may change the destination. Round trips are judged against the destination, so
// both sets of verdicts get the same one here.
func TestSignalsThatDoNotGateBlockNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := anyFleet(t)
		without, before := Decide(in), assess(in)
		if checkView(in) == nil {
			before.findDestination()
		}
		for _, h := range in.View.Hosts {
			band := rapid.SampledFrom([]fitness.Band{fitness.Unknown, fitness.Under, fitness.Over}).Draw(t, h.Name)
			in.Readings = append(in.Readings,
				fitness.Reading{Signal: fitness.CPUPressure, Host: h.Name, Band: band, Figure: 0.7, Held: fitness.Whole})
		}
		with, after := Decide(in), assess(in)
		after.core = before.core
		// Another host may get the vote, and the texts name it.
		if with.Kind != without.Kind || with.Plan == nil && with.Key() != without.Key() {
			t.Errorf("without\n%s\nwith\n%s", without, with)
		}
		if diff := cmp.Diff(without.Verdicts, each(after.names, after.verdict)); diff != "" {
			t.Errorf("-without +with:\n%s", diff)
		}
	})
}
