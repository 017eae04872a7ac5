package scenarios

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// slow makes a round trip of 110 ms where 100 ms are allowed. All that an operation asks
// of such a voter takes several of them.
var slow = lab.Link{Delay: 55 * time.Millisecond}

func TestSlowLink(t *testing.T) {
	part.In(part.MeshMeasuring)
	f := beginFit(t, four)
	_, out := f.followers() // a leader that is slow has a scenario of its own
	f.fault("slow link around "+out, f.Around(out, slow))
	op := f.swapped(out)
	f.heal()
	f.well(f.after(op)...)
	for range 3 { // it stays out, however often it boots
		f.fault(out+" loses its power and boots", f.Node(out).Reboot(t.Context()))
		f.well(f.after(op)...)
	}
}

// Three hosts and no spare, and the one with the slow link leads: every put waits for that
// link until Suffrage moves the leader. It stays where it is when the link is fast again.
func TestSlowLeader(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1", "h2"}})
	leader := f.leader()
	f.fault("slow link around the leader", f.Around(leader, slow))
	next := f.relieved(leader)
	f.asFast() // while the link is slow, but not the leader's
	f.heal()
	f.well("h1", "h2", "h3")
	f.planless(2 * f.window)
	if now := f.leader(); now != next {
		f.fail("%s leads, and not %s any more", now, next)
	}
}

// Every round trip takes 300 ms, as between two hosts on LTE. The handshakes and requests to one
// voter add up to more than etcd.timeout, but each is answered in time. So no voter counts as silent.
func TestDistantVoters(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginSoon(t, lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1"}})
	distant := lab.Link{Delay: 150 * time.Millisecond}
	f.do(f.Around("h1", distant))
	f.fault("all round trips take 300 ms", f.Between("h2", "h3", distant))
	f.until("all are slow, and all answer", func(s lab.Status) bool { return s.RefusesAny(membership.ManyUnfit) && s.Up(f.names()...) })
	f.well("h1", "h2", "h3")
	f.quiet()
}

// kept is how many entries etcd keeps for a member that is behind, and more: it
// saves a snapshot every 10,000 and keeps 5,000 before it.
const kept = 25_000

// One voter of three is alone for a while. There nothing is known; the others
// go on, and nobody is swapped while one is away. It is pinned: one that was away
// for two windows has been unfit for as long, and once it
// answers again it may be swapped out like any other. More is written meanwhile than
// the others keep of their log, so it cannot be told entry by entry: the leader sends it
// all that there is.
func TestMinorityPartition(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginSoon(t, four)
	f.eventually("h1", "host", "pin", "h3")
	f.fault("h3 is cut off", f.Apart([]string{"h3"}, []string{"h1", "h2", "h4"}))
	written := f.fill("h1", kept, 1)
	f.until("h3 is away, and nothing is planned", func(s lab.Status) bool {
		return s.Decision.Plan == nil && (s.Refuses(membership.VoterNotResponding, "h3") || s.Refuses(membership.VoterDown, "h3"))
	})
	f.seat = "h3"
	f.until("alone, it knows nothing and counts on nobody", func(s lab.Status) bool {
		return s.Refuses(membership.MembershipUnknown, "") && s.Decision.Plan == nil && s.Decision.FitVoters == 0
	})
	f.readOnly("h3")
	f.seat = "h1"
	f.down("h3")
	f.do(written())
	f.heal()
	f.back("h3")
	f.agree()
	f.wait("h3 was sent a snapshot", func() bool {
		said, err := f.Metrics(t.Context(), "h3")
		return err == nil && strings.Contains(said, "\netcd_network_snapshot_receive_success{")
	})
	f.same()
}

// readOnly checks that a client of this etcd alone reads what was written, and
// cannot write.
func (f *fleet) readOnly(host string) {
	f.t.Helper()
	c, err := f.Only(host)
	f.do(err)
	defer c.Close()
	f.wait(host+" alone reads what was written", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), lookLimit)
		defer cancel()
		g, err := c.Get(ctx, "/mesh/", clientv3.WithPrefix(), clientv3.WithSerializable(), clientv3.WithCountOnly())
		return err == nil && g.Count > 0
	})
	ctx, cancel := context.WithTimeout(f.t.Context(), lookLimit)
	defer cancel()
	if _, err := c.Put(ctx, "/mesh/alone", ""); err == nil {
		f.fail("%s alone: a write was acknowledged", host)
	}
}

// A newcomer that etcd cannot reach for its peers: it is given up, cleaned up,
// and not tried again for a while. Its agent answers all the time.
func TestBlockedLearner(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	p := four
	p.StallTime = fitness.Duration(10 * time.Second)
	f := begin(t, p)
	f.fault("etcd's peer port around h4 is blocked", f.Around("h4", lab.Link{Ports: []uint16{2380}}))
	op := f.ask("h3", "h4")
	f.unchanged(op)
	if op.InMember == "" || !strings.Contains(op.TurnedBack, "port") {
		f.fail("member %q was given up since %q: not a learner that its peers do not reach", op.InMember, op.TurnedBack)
	}
	f.wait("it has no datastore any more", f.Node("h4").Bare)
	f.refused("h3", "h4", membership.Quarantine, "h4")
	f.heal()
	f.well("h1", "h2", "h3")
}

// The path to the standby that would be next drops packets that are larger than its
// MTU. Small ones pass, and so would all of etcd that is asked for its health; what a
// newcomer gets first would never arrive. It is no candidate, and its pings say why.
func TestLargePacketsLost(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, four)
	f.fault("packets of more than 1280 bytes around h4 are lost", f.Around("h4", lab.Link{MaxSize: 1280}))
	f.until("h4 is unfit for a whole window, the voters are fit", func(s lab.Status) bool {
		return s.Is(fitness.Unfit, "h4") && s.Fit("h1", "h2", "h3")
	})
	f.wait("it is said why", func() bool {
		said, err := f.Node("h1").Suffrage(t.Context(), "explain", "h4", "-o", "json")
		return err == nil && strings.Contains(said, "larger than its MTU")
	})
	f.came()
	f.refused("h3", "h4", membership.NoCandidate, "h4")
	f.heal()
	f.well("h1", "h2", "h3")
	f.quiet()
}
