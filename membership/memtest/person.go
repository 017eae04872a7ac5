package memtest

import (
	"math/rand"
	"time"

	"suffrage/membership"
)

// person takes hosts down at any time, for reboots and new disks.
type person struct {
	*Controller // reads the cluster and takes the Lease
	s           *Sim
	rng         *rand.Rand
	asks        bool // the person checks the guards, as `host down` and `host up` do
	host        *Host
	next        func()
	wait        int   // rounds until then
	took        int64 // hosts that were switched off
}

// addPeople adds persons who take hosts down. Each has its own random numbers, so a run without them does not
// change.
func (s *Sim) addPeople(seed int64, asks bool, names ...string) {
	for i, name := range names {
		p := &person{Controller: newController(s.Cluster, name), s: s, rng: rand.New(rand.NewSource(seed*10 + int64(i))), asks: asks}
		p.next = p.chooseHost
		s.people = append(s.people, p)
	}
}

// takeTurn takes the person's next step once its wait is over.
func (p *person) takeTurn() {
	if p.wait--; p.wait < 0 {
		p.next()
	}
}

// schedule sets the person's next step, and how many rounds pass before it.
func (p *person) schedule(next func(), rounds int) { p.next, p.wait = next, rounds }

// chooseHost sometimes picks a host to take down.
func (p *person) chooseHost() {
	if !p.s.peopleActive || p.rng.Intn(6) > 0 {
		return
	}
	p.host = p.c.Hosts[p.rng.Intn(len(p.c.Hosts))]
	if p.next = p.askToGoDown; !p.asks {
		p.next = p.switchOff
	}
}

// takeLease tries once to take the Lease, which a controller without an operation gives back.
func (p *person) takeLease() bool {
	for _, o := range p.s.Controllers {
		if o.holds && o.id() == p.c.Lease.Holder && !o.inside && !p.c.Now.Before(o.Frozen) && p.c.Lease.Open == nil && p.c.checkWritable() == nil {
			o.holds, o.seenRev, p.c.Lease.Holder = false, -1, ""
		}
	}
	if p.c.Lease.Holder == "" && p.c.checkWritable() == nil {
		p.c.Lease.Holder, p.c.Lease.Term, p.c.Lease.Rev = p.id(), p.c.Lease.Term+1, p.c.Lease.Rev+1
		p.holds, p.term, p.renewed = true, p.c.Lease.Term, p.c.Now
	}
	return p.renewOrTakeLease() && p.c.Serves()
}

// askToGoDown checks under the Lease whether the host may go down. After a refusal the person gives up.
func (p *person) askToGoDown() {
	if !p.takeLease() {
		return
	}
	in := p.gatherInputs()
	p.viewAt = p.c.Now
	if held := membership.CanGoDown(in, p.host.Name, p.Name); len(held) > 0 {
		p.c.Logf("%s leaves %s on: %s", p.Name, p.host.Name, held[0].Code)
		p.releaseLease()
		p.schedule(p.chooseHost, 0)
		return
	}
	p.schedule(func() { p.beginMaintenance(in) }, p.rng.Intn(3))
}

// beginMaintenance moves the leader away and records the downtime, if the person still holds the Lease.
func (p *person) beginMaintenance(in membership.Inputs) {
	p.schedule(p.chooseHost, 0)
	if !p.renewOrTakeLease() || p.c.checkHolder(p.id(), p.term) != nil {
		p.holds = false
		return
	}
	defer p.releaseLease()
	if m := membership.LeadAway(in, p.host.Name, p.Name); m != nil && p.c.moveLeader(m.Member) != nil {
		return
	}
	d := membership.Downtime{Host: p.host.Name, By: p.Name}.Begin(in, time.Duration(1+p.rng.Intn(20))*time.Minute)
	if there := p.c.Downtime; there != nil {
		p.c.check.fail("%s takes %s down, and %s is down", p.Name, d.Host, there.Host)
	}
	p.c.check.checkHostDown(p.host, &Caller{Name: p.Name, ViewAt: p.viewAt})
	p.c.Logf("%s takes %s down", p.Name, d.Host)
	p.c.Downtime = &d
	p.schedule(p.switchOff, p.rng.Intn(4))
}

// releaseLease gives the Lease back, if the person holds it.
func (p *person) releaseLease() {
	if p.holds = false; p.c.Lease.Holder == p.id() {
		p.c.Lease.Holder, p.c.Lease.Rev = "", p.c.Lease.Rev+1
	}
}

// switchOff powers the host off for some rounds.
func (p *person) switchOff() {
	if d := p.c.Downtime; p.asks && (d == nil || d.Host != p.host.Name || d.By != p.Name) {
		p.c.check.fail("%s switches %s off, which is not marked as down by %[1]s", p.Name, p.host.Name)
	}
	p.c.Logf("%s switches %s off", p.Name, p.host.Name)
	p.took++
	p.c.powerOff(p.host)
	p.schedule(p.switchOn, 1+p.rng.Intn(30))
}

// switchOn powers the host on again.
func (p *person) switchOn() {
	if p.host.Up, p.host.Agent, p.host.mendedAt = true, true, p.c.justAfterNow(); !p.asks {
		p.schedule(p.chooseHost, 0)
		return
	}
	p.schedule(p.endMaintenance, 0)
}

// endMaintenance ends the downtime once the host is back.
func (p *person) endMaintenance() {
	if p.c.checkWritable() != nil || len(membership.Returning(p.gatherInputs(), p.host.Name)) > 0 {
		return
	}
	p.c.Logf("%s: %s is back", p.Name, p.host.Name)
	p.c.Downtime = nil
	p.schedule(p.chooseHost, 0)
}

// checkHostDown requires that no operation is open when a host goes down. If it votes, all other voters must
// have been healthy.
func (k *checker) checkHostDown(h *Host, by *Caller) {
	if op := k.c.Lease.Open; op != nil {
		k.fail("%s goes down while operation %s is open", h.Name, op.ID)
	}
	if !k.c.votesOn(h) {
		return
	}
	k.checkWouldStart(h, by)
	for _, m := range k.c.Voters() {
		if m.Host != h.Name && !k.wasHealthy(m, by) {
			k.fail("%s goes down while %s is not well", h.Name, m.ID)
		}
	}
}

// checkNoMaintenance requires that no operation begins while a voter is in maintenance. Exception: the removal
// of a dead voter.
func (k *checker) checkNoMaintenance(op membership.Operation, viewAt time.Time) {
	d := k.c.Downtime
	if d != nil && k.c.votesOn(k.c.Host(d.Host)) && op.Change() != membership.RemoveDead && !d.Since.After(viewAt) {
		k.fail("operation %s begins, %s, while %s is in maintenance", op.ID, op.Title(), d.Host)
	}
}
