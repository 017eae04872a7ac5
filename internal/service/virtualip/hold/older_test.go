package hold

import (
	"context"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/rules/address"
)

// mayBeOlder spares one host. Older hosts alone would wait for the heartbeat's lease, which the model lacks.
func (m *machine) mayBeOlder() bool { return m.w.mixed && m.name != "h1" && m.w.chance(60) }

// runReleased follows the rules of the release that knows no quiet records: it renews only by writing, and
// takes the address when the revision has stood still for the record's Wait. It shares no code with State,
// so it stays as it is. mesh-tests/upgrade runs the released program itself.
func (m *machine) runReleased(ctx context.Context, process string, healthy func() error) {
	timing := address.TimingFor(time.Second)
	wait := fitness.Duration(timing.Wait)
	var seen address.Seen
	var since time.Duration
	var known, down bool
	remove := func() {
		for m.Remove() != nil {
		}
	}
	defer func() {
		if ctx.Err() != nil {
			remove()
		}
	}()
	remove()
	for pause := shortPause; poll.Sleep(ctx, pause); {
		r, able := seen.Record, !down && healthy() == nil
		mine := r.Host == m.name && r.Process == process && !r.Gone
		rest := max(r.Wait.Std(), timing.Wait)
		switch {
		case r.Gone && r.Host != m.name:
			rest = 0
		case r.Gone:
			rest = 5 * time.Second
		}
		write := &address.Record{Host: m.name, Process: process, Wait: wait}
		switch {
		case mine && able:
		case mine:
			write.Gone = true
			remove()
		case known && able && seen.Revision == 0:
			write = &address.Record{Wait: wait}
		case !known || !able || m.clock() < since+rest:
			write = nil
		}
		try, cancel := context.WithTimeout(ctx, renewInterval)
		sent := m.clock()
		var now address.Seen
		var done, isDown bool
		var err error
		if write == nil {
			now, isDown, err = m.Read(try)
		} else {
			now, done, isDown, err = m.Write(try, *write, seen.Revision)
		}
		cancel()
		if pause = readInterval; err != nil {
			continue
		}
		if !known || now.Revision != seen.Revision {
			since = m.clock()
		}
		known, seen, down = true, now, isDown
		until := sent + timing.Keep
		if lifetime := (until - m.clock() - maxKernelDelay).Truncate(time.Second); done && write.Host != "" && !write.Gone && lifetime > 0 {
			if _ = m.Set(lifetime); m.clock()+lifetime > until {
				remove()
			}
			pause = renewInterval
		}
	}
}
