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
	// renewInterval is the time between two renewals, and between two tries of an unanswered write.
	renewInterval = time.Second
	// readInterval is the time between two looks at the record of another host, and before a write that
	// failed is tried again. soon is the time until the next step where nothing has to be waited for.
	readInterval, shortPause = 500 * time.Millisecond, 20 * time.Millisecond
	// unitStopTimeout is how long the address waits for the units that have to stop first.
	unitStopTimeout = 10 * time.Second
	// refusalBackoff is how long a host leaves the address to others after its kernel refused it some times.
	refusalBackoff = time.Minute
	// maxKernelDelay is how long one renewal in the kernel may take.
	maxKernelDelay = 250 * time.Millisecond
	// A new holder announces the address in each of its first rounds, since a neighbour may miss one.
	// Then it does so every half minute, and asks whether somebody else answers.
	announceFirstRenewals, announceEveryRenewals = 5, 30
)

// Holder is one process that may hold the address.
type Holder struct {
	o     Options
	state *address.State
	// holding tells HandOver between two steps whether this process is the holder.
	holding  chan bool
	requests pendingRequests

	expiresAt time.Duration // until when the kernel may have the address; 0: it was removed
	renewals  int           // renewals since the address was added
	// leavingSince is since when this host should give the address away, 0 if it should not.
	leavingSince  time.Duration
	inMaintenance bool
	// kernelRefusals is how many times in a row the kernel did not take the address. refused is the last reason,
	// and refusedAt when that was.
	kernelRefusals int
	lastRefusal    error
	lastRefusalAt  time.Duration
	loggedAt       map[string]time.Duration // when each text last came up
}

// New makes one that has seen nothing yet.
func New(s *address.State, o Options) *Holder {
	return &Holder{o: o, state: s, holding: make(chan bool), requests: pendingRequests{answers: make(chan *request)}, loggedAt: map[string]time.Duration{}}
}

// Run holds the address whenever this host may, until ctx ends. Then it gives the address away.
func (h *Holder) Run(ctx context.Context) error {
	// An earlier process may have left it.
	if err := h.removeAddress(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if h.expiresAt != 0 && h.o.Clock() >= h.expiresAt { // the host was suspended, and the kernel did not count that
			h.removeOverdueAddress()
		}
		unable := h.checkCanHold()
		wait := h.requests.limitPause(h.runStep(ctx, h.syncTarget(ctx, unable)))
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		case <-h.o.Freed:
		case h.holding <- h.isHolder():
		}
		setGauge(h.o.Metrics.able, unable == nil)
		setGauge(h.o.Metrics.held, h.expiresAt > h.o.Clock())
	}
	h.requests.cancelOldest(len(h.requests.open)) // they have ended with ctx
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout+3*renewInterval)
	defer cancel()
	for h.isHolder() && end.Err() == nil {
		poll.Sleep(end, h.requests.limitPause(h.runStep(end, Planned("this service stops"))))
	}
	return h.removeAddress()
}

// HandOver makes Run act at once after Healthy has begun to fail. It returns when another host
// may take the address, or after four seconds.
func (h *Holder) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 4*renewInterval)
	defer cancel()
	for holds := true; holds; poll.Sleep(ctx, shortPause) {
		select {
		case <-ctx.Done():
			return
		case holds = <-h.holding:
		}
	}
}

// isHolder reports whether others still have to wait for this process.
func (h *Holder) isHolder() bool {
	next, _ := h.state.Next(h.o.Clock(), false, time.Time{})
	return next == address.GiveAway
}

func (h *Holder) checkCanHold() error {
	switch {
	case h.inMaintenance:
		return Planned("this host is in maintenance")
	case h.kernelRefusals >= maxFailures && h.o.Clock()-h.lastRefusalAt < refusalBackoff:
		return h.lastRefusal
	}
	return h.o.Healthy()
}

// syncTarget has the Target follow the address. While the Target stops, this host keeps the address, for
// at most unitTime: then unable is nil.
func (h *Holder) syncTarget(ctx context.Context, unable error) error {
	held := h.expiresAt > h.o.Clock()
	if !held || unable == nil {
		h.leavingSince = 0
		h.o.Target.Follow(held)
		return unable
	}
	if h.leavingSince == 0 {
		h.leavingSince = h.o.Clock()
	}
	for range 20 {
		if h.o.Target.Follow(false) || h.o.Clock()-h.leavingSince > unitStopTimeout {
			return unable
		}
		poll.Sleep(ctx, shortPause)
	}
	return nil
}

// runStep does what is next, and says how long to wait after it.
func (h *Holder) runStep(ctx context.Context, unable error) time.Duration {
	h.state.AllowQuiet(h.allowsQuietRecord())
	next, record := h.state.Next(h.o.Clock(), unable == nil, time.Now().UTC().Truncate(time.Second))
	h.requests.cancelOutdated(next, h.state.Seen().Revision)
	switch next {
	case address.Look:
		if unable != nil {
			h.logOnce(slog.LevelInfo, "this host cannot have the address now", "reason", unable)
		}
		setGauge(h.o.Metrics.others, false)
		_, _ = h.sendStep(ctx, next, record) // it logs an error
		return readInterval
	case address.Take:
		if first := len(h.requests.open) == 0; first && !h.isAddressUnused(ctx) {
			return readInterval
		}
	case address.GiveAway:
		h.logOnce(slog.LevelInfo, "this host gives the address away", "reason", unable)
		if err := h.releaseAddress(ctx, unable); err != nil {
			h.logOnce(slog.LevelWarn, "cannot remove the address, so others wait until the kernel does", "err", err)
			return readInterval
		}
		if h.state.Released(); h.state.Seen().Revision == 0 {
			return shortPause
		}
	}
	renewed, err := h.sendStep(ctx, next, record)
	if next != address.GiveAway {
		h.applyState(ctx)
	}
	switch {
	case renewed:
		if h.allowsQuietRecord() || h.state.Seen().Record.Quiet() {
			go h.sendHeartbeat(ctx) // it waits for etcd's leader, and must not delay a renewal
		}
		return h.requests.untilNextTry()
	case err == nil, errors.Is(err, address.ErrFull) && next != address.GiveAway && h.isHolder():
		return shortPause
	case next == address.Challenge && !errors.Is(err, errPending):
		h.readRecord(ctx) // the heartbeat may be back
	}
	return readInterval
}

// isAddressUnused reports whether nobody answers for the address.
func (h *Holder) isAddressUnused(ctx context.Context) bool {
	before := h.state.Seen().Revision
	who, err := h.o.Link.Others(ctx)
	if who != nil {
		h.readRecord(ctx) // another host of the fleet may have taken it just now
	}
	if h.state.Seen().Revision != before {
		return false
	}
	setGauge(h.o.Metrics.others, who != nil)
	switch {
	case err != nil:
		h.logOnce(slog.LevelWarn, "cannot ask who answers for the address, so this host does not take it", "err", err)
	case who != nil:
		h.logOnce(slog.LevelWarn, "another machine answers for the address, so this host does not take it: find the machine with this MAC address, and change its address", "mac", who.String())
	}
	return err == nil && who == nil
}

// applyState has the kernel do what the state says, and tells of a renewal.
func (h *Holder) applyState(ctx context.Context) {
	before := h.expiresAt
	anew := h.o.Clock() >= before
	if !h.syncLifetime() || h.expiresAt == before {
		return
	}
	if anew {
		h.renewals = 0
		clear(h.loggedAt)
		h.o.Log.Info("this host has the address")
	}
	h.announceIfDue(ctx)
}

// syncLifetime adds or removes the address, as the state says. It reports whether the kernel took it.
func (h *Holder) syncLifetime() bool {
	until := h.state.Until()
	// The kernel counts whole seconds. With less than late to spare, each renewal could be too late.
	lifetime := (until - h.o.Clock() - maxKernelDelay).Truncate(time.Second)
	if lifetime <= 0 {
		if h.expiresAt != 0 {
			h.logOnce(slog.LevelWarn, "this host lost the address")
			h.removeOverdueAddress()
		}
		return false
	}
	err := h.o.Link.Set(lifetime)
	if h.o.Clock()+lifetime > until { // after an error too: it may have added one of several
		h.removeOverdueAddress()
		h.logOnce(slog.LevelWarn, "this process stood still while it renewed the address, so it removes the address")
		return false
	}
	if err != nil {
		h.kernelRefusals++
		h.lastRefusal, h.lastRefusalAt = err, h.o.Clock()
		return false
	}
	h.expiresAt, h.kernelRefusals = until, 0
	return true
}

func (h *Holder) removeAddress() (err error) {
	for range maxFailures { // at once, since another host may take the address
		if err = h.o.Link.Remove(); err == nil {
			h.expiresAt = 0
			return nil
		}
	}
	return err
}

// removeOverdueAddress removes an address that has to be gone already. If it cannot, Run tries again.
func (h *Holder) removeOverdueAddress() {
	if err := h.removeAddress(); err != nil {
		h.expiresAt = h.o.Clock()
		h.logOnce(slog.LevelWarn, "cannot remove the address; the kernel removes it in some seconds", "err", err)
	}
}

// announceIfDue tells the neighbours where the address is, and finds out who else has it.
func (h *Holder) announceIfDue(ctx context.Context) {
	h.renewals++
	often := h.renewals%announceEveryRenewals == 0
	if h.renewals > announceFirstRenewals && !often {
		return
	}
	if err := h.o.Link.Announce(); err != nil {
		h.logOnce(slog.LevelWarn, "cannot announce the address", "err", err)
	}
	if !often {
		return
	}
	who, err := h.o.Link.Others(ctx)
	setGauge(h.o.Metrics.others, who != nil)
	if err == nil && who != nil {
		h.logOnce(slog.LevelWarn, "another machine answers for the address too: find the machine with this MAC address, and change its address", "mac", who.String())
	}
}

// logOnce logs a text once, however often it comes up. After a quiet minute it is news again.
func (h *Holder) logOnce(level slog.Level, text string, args ...any) {
	now, said := h.o.Clock(), fmt.Sprint(text, args)
	maps.DeleteFunc(h.loggedAt, func(_ string, last time.Duration) bool { return now-last > time.Minute })
	if _, known := h.loggedAt[said]; !known {
		h.o.Log.Log(context.Background(), level, text, args...)
	}
	h.loggedAt[said] = now
}
