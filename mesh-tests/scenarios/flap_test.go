package scenarios

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// A link is slow for half a window and then fast for two, again and again. It is never over the
// limit for a whole window. The leader leaves at once and does not come back. Two spells move no
// vote, but more are repeated trouble.
func TestFlappingLink(t *testing.T) {
	f := beginFit(t, four)
	f.lead("h3")
	next := ""
	for range 2 {
		f.fault("slow link around h3", f.Around("h3", slow))
		seen := f.planless(f.window / 2)
		f.heal()
		seen = append(seen, f.planless(2*f.window)...)
		if !slices.ContainsFunc(seen, func(d membership.Decision) bool { return judged(d, "h3") == fitness.Unfit }) {
			f.fail("h3 was never over a limit: nothing was proven")
		}
		now := f.leader()
		if now == "h3" || next != "" && now != next {
			f.fail("%s leads, before it %s", now, next)
		}
		next = now
	}
	f.quiet()
	f.wait("the link flaps until an operation has ended", func() bool {
		f.fault("slow link around h3", f.Around("h3", slow))
		time.Sleep(f.window / 2)
		f.heal()
		time.Sleep(2 * f.window)
		ops, _ := f.Operations(t.Context()) // without an answer it flaps once more
		return len(ops) > 0
	})
	op := f.swapped("h3")
	if !regexp.MustCompile(`in \d+ of the last \d+ windows`).MatchString(op.Why) {
		f.fail("the reason does not cite the record: %s", op.Why)
	}
	f.well(f.after(op)...)
}

// judged is the status of a host at a decision.
func judged(d membership.Decision, host string) fitness.Status {
	for _, v := range d.Verdicts {
		if v.Host == host {
			return v.Status
		}
	}
	return fitness.StatusUnknown
}
