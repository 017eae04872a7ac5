package scenarios

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// A link is slow for half a window and then fast for two, again and again. It is never over the
// limit for a whole window. One spell moves no vote. The leader leaves and does not come back. The
// vote moves once the record shows repeated trouble.
func TestFlappingLink(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, four)
	f.lead("h3")
	flap := func(wait func(time.Duration)) {
		f.fault("slow link around h3", f.Around("h3", slow))
		wait(f.window / 2)
		f.heal()
		wait(2 * f.window)
	}
	var seen []membership.Decision
	watch := func(d time.Duration) { seen = append(seen, f.planless(d)...) }
	flap(watch)
	if !slices.ContainsFunc(seen, func(d membership.Decision) bool { return judged(d, "h3") == fitness.Unfit }) {
		f.fail("h3 was never over a limit: nothing was proven")
	}

	// A spell can end before the controller has the Lease. The pin keeps a swap from moving the leader.
	f.eventually(f.seat, "host", "pin", "h3")
	next := ""
	f.wait("the link flaps until the leader has moved", func() bool {
		flap(watch)
		next = f.leader()
		return next != "h3"
	})
	flap(watch)
	if now := f.leader(); now != next {
		f.fail("%s leads, before it %s", now, next)
	}
	f.quiet()

	f.eventually(f.seat, "host", "unpin", "h3")
	f.wait("the link flaps until an operation has ended", func() bool {
		flap(time.Sleep)
		ops, _ := f.Operations(t.Context()) // without an answer it flaps once more
		return len(ops) > 0
	})
	op := f.swapped("h3")
	if !regexp.MustCompile(`(for \d+ \w+ of|throughout) the last \d+ \w+`).MatchString(op.Why) {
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
