// Package hold keeps the virtual IP on this host while it may be there.
//
// Holder runs the steps of package address. It writes the record through a Store, and sets the
// address through a Link. The kernel removes the address when its lifetime ends, also if this process
// is frozen or killed.
//
// A process can be frozen right before it renews the lifetime. When it goes on, the kernel would
// create the address again. So Holder reads the boot clock after each renewal too, and removes an
// address that came late. For these few microseconds two hosts can have the address. A process that
// is frozen again just then leaves it there for at most address.Timing.Keep.
//
// A virtual machine that was paused cannot know it: its clocks stood still as well. It may answer
// until its next write, which fails, and for at most Keep if it has no quorum.
package hold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/rules/address"
)

// Link is this host's network.
type Link interface {
	// Set gives the addresses a lifetime in whole seconds. It adds those that are missing.
	Set(lifetime time.Duration) error
	// Remove is no error if the addresses are not there.
	Remove() error
	// Others gives who else answers for one of the addresses; nil for nobody.
	Others(ctx context.Context) (net.HardwareAddr, error)
	// Announce tells the neighbours that the addresses are here.
	Announce() error
	// Connections says for each open connection to the addresses how long it has been idle.
	Connections() ([]time.Duration, error)
	// Reset ends these connections.
	Reset() error
}

// Options are what a Holder needs.
type Options struct {
	Store Store
	Link  Link
	// Freed tells that a holder has given the address away. Without it, the next look finds that out.
	Freed <-chan struct{}
	// Healthy is nil if this host serves what the address is for.
	Healthy func() error
	// Quiet reports whether all hosts can challenge a quiet record. Nil: they cannot.
	Quiet func() bool
	// Clock is the boot clock.
	Clock   func() time.Duration
	Metrics *Metrics
	// Target is active while this host has the address. Nil: there is none.
	Target *Target
	Log    *slog.Logger
}

const (
	// round is the time between two renewals, and between two tries of an unanswered write.
	round = time.Second
	// look is the time between two looks at the record of another host, and before a write that
	// failed is tried again. soon is the time until the next step where nothing has to be waited for.
	look, soon = 500 * time.Millisecond, 20 * time.Millisecond
	// unitTime is how long the address waits for the units that have to stop first.
	unitTime = 10 * time.Second
	// refusedTime is how long a host leaves the address to others after its kernel refused it some times.
	refusedTime = time.Minute
	// late is how long one renewal in the kernel may take.
	late = 250 * time.Millisecond
	// A new holder announces the address in each of its first rounds, since a neighbour may miss one.
	// Then it does so every half minute, and asks whether somebody else answers.
	firstRounds, everyRounds = 5, 30
)

// Holder is one process that may hold the address.
type Holder struct {
	o     Options
	state *address.State
	// holding tells HandOver between two steps whether this process is the holder.
	holding  chan bool
	requests requests

	until  time.Duration // until when the kernel may have the address; 0: it was removed
	rounds int           // renewals since the address was added
	// leaving is since when this host should give the address away, 0 if it should not.
	leaving time.Duration
	down    bool
	// refusals is how many times in a row the kernel did not take the address. refused is the last reason,
	// and refusedAt when that was.
	refusals  int
	refused   error
	refusedAt time.Duration
	said      map[string]time.Duration // when each text last came up
}

// New makes one that has seen nothing yet.
func New(s *address.State, o Options) *Holder {
	return &Holder{o: o, state: s, holding: make(chan bool), requests: requests{answers: make(chan *request)}, said: map[string]time.Duration{}}
}

// Run holds the address whenever this host may, until ctx ends. Then it gives the address away.
func (h *Holder) Run(ctx context.Context) error {
	// An earlier process may have left it.
	if err := h.remove(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if h.until != 0 && h.o.Clock() >= h.until { // the host was suspended, and the kernel did not count that
			h.removeLate()
		}
		unable := h.able()
		wait := h.requests.pause(h.step(ctx, h.released(ctx, unable)))
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		case <-h.o.Freed:
		case h.holding <- h.holds():
		}
		set(h.o.Metrics.able, unable == nil)
		set(h.o.Metrics.held, h.until > h.o.Clock())
	}
	h.requests.drop(len(h.requests.open)) // they have ended with ctx
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTime+3*round)
	defer cancel()
	for h.holds() && end.Err() == nil {
		poll.Sleep(end, h.requests.pause(h.step(end, Planned("this service stops"))))
	}
	return h.remove()
}

// HandOver makes Run act at once after Healthy has begun to fail. It returns when another host
// may take the address, or after four seconds.
func (h *Holder) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 4*round)
	defer cancel()
	for holds := true; holds; poll.Sleep(ctx, soon) {
		select {
		case <-ctx.Done():
			return
		case holds = <-h.holding:
		}
	}
}

// holds reports whether others still have to wait for this process.
func (h *Holder) holds() bool {
	next, _ := h.state.Next(h.o.Clock(), false, time.Time{})
	return next == address.GiveAway
}

func (h *Holder) able() error {
	switch {
	case h.down:
		return Planned("this host is in maintenance")
	case h.refusals >= failures && h.o.Clock()-h.refusedAt < refusedTime:
		return h.refused
	}
	return h.o.Healthy()
}

// released has the Target follow the address. While the Target stops, this host keeps the address, for
// at most unitTime: then unable is nil.
func (h *Holder) released(ctx context.Context, unable error) error {
	held := h.until > h.o.Clock()
	if !held || unable == nil {
		h.leaving = 0
		h.o.Target.Follow(held)
		return unable
	}
	if h.leaving == 0 {
		h.leaving = h.o.Clock()
	}
	for range 20 {
		if h.o.Target.Follow(false) || h.o.Clock()-h.leaving > unitTime {
			return unable
		}
		poll.Sleep(ctx, soon)
	}
	return nil
}

// step does what is next, and says how long to wait after it.
func (h *Holder) step(ctx context.Context, unable error) time.Duration {
	h.state.AllowQuiet(h.quiet())
	next, record := h.state.Next(h.o.Clock(), unable == nil, time.Now().UTC().Truncate(time.Second))
	h.requests.keepOnly(next, h.state.Seen().Revision)
	switch next {
	case address.Look:
		if unable != nil {
			h.say(slog.LevelInfo, "this host cannot have the address now", "reason", unable)
		}
		set(h.o.Metrics.others, false)
		_, _ = h.send(ctx, next, record) // it logs an error
		return look
	case address.Take:
		if first := len(h.requests.open) == 0; first && !h.alone(ctx) {
			return look
		}
	case address.GiveAway:
		h.say(slog.LevelInfo, "this host gives the address away", "reason", unable)
		if err := h.release(ctx, unable); err != nil {
			h.say(slog.LevelWarn, "cannot remove the address, so others wait until the kernel does", "err", err)
			return look
		}
		if h.state.Released(); h.state.Seen().Revision == 0 {
			return soon
		}
	}
	renewed, err := h.send(ctx, next, record)
	if next != address.GiveAway {
		h.settle(ctx)
	}
	switch {
	case renewed:
		if h.quiet() || h.state.Seen().Record.Quiet() {
			go h.beat(ctx) // it waits for etcd's leader, and must not delay a renewal
		}
		return h.requests.untilNextTry()
	case err == nil, errors.Is(err, address.ErrFull) && next != address.GiveAway && h.holds():
		return soon
	case next == address.Challenge && !errors.Is(err, errPending):
		h.look(ctx) // the heartbeat may be back
	}
	return look
}

// alone reports whether nobody answers for the address.
func (h *Holder) alone(ctx context.Context) bool {
	before := h.state.Seen().Revision
	who, err := h.o.Link.Others(ctx)
	if who != nil {
		h.look(ctx) // another host of the fleet may have taken it just now
	}
	if h.state.Seen().Revision != before {
		return false
	}
	set(h.o.Metrics.others, who != nil)
	switch {
	case err != nil:
		h.say(slog.LevelWarn, "cannot ask who answers for the address, so this host does not take it", "err", err)
	case who != nil:
		h.say(slog.LevelWarn, "another machine answers for the address, so this host does not take it: find the machine with this MAC address, and change its address", "mac", who.String())
	}
	return err == nil && who == nil
}

// settle has the kernel do what the state says, and tells of a renewal.
func (h *Holder) settle(ctx context.Context) {
	before := h.until
	anew := h.o.Clock() >= before
	if !h.setLifetime() || h.until == before {
		return
	}
	if anew {
		h.rounds = 0
		clear(h.said)
		h.o.Log.Info("this host has the address")
	}
	h.tell(ctx)
}

// setLifetime adds or removes the address, as the state says. It reports whether the kernel took it.
func (h *Holder) setLifetime() bool {
	until := h.state.Until()
	// The kernel counts whole seconds. With less than late to spare, each renewal could be too late.
	lifetime := (until - h.o.Clock() - late).Truncate(time.Second)
	if lifetime <= 0 {
		if h.until != 0 {
			h.say(slog.LevelWarn, "this host lost the address")
			h.removeLate()
		}
		return false
	}
	err := h.o.Link.Set(lifetime)
	if h.o.Clock()+lifetime > until { // after an error too: it may have added one of several
		h.removeLate()
		h.say(slog.LevelWarn, "this process stood still while it renewed the address, so it removes the address")
		return false
	}
	if err != nil {
		h.refusals++
		h.refused, h.refusedAt = err, h.o.Clock()
		return false
	}
	h.until, h.refusals = until, 0
	return true
}

func (h *Holder) remove() (err error) {
	for range failures { // at once, since another host may take the address
		if err = h.o.Link.Remove(); err == nil {
			h.until = 0
			return nil
		}
	}
	return err
}

// removeLate removes an address that has to be gone already. If it cannot, Run tries again.
func (h *Holder) removeLate() {
	if err := h.remove(); err != nil {
		h.until = h.o.Clock()
		h.say(slog.LevelWarn, "cannot remove the address; the kernel removes it in some seconds", "err", err)
	}
}

// tell tells the neighbours where the address is, and finds out who else has it.
func (h *Holder) tell(ctx context.Context) {
	h.rounds++
	often := h.rounds%everyRounds == 0
	if h.rounds > firstRounds && !often {
		return
	}
	if err := h.o.Link.Announce(); err != nil {
		h.say(slog.LevelWarn, "cannot announce the address", "err", err)
	}
	if !often {
		return
	}
	who, err := h.o.Link.Others(ctx)
	set(h.o.Metrics.others, who != nil)
	if err == nil && who != nil {
		h.say(slog.LevelWarn, "another machine answers for the address too: find the machine with this MAC address, and change its address", "mac", who.String())
	}
}

// say logs a text once, however often it comes up. After a quiet minute it is news again.
func (h *Holder) say(level slog.Level, text string, args ...any) {
	now, said := h.o.Clock(), fmt.Sprint(text, args)
	maps.DeleteFunc(h.said, func(_ string, last time.Duration) bool { return now-last > time.Minute })
	if _, known := h.said[said]; !known {
		h.o.Log.Log(context.Background(), level, text, args...)
	}
	h.said[said] = now
}
