package memtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/membership"
	"suffrage/membership/control"
)

// LeaseTime is how long the record must not change before somebody else takes
// it; holdTime, by the holder's own clock, how long a holder acts after its
// newest renewal.
const (
	LeaseTime = 20 * time.Second
	holdTime  = 12 * time.Second
)

// Lease is the shared record, kept in the model's etcd. Writes are conditional
// on holder and Term.
type Lease struct {
	Holder string
	Term   uint64
	Rev    int
	Open   *membership.Operation
}

var (
	errLost    = errors.New("lease: lost")
	errNoWrite = errors.New("etcdserver: mvcc: database space exceeded")
)

// checkWritable returns the error that a write would get without a quorum or under an alarm, or nil.
func (c *Cluster) checkWritable() error {
	switch {
	case !c.Serves():
		return ErrNoQuorum
	case c.Alarm != "":
		return errNoWrite
	}
	return nil
}

// checkHolder returns an error unless etcd takes writes and the holder has the Lease in this term.
func (c *Cluster) checkHolder(holder string, term uint64) error {
	if err := c.checkWritable(); err != nil {
		return err
	}
	if c.Lease.Holder != holder || c.Lease.Term != term {
		return fmt.Errorf("%w to %s, term %d", errLost, c.Lease.Holder, c.Lease.Term)
	}
	return nil
}

// Caller describes who makes a call, and when it took the view on which it decided.
type Caller struct {
	Name    string
	ViewAt  time.Time
	Spared  time.Time       // when it last looked whether a voter can be done without
	Op      string          // the operation
	Weak    bool            // it checks no more than K3s does
	Foreign bool            // it is not ours
	Blind   map[string]bool // hosts that it does not reach
}

// The ports of control.Operator. Each call can fail, be done without an answer,
// or be done late; the Controller's fate says which.

// Term returns the term in which the controller took the Lease.
func (p *Controller) Term() uint64 { return p.term }

// Save writes the open operation to the Lease, or clears it if op is nil.
func (p *Controller) Save(_ context.Context, op *membership.Operation) error {
	return p.call("journal", false, func() error {
		if err := p.c.checkHolder(p.id(), p.term); err != nil {
			return err
		}
		p.c.Lease.Rev++
		if op == nil {
			p.c.Lease.Open = nil
			return nil
		}
		p.c.check.checkJournalWrite(*op, p.viewAt)
		own := *op
		own.Steps = append([]membership.StepRecord(nil), op.Steps...)
		p.c.Lease.Open = &own
		return nil
	})
}

// Check returns an error unless the controller still holds the Lease. It sets the deadline for the next calls.
func (p *Controller) Check(context.Context) error {
	if err := p.c.checkHolder(p.id(), p.term); err != nil {
		return err
	}
	if p.c.Now.Sub(p.renewed) > holdTime {
		return errLost
	}
	p.deadline = p.renewed.Add(holdTime) // of the context that ends with the Lease
	return nil
}

// call makes one call, which may fail, lose its answer or arrive late. Apart from the journal, nothing is sent
// after the deadline that Check has set.
func (p *Controller) call(name string, late bool, do func() error) error {
	return p.callWithDelay(name, late, p.delay, do)
}

// callWithDelay makes a call as call does. If the call arrives late, delay says by how much.
func (p *Controller) callWithDelay(name string, late bool, delay func() time.Duration, do func() error) error {
	if name != "journal" && p.c.Now.After(p.deadline) {
		return context.DeadlineExceeded
	}
	if name != "journal" && name != "record" {
		p.c.check.checkSender(name, p)
	}
	fate := p.fate(late)
	switch fate {
	case fateFails:
		p.c.Logf("%s: %s fails", p.id(), name)
		return errors.New(name + ": connection refused")
	case fateLate:
		p.c.Logf("%s: %s is sent", p.id(), name)
		p.c.late = append(p.c.late, lateCall{p.c.Now.Add(delay()), p.id() + " " + name, func() {
			if err := do(); err != nil {
				p.c.Logf("  and is refused: %v", err)
			}
		}})
		return control.ErrUnknown
	}
	err := do()
	if err != nil {
		p.c.Logf("%s: %s: %v", p.id(), name, err)
	}
	if fate == fateUnanswered {
		p.c.Logf("%s: %s has no answer", p.id(), name)
		return control.ErrUnknown
	}
	return err
}

func (p *Controller) AddLearner(_ context.Context, peer string) error {
	by := p.caller()
	return p.call("add "+peer, true, func() error { return p.c.addLearner(peer, by) })
}

func (p *Controller) Promote(_ context.Context, id string) error {
	by := p.caller()
	return p.call("promote "+id, true, func() error { return p.c.promoteLearner(id, by) })
}

func (p *Controller) MoveLeader(_ context.Context, to string) (unheld string, err error) {
	return "", p.call("move leader to "+to, false, func() error {
		p.c.check.checkMoveRecorded(to)
		return p.c.moveLeader(to)
	})
}

func (p *Controller) Remove(_ context.Context, id string) error {
	by := p.caller()
	return p.call("remove "+id, true, func() error { return p.c.removeMember(id, by) })
}

// Spare returns an error if a voter leads, or another one does not answer. It looks at the cluster again, right
// before the order to restart.
func (p *Controller) Spare(_ context.Context, id string) error {
	p.sparedAt = p.c.Now
	m := p.c.Member(id)
	if m == nil || !p.c.answers(m) {
		return nil
	}
	if p.c.Leader == id {
		return errors.New(id + " leads")
	}
	for _, v := range p.c.Voters() {
		if v != m && !p.c.answers(v) {
			return fmt.Errorf("%s does not answer", v.ID)
		}
	}
	return nil
}

// Order sends an order to a host's agent, and remembers the host if that fails.
func (p *Controller) Order(ctx context.Context, host string, o membership.Order) error {
	err := p.sendOrder(ctx, host, o)
	if p.failing = ""; err != nil {
		p.failing = host
	}
	return err
}

// sendOrder delivers an order, perhaps late. The agent refuses it after its deadline, or if a newer one has
// overtaken it.
func (p *Controller) sendOrder(_ context.Context, host string, o membership.Order) error {
	h, by := p.c.Host(host), p.caller()
	if o.Term != p.term {
		p.c.check.fail("%s on %s carries term %d, its giver's is %d", o.Verb, host, o.Term, p.term)
	}
	if p.cannot[host] {
		return fmt.Errorf("agent on %s: no route", host)
	}
	sent, before, deadline := p.c.Now, h.orders, o.Deadline.Add(-p.Offset)
	delay := func() time.Duration {
		d := p.orderDelay()
		if d > lateTime && o.Verb == membership.StartMember && h.Reachable() { // it has begun, and fetches K3s's settings
			h.Seen = max(h.Seen, o.Term)
		}
		return d
	}
	return p.callWithDelay(string(o.Verb)+" on "+host, true, delay, func() error {
		if !p.c.Now.Before(deadline) {
			return fmt.Errorf("agent on %s: the deadline has passed", host)
		}
		// An agent carries out one order at a time, and refuses one that another has overtaken. The
		// controller must not need that during the first seconds.
		if p.c.Now.Sub(sent) > lateTime+roundTime && h.orders != before {
			return fmt.Errorf("agent on %s: a newer order has begun", host)
		}
		p.stall() // as with an older agent, which knows no deadline: only the Term stops this order
		p.c.check.checkOrder(h, o, by)
		return p.c.carryOutOrder(h, o)
	})
}

// lateTime is the longest delay of a call to etcd.
const lateTime = 20 * time.Second

// orderDelay is how late an order comes. A slow controller stretches the longest quarter of its delays to
// between 40 seconds and more than three minutes.
func (p *Controller) orderDelay() time.Duration {
	delay := p.delay()
	if over := delay - lateTime*3/4; p.slow && over > 0 {
		return 40 * over
	}
	return delay
}

// Request announces or requests a removal. With K3s the write depends on an unchanged Node, otherwise on the
// Lease.
func (p *Controller) Request(_ context.Context, term uint64, r membership.Removal) error {
	by, read := p.caller(), p.c.written[r.Host]
	return p.call("request removal of "+r.Host, true, func() error {
		if err := p.c.checkHolder(p.id(), term); err != nil && p.c.k3s == nil {
			return err
		}
		if p.c.k3s != nil && p.c.written[r.Host] != read {
			return fmt.Errorf("the Node of %s is not as it was read", r.Host)
		}
		p.c.check.checkRemovalRequest(r, by)
		if r.Held {
			p.c.Logf("removal of %s announced", r.Host)
		} else {
			p.c.Logf("removal of %s requested", r.Host)
		}
		if p.c.Removals[r.Host] == nil {
			p.c.asked[r.Host] = p.c.Now
		}
		r.Term = term
		p.c.Removals[r.Host] = &r
		p.c.written[r.Host]++
		return nil
	})
}

// Withdraw deletes the removal that an operation has requested for a host.
func (p *Controller) Withdraw(_ context.Context, host, operation string) error {
	return p.call("withdraw removal of "+host, true, func() error {
		if err := p.c.checkWritable(); err != nil {
			return err
		}
		if r := p.c.Removals[host]; r != nil && r.Operation == operation {
			p.c.Logf("removal of %s withdrawn", host)
			delete(p.c.Removals, host)
			p.c.written[host]++
		}
		return nil
	})
}

// Demote does nothing, because the model has no labels on Nodes.
func (p *Controller) Demote(context.Context, string) error { return nil }

// clearRequest takes away the owner's request, as control's loop does before it acts.
func (p *Controller) clearRequest(q membership.Request) {
	if p.Check(context.Background()) != nil {
		return
	}
	p.operator.Point("before clear")
	_ = p.call("clear the request", true, func() error {
		if err := p.c.checkHolder(p.id(), p.term); err != nil {
			return err
		}
		if p.c.Request != nil && p.c.Request.Same(q) {
			p.c.Logf("request cleared: %s", q)
			p.c.Request = nil
		}
		return nil
	})
	p.operator.Point("after clear")
}

// Record adds an ended operation to the history.
func (p *Controller) Record(_ context.Context, term uint64, op membership.Operation) error {
	by := p.caller()
	return p.call("record", false, func() error {
		if err := p.c.checkHolder(p.id(), term); err != nil {
			return err
		}
		p.c.check.checkOutcome(op, by)
		p.c.History[op.ID] = op
		return nil
	})
}
