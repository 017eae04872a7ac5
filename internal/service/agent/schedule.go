package agent

import (
	"context"
	"sync/atomic"
	"time"

	"suffrage/fitness"
)

// slots is the number of ticks in a period. Each tick has its own kind of probe, so that the
// two disk probes and the pings do not disturb each other.
const slots = 4

// schedule is the only ticker. It knows when the next tick is due. By that, everything else can
// tell whether the agent itself runs late.
type schedule struct {
	begin time.Time // set before anything runs
	slot  time.Duration
	due   atomic.Int64 // of the next tick, in nanoseconds since begin
}

// run calls fire for each tick, with its number from 0 and how late it is. A late tick is still
// fired. If it is late by more than a period, the missed periods are left out. The slots keep
// their numbers.
func (s *schedule) run(ctx context.Context, fire func(n int64, late time.Duration)) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for n := int64(0); ; n++ {
		due := time.Duration(n) * s.slot
		timer.Reset(due - time.Since(s.begin))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		late := max(0, time.Since(s.begin)-due)
		missed := int64(late / (slots * s.slot))
		s.due.Store(int64(time.Duration(n+1+missed*slots) * s.slot))
		fire(n, late)
		n += missed * slots
	}
}

// overdue is how late the next tick is now. If a sample ends while a tick is overdue, the agent
// itself did not run for a while.
func (s *schedule) overdue() time.Duration {
	return max(0, time.Since(s.begin)-time.Duration(s.due.Load()))
}

const (
	factsEvery       = 30 * time.Second // at most
	minFactsInterval = time.Second
	rosterEvery      = 3 * time.Second
	serverEvery      = 200 * time.Millisecond // or once a round, if rounds are longer
)

// Pace says how often the probes run, and how long they may take.
type Pace struct {
	// Round is the time between two runs of the probes that give samples.
	Round time.Duration
	// Facts, Scrape and Roster are the least times between two reads of the host's facts, of etcd's metrics and of the roster.
	Facts, Scrape, Roster time.Duration
	// PingTimeout is when a ping counts as lost. DiskHang is when a disk probe counts as hanging.
	PingTimeout, DiskHang time.Duration
	// IgnoreLoad leaves out two measurements that a busy machine distorts: etcd's histograms, and how late the ticks are.
	IgnoreLoad bool
	// SkipReads leaves out the quorum reads, which would contradict samples that are made up.
	SkipReads bool
}

// newPace returns the pace that follows from the settings.
func newPace(c Config) Pace {
	period := c.Period.Std()
	return Pace{
		Round:       period,
		Facts:       max(min(factsEvery, 10*period), minFactsInterval),
		Scrape:      max(fitness.BoundEvery*period, minScrapeInterval),
		Roster:      min(rosterEvery, 10*period),
		PingTimeout: c.PingTimeout.Std(),
		DiskHang:    max(2*period, 500*time.Millisecond),
	}
}

// tick starts the probes of one slot of a round: the pings, one of the two disk probes, or all others that
// are due.
func (a *Agent) tick(ctx context.Context, n int64, late time.Duration) {
	recorded := late
	if a.pace.IgnoreLoad {
		recorded = 0
	}
	a.store.flush()
	a.store.recordTick(recorded, a.recordPeriod())
	a.store.recordWallClock(time.Now(), a.recordPeriod())
	switch n % slots {
	case 0:
		a.syncPeers(ctx)
		for _, p := range a.peers {
			p.pinger.Send(late)
		}
	case 1, 2:
		a.triggerWorkers(late, a.disks[n%slots-1])
	case 3:
		a.triggerWorkers(late, a.roundWorkers...)
		now := time.Now()
		if a.serverWorker != nil && a.dueServer.advanceIfDue(now, serverEvery) {
			a.triggerWorkers(late, a.serverWorker)
		}
		if a.dueFacts.advanceIfDue(now, a.pace.Facts) {
			a.triggerWorkers(late, a.factWorkers...)
		}
		if a.dueScrape.advanceIfDue(now, a.pace.Scrape) {
			a.triggerWorkers(late, a.scrapeWorker)
		}
		if a.dueRoster.advanceIfDue(now, a.pace.Roster) {
			a.triggerWorkers(late, a.rosterWorker)
		}
	}
}

// recordPeriod is the period by which the record judges absences.
func (a *Agent) recordPeriod() time.Duration { return max(a.o.Config.Period.Std(), a.pace.Round) }

// dueTime is when something has to be done next.
type dueTime time.Time

// advanceIfDue reports whether the time has come. If so, it sets the next one.
func (d *dueTime) advanceIfDue(now time.Time, every time.Duration) bool {
	if now.Before(time.Time(*d)) {
		return false
	}
	*d = dueTime(now.Add(every))
	return true
}
