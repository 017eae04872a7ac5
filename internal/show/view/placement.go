package view

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// printPlacement shows where the swaps lead. If the placement "best" would gain more, it shows that too.
func printPlacement(w io.Writer, d membership.Decision) {
	if d.Destination != nil {
		printDestination(w, "", d.Destination)
	}
	if d.WithBest != nil {
		printDestination(w, "with --placement best, ", d.WithBest)
	}
}

// showsGain reports whether printPlacement gives a time for a write.
func showsGain(d membership.Decision) bool {
	isFaster := func(to *membership.Destination) bool { return to != nil && to.IsFaster() }
	return hasNote(d, membership.GainBlocked) || d.NeedsMarks() || isFaster(d.WithBest) || isFaster(d.Destination)
}

func hasNote(d membership.Decision, code membership.NoteCode) bool {
	return slices.ContainsFunc(d.Notes, func(n membership.Note) bool { return n.Code == code })
}

func printDestination(w io.Writer, prefix string, to *membership.Destination) {
	clauses := to.Clauses()
	if n := len(clauses); len(to.Swaps) > 0 { // the number of swaps and the next one share a line
		clauses = append(clauses[:n-2], strings.Join(clauses[n-2:], "; "))
	}
	fmt.Fprintln(w, wrapOn(w, prefix+clauses[0], ""))
	for _, c := range clauses[1:] {
		fmt.Fprintln(w, wrapOn(w, c, "  "))
	}
}

// printOtherPlacement completes the preview of mode active, whose decision is d. A decision under
// "limits" has both outcomes already, unless the hosts are still being measured.
func printOtherPlacement(w io.Writer, in membership.Inputs, d membership.Decision) {
	lacksSamples := slices.ContainsFunc(d.Refusals, func(r membership.Refusal) bool { return r.Code == membership.SamplesMissing })
	switch {
	case in.Policy.Placement == membership.PlaceBest:
		in.Policy.Placement = membership.PlaceByLimits
		if other := membership.Decide(in); other.WithBest != nil {
			outcome := "With the placement limits, the votes would stay where they are."
			if other.Destination != nil {
				outcome = "With the placement limits, the voters would be " + ListHosts(other.Destination.Voters) + "."
			}
			next := advice.Textf("to choose that placement: %s", advice.Sudo("suffrage mode active --placement limits"))
			printItems(w, []diagnosis.Item{newItem(diagnosis.Notice, outcome, next)})
		}
	case lacksSamples && d.WithBest == nil:
		printPlacementChoice(w, in.Policy.Limits)
	}
}

// printPlacementChoice explains the two placements while the hosts are still being measured.
func printPlacementChoice(w io.Writer, limits fitness.Limits) {
	fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("With --placement limits, the default, a vote moves only when its host misses a limit, such as %s for a "+
		"round trip. With --placement best, it also moves when writes would get clearly faster. Once the hosts are measured, "+
		"%s shows what best would gain.",
		limits.For(fitness.RTT, 0).Voter.Text("s"), advice.Run("suffrage status")), ""))
	fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("→ %s", membership.BestAdvice(membership.Active)), "  "))
	fmt.Fprintln(w)
}
