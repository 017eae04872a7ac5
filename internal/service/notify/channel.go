package notify

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/secret"
	"suffrage/internal/rules/event"
)

const (
	// maxPerRound bounds the messages of a round.
	maxPerRound = 3
	// maxFailures is the number of failed deliveries in a row after which a host yields.
	maxFailures = 3
	// maxBackoff is the longest wait between two attempts, and how long a host yields, in steps.
	maxBackoff = 5
)

type sender interface {
	Send(context.Context, Message) error
}

// channel is one URL on one host.
type channel struct {
	url     secret.Value
	id      string
	sender  sender
	log     *slog.Logger
	ledger  Ledger
	tracker Tracker

	alone      bool
	sends      bool
	succeeds   bool // it is the sender, or will be if the silent hosts stay silent
	delivers   bool
	failures   int // in a row
	retryAt    time.Time
	yieldUntil time.Time
}

// share makes no claim for a host that is alone. So a laptop that comes back does not take the task from the others.
func (c *channel) share() Share {
	return Share{Sends: c.sends && !c.alone, Delivers: c.delivers, Yields: time.Now().Before(c.yieldUntil), Ledger: slices.Clone(c.ledger)}
}

// rank is lowest for the best sender: one that does not yield, and then the present one.
func (s Share) rank() (rank int) {
	if s.Yields {
		rank += 2
	}
	if !s.Sends {
		rank++
	}
	return rank
}

// elect merges the ledgers of the hosts with this URL, and reports whether this host is the sender.
func (c *channel) elect(host string, peers map[string]*peer, alone bool) bool {
	own, sends, succeeds := c.share().rank(), true, true
	if !alone {
		c.ledger = slices.DeleteFunc(c.ledger, Entry.isDoubtful) // if the problem is real, the sender finds it again
	}
	for name, p := range peers {
		if other, has := p.status[c.id]; has {
			c.ledger.merge(other.Ledger)
			better := own < other.rank() || own == other.rank() && host < name
			sends, succeeds = sends && better, succeeds && (better || !p.answered)
		}
	}
	c.ledger.trim(time.Now())
	if !succeeds || c.alone && !alone { // after a reconnect its own etcd may need a moment more
		c.tracker = Tracker{Step: c.tracker.Step}
	}
	c.alone, c.sends, c.succeeds = alone, sends, succeeds
	return sends
}

// take notes the messages of a round. A host that has reported a lost quorum yields, because others may still see one.
// So does one whose findings are incomplete.
func (c *channel) take(f event.Findings) {
	c.tracker.Take(&c.ledger, f, time.Now(), c.alone)
	if f.Incomplete {
		c.yield()
	}
	for _, p := range f.Problems {
		if e := c.ledger.find(p.ID); e != nil && e.isOpen() && e.Delivered && (p.Kind == event.QuorumLost || p.Kind == event.StateUnreadable) {
			c.yield()
		}
	}
}

func (c *channel) yield() { c.yieldUntil = time.Now().Add(c.tracker.Step.times(maxBackoff)) }

func (c *channel) isDue() bool { return len(c.ledger.Queue()) > 0 && !time.Now().Before(c.retryAt) }

// hasRival reports whether another host may be delivering to this URL.
func (c *channel) hasRival(peers map[string]*peer) bool {
	for _, p := range peers {
		if other, has := p.status[c.id]; has && (other.Delivers || !p.answered) {
			return true
		}
	}
	return false
}

// deliver sends from the queue.
func (c *channel) deliver(ctx context.Context, host string) {
	step := c.tracker.Step
	for n := 0; n < maxPerRound && c.isDue(); n++ {
		queue := c.ledger.Queue()
		e := queue[c.failures%len(queue)] // a message that the service refuses must not block the others
		m := e.message(host, step)
		err := c.sender.Send(ctx, m)
		if err == nil {
			e.Delivered, c.failures = true, 0
			c.log.Info("notification sent", "title", m.title)
			continue
		}
		if c.failures == 0 && ctx.Err() == nil {
			c.log.Warn("a notification was not delivered, and is retried", "title", m.title, "err", err, "next", advice.Sudo("suffrage notify test").String())
		}
		c.retryAt = time.Now().Add(min(step.times(1<<min(c.failures, 8))/roundsPerStep, step.times(maxBackoff)))
		if c.failures++; c.failures >= maxFailures {
			c.yield()
		}
	}
}
