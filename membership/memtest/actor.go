package memtest

import (
	"maps"
	"slices"
	"time"

	"suffrage/membership"
)

// Actor carries out the removals that are asked for.
type Actor struct {
	c *Cluster
	// Absent: nobody acts. Slow is how long a request lies before it acts. Weak:
	// it checks what K3s checks and nothing else.
	Absent bool
	Slow   time.Duration
	Weak   bool
	fate   func(late bool) fate
	delay  func() time.Duration
	seen   map[string]time.Time
}

// newActor returns an actor whose calls all succeed at once.
func newActor(c *Cluster) *Actor {
	return &Actor{c: c, seen: map[string]time.Time{}, fate: func(bool) fate { return fateDone }, delay: func() time.Duration { return 0 }}
}

// Step carries out each requested removal that has waited for long enough.
func (a *Actor) Step() {
	if a.Absent || a.c.checkWritable() != nil {
		return
	}
	for _, host := range slices.Sorted(maps.Keys(a.c.Removals)) {
		r := a.c.Removals[host]
		if a.seen[host].IsZero() {
			a.seen[host] = a.c.Now
		}
		if r.Refused == "" && !r.Held && a.c.Now.Sub(a.seen[host]) >= a.Slow {
			a.carryOutRemoval(*r)
		}
	}
	for host := range a.seen {
		if a.c.Removals[host] == nil {
			delete(a.seen, host)
		}
	}
}

// carryOutRemoval removes the requested member, or refuses the request. Its call to etcd may fail or arrive
// late.
func (a *Actor) carryOutRemoval(r membership.Removal) {
	c := a.c
	m := c.Member(r.Member)
	switch {
	case c.Removed[r.Member]:
		return // it is done
	case c.k3s != nil && (m == nil || len(c.Voters()) == 1):
		return // K3s takes a missing member for a success, and reports no refusal
	case m == nil || m.Host != r.Host || m.Peer != Peer(r.Host):
		c.Removals[r.Host].Refused = "no member has that name, address and ID"
		return
	case len(c.Voters()) == 1:
		c.Removals[r.Host].Refused = "it is the last voter"
		return
	case !a.Weak && c.k3s == nil && (c.Lease.Holder == "" || c.Lease.Term != r.Term):
		c.Removals[r.Host].Refused = "whoever asked does not hold the Lease any more"
		return
	case !a.Weak && !a.isSafeRemoval(m, r):
		return
	}
	by := &Caller{Name: "actor", ViewAt: c.Now, Op: r.Operation, Weak: a.Weak}
	switch a.fate(true) {
	case fateFails:
	case fateLate:
		c.Logf("actor: removal of %s is sent", r.Host)
		c.late = append(c.late, lateCall{c.Now.Add(a.delay()), "actor: removal of " + r.Host, func() { _ = c.removeMember(r.Member, by) }})
	default:
		_ = c.removeMember(r.Member, by)
	}
}

// isSafeRemoval reports whether a careful actor would remove the member now. It checks what control.Removals
// checks.
func (a *Actor) isSafeRemoval(m *Member, r membership.Removal) bool {
	c := a.c
	op := c.Lease.Open
	if op == nil || op.ID != r.Operation || op.TurnedBack != "" || c.Leader == m.ID {
		return false
	}
	if op.Change() == membership.RemoveDead && c.k3s == nil && c.answers(m) { // K3s does not look
		return false
	}
	for _, id := range op.MembersBefore {
		if c.Member(id) == nil {
			return false
		}
	}
	for _, x := range c.Members {
		if x.ID != op.InMember && !slices.Contains(op.MembersBefore, x.ID) {
			return false
		}
		if x != m && !c.answers(x) && op.Change() != membership.RemoveDead {
			return false
		}
	}
	return true
}
