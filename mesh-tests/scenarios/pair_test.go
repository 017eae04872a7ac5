package scenarios

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// One pair of voters is slow, and whoever measures both ends finds both fast:
// nothing tells whose fault it is. One end is moved, not the leader, the pair is
// named, and with it gone nobody else is.
func TestSlowPair(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	p := five
	p.StallTime = fitness.Duration(10 * time.Second)
	f := beginFit(t, p)
	a, b := f.followers()
	f.fault("a slow link between the two voters that follow", f.Between(a, b, slow))
	op := f.swappedOneOf(a, b)
	if !strings.Contains(op.Why, "either end of the pair may be the slow one") {
		f.fail("it does not say that nothing tells: %s", op.Why)
	}
	f.until("it is over", func(s lab.Status) bool { return s.Decision.Operation == nil })
	f.planless(5 * f.window) // more than the cooldown
	f.heal()
	f.well(f.after(op)...)
}

// The same, and a host that does not vote finds one end slow too.
func TestSlowPairWithWitness(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, five)
	a, b := f.followers()
	f.fault("a slow link between the two voters that follow", f.Between(a, b, slow))
	f.fault("and between the second of them and h5", f.Between(b, "h5", slow))
	op := f.swapped(b)
	if !strings.Contains(op.Why, "other hosts find it slow too") {
		f.fail("it does not name the witness: %s", op.Why)
	}
	f.heal()
	f.well(f.after(op)...)
}

// Two voters cannot reach each other, and the third one, which leads, reaches both:
// etcd would refuse a change that is asked for at one of them and make it where it
// leads. The pair is named, and whoever is asked for a swap refuses it. Then one that
// follows does not hear the leader, and that one hears it: it has no leader, and says so
// to whoever asks for more than that it is there. The owner, on the third host, is told
// by name, and no change is made.
func TestPairCut(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	p := four
	// The standby reaches all voters. A controller on one of the pair would record the other as down after a window.
	p.Controllers = []string{"h4"}
	f := begin(t, p)
	f.rules.Most = 3
	for _, host := range []string{"h1", "h2", "h3"} { // whoever was cut off has been unfit once it is back
		f.eventually("h1", "host", "pin", host)
	}
	a, b := f.followers()
	leader := third(a, b)
	f.seat = leader
	f.fault("the two voters that follow are cut off from each other", f.Between(a, b, lab.Link{Cut: true}))
	f.until("the pair is named, and nothing is planned", func(s lab.Status) bool {
		return s.Decision.Plan == nil && s.Refuses(membership.PairUnreachable, a+","+b)
	})
	f.came()
	f.refused(leader, "h4", membership.PairUnreachable, a+","+b)
	f.seat = a // from there the other one does not answer
	f.refused(leader, "h4", membership.VoterNotResponding, b)
	f.seat = leader
	f.planless(f.window)
	f.heal()
	f.well("h1", "h2", "h3")

	leader = f.leader()
	deaf, _ := f.followers()
	f.seat = third(leader, deaf)
	f.fault("nothing comes from the leader to one that follows", f.OneWay(leader, deaf, lab.Link{Cut: true}))
	f.until("it is named, and nothing is planned", func(s lab.Status) bool {
		return s.Decision.Plan == nil && (s.Refuses(membership.VoterNotResponding, deaf) || s.Refuses(membership.VoterDown, deaf) || s.Refuses(membership.PairUnreachable, min(leader, deaf)+","+max(leader, deaf)))
	})
	f.came()
	f.heal()
	f.well("h1", "h2", "h3")
	f.quiet()
}

// third is that of the first three hosts that is neither of these.
func third(a, b string) string {
	for _, host := range []string{"h1", "h2"} {
		if host != a && host != b {
			return host
		}
	}
	return "h3"
}
