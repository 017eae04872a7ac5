package membership

import (
	"cmp"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// NeedsMarks reports whether writes would get faster if the owner marked more hosts. One of the SharedNotes names them.
func (d Decision) NeedsMarks() bool {
	return slices.ContainsFunc(d.Notes, func(n Note) bool { return n.Code == MarksMissing })
}

// noteMissingMarks adds what marks would gain. No refusal says so if no voter is unfit, or if most are.
// It takes a second decision, so under the placement "limits" it is made only if a host misses a limit.
func (d *Decision) noteMissingMarks(in Inputs) {
	best := in.Policy.Placement == PlaceBest
	marginal := slices.ContainsFunc(d.Verdicts, func(v fitness.Verdict) bool { return v.Status == fitness.Marginal })
	manyUnfit := slices.IndexFunc(d.Refusals, func(r Refusal) bool { return r.Code == ManyUnfit })
	marksMayHelp := manyUnfit >= 0 || d.Kind == Steady && (best || marginal)
	if !marksMayHelp || d.WithBest != nil {
		return
	}
	var unmarked []string
	in.View.Hosts, in.Policy.Placement = slices.Clone(in.View.Hosts), PlaceBest
	for i := range in.View.Hosts {
		if h := &in.View.Hosts[i]; !h.Mark.IsManaged() {
			h.Mark.Eligible, unmarked = &Say{Value: true}, append(unmarked, h.Name)
		}
	}
	if unmarked == nil {
		return
	}
	to := cmp.Or(Decide(in).Destination, &Destination{})
	needed := slices.DeleteFunc(unmarked, func(host string) bool {
		return !slices.ContainsFunc(to.Swaps, func(s Exchange) bool { return s.Out == host || s.In == host })
	})
	if len(needed) == 0 || to.Gain() == "" {
		return
	}
	slices.Sort(needed)
	condition := "with marks"
	if !best {
		condition += " and --placement best"
	}
	note := advice.Textf("%s, %s: %s", condition, to.Gain(), advice.Run("suffrage host eligible %s", needed))
	if manyUnfit >= 0 { // its own advice is to repair the network
		d.Refusals[manyUnfit].SetNext(note)
		return
	}
	d.addWarnings(MarksMissing, note)
}
