package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// Another voter is away while four vote, first frozen and then gone from the
// network: nobody is removed before it is back. etcd would still take a removal
// beside one that is cut off, and the quorum of the three that are left would need
// that one.
func TestVoterAwayAtFour(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	p := four
	p.Controllers = []string{"h1"}
	f := begin(t, p)
	var frozen, cut standing
	done := f.during(fourVote, func(membership.Operation) error {
		if err := f.Node("h2").Freeze(); err != nil {
			return err
		}
		// That takes a window, and the soak would have been over before.
		err := f.decided("h2 is down", func(d membership.Decision) bool { return calledDown(d, "h2") })
		err = errors.Join(err, f.stands(&frozen), f.Around("h2", lab.Link{Cut: true}), f.Node("h2").Thaw())
		since := time.Now()
		err = errors.Join(err, f.decided("h2 is still down", func(d membership.Decision) bool {
			return calledDown(d, "h2") && d.At.Sub(since) > 2*f.window
		}))
		return errors.Join(err, f.stands(&cut), f.Heal())
	})
	op := f.ask("h3", "h4")
	if !done() {
		t.Fatal("it was over before h2 could fail")
	}
	f.fault("h2 was frozen while four voted", nil)
	f.fault("h2 was cut off while four voted", nil)
	f.allFour(frozen)
	f.allFour(cut)
	op = f.completed(op)
	f.well(f.after(op)...)
}

// decided waits until the controller that leads says what it should. It may be
// called beside the test: unlike wait it gives an error.
func (f *fleet) decided(what string, is func(membership.Decision) bool) error {
	for began := time.Now(); time.Since(began) < far; time.Sleep(300 * time.Millisecond) {
		if d, err := f.Decision(f.t.Context()); err == nil && is(d) {
			return nil
		}
	}
	return fmt.Errorf("never decided: %s", what)
}

// standing is how far an operation is that goes no further.
type standing struct {
	voters []string
	open   *membership.Operation
}

// stands notes how far the open operation is; like decided, beside the test.
func (f *fleet) stands(at *standing) error {
	s, err := f.Node("h1").Status(f.t.Context())
	open, e := f.Open(f.t.Context())
	*at = standing{s.Voters(), open}
	return errors.Join(err, e)
}

// allFour checks that nobody was removed meanwhile, or was about to be.
func (f *fleet) allFour(at standing) {
	f.t.Helper()
	if !slices.Equal(at.voters, []string{"h1", "h2", "h3", "h4"}) {
		f.fail("meanwhile these voted: %v", at.voters)
	}
	if at.open == nil || !at.open.Asked.IsZero() {
		f.fail("meanwhile the operation was %+v: over, or a removal was asked for", at.open)
	}
}

// isLearner is the time from the newcomer's add on.
func isLearner(op membership.Operation) bool { return op.InMember != "" }

// fourVote is the time between the promotion and the removal.
func fourVote(op membership.Operation) bool { return !op.SoakedSince.IsZero() && op.Asked.IsZero() }

// The newcomer's host is frozen as soon as it is a learner, and gets no vote meanwhile.
// Thawed it gets one, and loses its power: the old voter stays, and the newcomer is
// removed again. What it boots with is no voter's any more.
func TestNewVoterLosesPower(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := begin(t, four)
	var frozen standing
	thawed := f.during(isLearner, func(membership.Operation) error {
		// For as long as a look takes that waits for its agent in vain: not much longer, and
		// it would be given up as unfit.
		return errors.Join(f.Node("h4").Freeze(), f.stands(&frozen), f.Node("h4").Thaw())
	})
	done := f.during(fourVote, func(membership.Operation) error { return f.Node("h4").PowerOff(t.Context()) })
	op := f.ask("h3", "h4")
	if !thawed() || !done() {
		t.Fatal("it was over before the newcomer could be frozen, and lose its power")
	}
	f.fault("h4 was frozen while it was a learner", nil)
	if !slices.Equal(frozen.voters, []string{"h1", "h2", "h3"}) || frozen.open == nil || !frozen.open.Asked.IsZero() {
		f.fail("meanwhile %v voted, and the operation was %+v", frozen.voters, frozen.open)
	}
	f.fault("h4 lost its power while four voted", nil)
	f.unchanged(op)
	f.ended("h4 boots", f.Node("h4").Boot())
	f.waitStandby("h4")
	f.well("h1", "h2", "h3")
}

// The outgoing host is frozen while four vote, its agent too, as a laptop that falls asleep. It has stored the
// swap, so it is removed and the swap ends. After its thaw it becomes a standby by itself.
func TestOutgoingFailsAtFour(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := begin(t, four)
	done := f.during(fourVote, func(membership.Operation) error { return f.Node("h3").Freeze() })
	op := f.ask("h3", "h4")
	if !done() {
		t.Fatal("it was over before h3 could be frozen")
	}
	f.fault("h3 was frozen while four voted", nil)
	if op.Outcome != membership.Completed {
		f.fail("%s %s", op.Outcome, op.TurnedBack)
	}
	f.ended("h3 is thawed", f.Node("h3").Thaw())
	f.waitStandby("h3")
	f.well(f.after(op)...)
}

// A swap that is asked for while a third voter is away is refused, however it is
// away. etcd itself would add a learner beside one that is frozen or cut off
// (measured with 3.6), and would remove a healthy voter beside it.
func TestAskedWhileAVoterIsAway(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := begin(t, four)
	leader := f.leader()
	away := map[bool]string{true: "h3", false: "h2"}[leader == "h2"]
	out := third(away, "h1")
	f.eventually("h1", "host", "pin", away) // after three times it has been unfit for a whole window
	for _, how := range []struct {
		what       string
		begin, end func() error
	}{
		{"frozen", f.Node(away).Freeze, f.Node(away).Thaw},
		{"cut off", func() error { return f.Around(away, lab.Link{Cut: true}) }, f.Heal},
		{"without power", func() error { return f.Node(away).PowerOff(t.Context()) }, f.Node(away).Boot},
	} {
		f.fault(away+" is "+how.what, how.begin())
		said, err := f.Node(f.seat).Suffrage(t.Context(), "swap", out, "h4", "--yes")
		if err == nil || !strings.Contains(said, string(membership.VoterNotResponding)+"("+away) && !strings.Contains(said, string(membership.VoterDown)+"("+away) {
			f.fail("%v: %s", err, said)
		}
		f.ended(away+" is back", how.end())
		f.well("h1", "h2", "h3")
	}
	f.quiet()
}
