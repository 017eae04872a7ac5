package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// A frozen voter still accepts connections. It is the owner's case and no reason
// to swap while it lasts, though a fit host is there that could have its vote. Pings
// that nobody answers count as slow ones, where etcd's own figure for round trips goes
// on counting and knows of no slow one.
func TestPausedVoter(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := begin(t, four)
	f.until("h4 could have a vote", func(s lab.Status) bool { return s.Fit("h4") })
	repeats := f.watchRoundTrips("h1", "h3")
	f.fault("h3 is frozen", f.Node("h3").Freeze())
	f.until("it does not respond, and nothing is planned", func(s lab.Status) bool {
		return s.Decision.Plan == nil && (s.Refuses(membership.VoterNotResponding, "h3") || s.Refuses(membership.VoterDown, "h3"))
	})
	f.down("h3")
	f.until("a command says so too", func(s lab.Status) bool { return s.Refuses(membership.VoterDown, "h3") })
	f.wait("round trips to it are over the limit: lost pings are samples", func() bool {
		all, err := f.Node("h1").Readings(t.Context(), "h1")
		return err == nil && slices.ContainsFunc(all, func(r fitness.Reading) bool {
			return r.Signal == fitness.RTT && r.Peer == "h3" && r.Band == fitness.Over && r.Lost > 0
		})
	})
	f.planless(3 * f.window) // it has been unfit for as long as a plan takes
	f.quiet()
	f.wait("etcd on h1 records its last good round trip to h3 again and again", repeats)
	f.ended("h3 is thawed", f.Node("h3").Thaw())
	f.back("h3")
}

// timeoutWeight is what one timeout would add to etcd's round trip, in seconds. That figure is a moving average, in
// which the newest probe counts an eighth. A probe ends after five seconds.
const timeoutWeight = 5.0 / 8

// watchRoundTrips returns a function that reports whether the etcd on a host has recorded one and the same round trip
// to a peer three times. That takes longer than a probe's timeout. The test fails if a timeout has raised the figure.
func (f *fleet) watchRoundTrips(host, peer string) (repeats func() bool) {
	f.t.Helper()
	list, err := f.Client.MemberList(f.t.Context())
	f.do(err)
	id := list.Members[slices.IndexFunc(list.Members, func(m *etcdserverpb.Member) bool { return m.Name == peer })].ID
	var count, sum float64
	f.wait("etcd has recorded a round trip for both kinds of connection", func() bool {
		count, sum = f.readRoundTrips(host, id)
		return count >= 2
	})
	limit := sum + timeoutWeight // no good figure is above the sum of all
	seen := map[string]int{}
	return func() bool {
		newCount, newSum := f.readRoundTrips(host, id)
		if newCount == count {
			return false
		}
		recorded := (newSum - sum) / (newCount - count)
		if recorded >= limit {
			f.fail("etcd on %s has recorded a round trip of %.3f s to %s, so it counts timeouts", host, recorded, peer)
		}
		count, sum = newCount, newSum
		rounded := fmt.Sprintf("%.9f", recorded)
		seen[rounded]++
		return seen[rounded] == 3
	}
}

// readRoundTrips returns how many round trips to a peer the etcd on a host has recorded, and their sum in seconds.
func (f *fleet) readRoundTrips(host string, peer uint64) (count, sum float64) {
	f.t.Helper()
	said, err := f.Metrics(f.t.Context(), host)
	f.do(err)
	for suffix, value := range map[string]*float64{"count": &count, "sum": &sum} {
		series := fmt.Sprintf(`etcd_network_peer_round_trip_time_seconds_%s{To="%x"} `, suffix, peer)
		if _, rest, found := strings.Cut(said, series); found {
			_, err := fmt.Sscan(rest, value)
			f.do(err)
		}
	}
	return count, sum
}

// The etcd that leads at that moment is killed, three times, and started again on its
// disk. Then its host loses its power: another leads. The clients' writes go on within
// the ten seconds that each has. It boots with another address, as
// one does whose lease has run out: it is the owner's case, and its log says why it does
// not start. It gets its own address back, and all are well.
func TestLeaderLosesPower(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := beginSoon(t, four)
	for range 3 {
		killed := f.leader()
		f.fault("etcd is killed on the host that leads", f.Node(killed).Crash("member"))
		f.up()
		f.eventually(f.seat, "clear-quarantine", killed) // three restarts of one host would cost its vote
	}
	leader := f.leader()
	f.seat = other(leader)
	f.fault("the leader's host loses its power", f.Node(leader).PowerOff(t.Context()))
	f.until("another leads", func(s lab.Status) bool { return s.Leader != "" && s.Leader != leader })
	f.came()
	f.do(f.Node(leader).Readdress(100))
	f.fault("it boots with another address", f.Node(leader).Boot())
	f.wait("its etcd says why it does not start", func() bool {
		return f.Node(leader).Logged("member", "this host does not have that address")
	})
	f.down(leader)
	f.quiet()
	f.ended("it has its own address again", f.Node(leader).Readdress(f.Node(leader).Number))
	f.back(leader)
	f.same()
}

// A voter's etcd crashes three times, and runs well in between. Its record costs it the vote.
func TestCrashingVoter(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, four)
	for range 2 {
		f.fault("etcd is killed on h3", f.Node("h3").Crash("member"))
		f.planless(2 * f.window)
		f.until("h3 is fit again", func(s lab.Status) bool { return s.Fit("h3") })
	}
	f.quiet()
	f.fault("etcd is killed on h3", f.Node("h3").Crash("member"))
	op := f.swapped("h3")
	if !strings.Contains(op.Why, "absent 3 times") {
		f.fail("the reason does not count the absences: %s", op.Why)
	}
	f.well(f.after(op)...)
}

// All hosts lose their power at once, and boot: the same voters, the same data.
func TestColdStart(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := beginSoon(t, four)
	quorum := f.outage()
	var off errgroup.Group
	for _, n := range f.Nodes {
		off.Go(func() error { return n.PowerOff(t.Context()) })
	}
	f.fault("all hosts lose their power", off.Wait())
	for _, n := range f.Nodes {
		f.do(n.Boot())
	}
	f.ended("all boot", nil)
	f.until("one leads", oneLeads)
	quorum()
	f.well("h1", "h2", "h3")
	f.quiet()
}

// Whoever holds the Lease is frozen in the middle of an operation for longer
// than it lasts: another carries it out. Thawed in the middle of that, it finds
// itself where it was, and does nothing to it.
func TestFrozenLeaseHolder(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	f := begin(t, lab.Plan{Hosts: 6, Voters: 3, Controllers: []string{"h5", "h6"}, Period: five.Period})
	var frozen string
	var term uint64
	done := f.during(isLearner, func(op membership.Operation) error {
		term = op.Term
		err := f.takeover(func(holder string) error {
			frozen = holder
			return f.Node(holder).Freeze()
		})
		if err != nil {
			return err
		}
		err = f.Node(frozen).Thaw()
		open, e := f.Open(t.Context())
		if e == nil && open == nil {
			e = errors.New("the operation was over before its former controller was thawed")
		}
		return errors.Join(err, e)
	})
	op := f.ask("h3", "h4")
	if !done() {
		t.Fatal("it was over before its controller could be frozen")
	}
	f.fault("the holder of the Lease was frozen", nil)
	f.ended("it was thawed while another carried the operation out", nil)
	if op.Term <= term || op.Resumed.IsZero() {
		f.fail("Term %d ended it, resumed %v; %s was frozen in Term %d", op.Term, op.Resumed, frozen, term)
	}
	op = f.completed(op)
	f.well(f.after(op)...)
	before := f.settled()
	f.planless(2 * f.window)
	if after := f.settled(); after != before {
		f.fail("once it was over somebody changed something: before %s; after %s", before, after)
	}
	if held, err := f.heldLease(); err != nil || held.Record.Holder.Host == frozen {
		f.fail("%v: %s, who was frozen, holds the Lease", err, frozen)
	}
}

// settled tells of all that an operation changes: the members, and how each
// operation ended, under which Term.
func (f *fleet) settled() string {
	f.t.Helper()
	var said strings.Builder
	list, err := f.Client.MemberList(f.t.Context())
	f.do(err)
	for _, m := range list.Members {
		fmt.Fprintf(&said, "%x %s learner %v; ", m.ID, m.Name, m.IsLearner)
	}
	ops, err := f.Operations(f.t.Context())
	f.do(err)
	for _, op := range ops {
		fmt.Fprintf(&said, "%s %s in term %d with %v; ", op.ID, op.Outcome, op.Term, op.MembersAfter)
	}
	return said.String()
}
