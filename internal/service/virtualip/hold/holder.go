// Package hold keeps the virtual IP ("the address") on this host while this host may have it.
//
// Package address decides, and Holder carries out its steps. Holder writes the shared record through a
// Store, and sets the address through a Link. The address has a lifetime in the kernel. The kernel removes
// it when that ends, even if this process is frozen or killed.
//
// A process can be frozen right before it renews the lifetime. When it continues, the kernel would create
// the address again. So Holder also reads the boot clock after each renewal, and removes an address that
// came late. For these few microseconds two hosts can have the address. If the process is frozen again just
// then, the address stays for at most address.Timing.Keep.
//
// A virtual machine cannot notice that it was paused, because its clocks stood still too. It may answer for
// the address until its next write, which fails. Without a quorum it answers for at most Keep.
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

// Link sets the virtual IP on this host's network. There may be several addresses, which move together.
type Link interface {
	// Set gives the addresses a lifetime in whole seconds. It adds those that are missing.
	Set(lifetime time.Duration) error
	// Remove removes the addresses. It succeeds if they are not there.
	Remove() error
	// Others returns the MAC address of another machine that answers for one of the addresses, or nil.
	Others(ctx context.Context) (net.HardwareAddr, error)
	// Announce tells the neighbours that the addresses are here.
	Announce() error
	// Connections returns how long each open connection to the addresses has been idle.
	Connections() ([]time.Duration, error)
	// Reset ends these connections.
	Reset() error
}

// Options are what a Holder needs.
type Options struct {
	Store Store
	Link  Link
	// Freed signals that a holder has given the address away. Without it, the next read of the record shows
	// that.
	Freed <-chan struct{}
	// Healthy returns nil if this host can serve the clients of the address, and otherwise the reason.
	Healthy func() error
	// Quiet lets the holder renew its record by reading it. Hosts without agents renew by writing.
	Quiet bool
	// Clock reads the boot clock, which goes on while the host is suspended.
	Clock   func() time.Duration
	Metrics *Metrics
	// Target is active while this host has the address. It may be nil.
	Target *Target
	Log    *slog.Logger
}

const (
	// renewInterval is the time between two renewals, and between two attempts of an unanswered write.
	renewInterval = time.Second
	// readInterval is the time between two reads of another host's record, and before a failed write is retried.
	readInterval = 500 * time.Millisecond
	// shortPause is the time until the next step if there is nothing to wait for.
	shortPause = 20 * time.Millisecond
	// unitStopTimeout is how long this host keeps the address for the units that must stop first.
	unitStopTimeout = 10 * time.Second
	// refusalBackoff is how long a host leaves the address to others after its kernel has refused it
	// maxFailures times.
	refusalBackoff = time.Minute
	// maxKernelDelay is how long the kernel may take to renew the lifetime.
	maxKernelDelay = 250 * time.Millisecond
	// A new holder announces the address after each of its first renewals, because a neighbour may miss one
	// announcement. Then it announces every half minute, and asks whether another machine answers.
	announceFirstRenewals, announceEveryRenewals = 5, 30
)

// Holder takes, renews and gives away the address for one process. Its times are by the boot clock.
type Holder struct {
	o     Options
	state *address.State
	// holding tells HandOver between two steps whether this process is the holder.
	holding  chan bool
	requests pendingRequests

	expiresAt time.Duration // until when the kernel may have the address; 0 after it was removed
	renewals  int           // renewals since the address was added
	// leavingSince is since when this host should give the address away, or 0 if it should not.
	leavingSince  time.Duration
	inMaintenance bool
	// kernelRefusals is how many times in a row the kernel has refused the address.
	kernelRefusals int
	lastRefusal    error
	lastRefusalAt  time.Duration
	loggedAt       map[string]time.Duration // when logOnce last got each message
}

// New returns the Holder of this host's virtual IP. It does nothing before Run.
func New(s *address.State, o Options) *Holder {
	return &Holder{
		o:        o,
		state:    s,
		holding:  make(chan bool),
		requests: pendingRequests{answers: make(chan *request)},
		loggedAt: map[string]time.Duration{},
	}
}

// Run holds the address whenever this host may, until ctx ends. Then it gives the address away.
func (h *Holder) Run(ctx context.Context) error {
	// An earlier process may have left the address behind.
	if err := h.removeAddress(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if h.expiresAt != 0 && h.o.Clock() >= h.expiresAt { // the host was suspended, and the kernel did not count that
			h.removeOverdueAddress()
		}
		unable := h.checkCanHold()
		mustRelease := h.syncTarget(ctx, unable)
		wait := h.runStep(ctx, mustRelease)
		select {
		case <-ctx.Done():
		case <-time.After(h.requests.limitPause(wait)):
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
		wait := h.runStep(end, Planned("this service stops"))
		poll.Sleep(end, h.requests.limitPause(wait))
	}
	return h.removeAddress()
}

// HandOver wakes Run, so that it gives the address away at once. Call it after Options.Healthy has begun to
// fail. It returns when another host may take the address, or after four seconds.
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

// isHolder reports whether this process has still to give the address away. Until then other hosts must
// wait for it.
func (h *Holder) isHolder() bool {
	next, _ := h.state.Next(h.o.Clock(), false, time.Time{})
	return next == address.GiveAway
}

// checkCanHold returns why this host must not have the address now, or nil if it may. The reasons are
// maintenance, a kernel that keeps refusing the address, and a failed health check.
func (h *Holder) checkCanHold() error {
	switch {
	case h.inMaintenance:
		return Planned("this host is in maintenance")
	case h.kernelRefusals >= maxFailures && h.o.Clock()-h.lastRefusalAt < refusalBackoff:
		return h.lastRefusal
	}
	return h.o.Healthy()
}

// syncTarget starts the Target while this host has the address, and stops it before the address goes.
// unable is why this host must give the address away, or nil.
//
// It returns unable, except while the Target is still stopping. Then it returns nil, so that this host
// keeps the address, for at most unitStopTimeout.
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

// runStep asks the state for the next step, such as read, take, renew or give away, and carries it out. It
// returns how long to wait before the next one. unable is why this host must not have the address, or nil.
func (h *Holder) runStep(ctx context.Context, unable error) time.Duration {
	h.state.AllowQuiet(h.o.Quiet)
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
		h.state.Released()
		if h.state.Seen().Revision == 0 {
			return shortPause
		}
	}
	renewed, err := h.sendStep(ctx, next, record)
	if next != address.GiveAway {
		h.applyState(ctx)
	}
	switch {
	case renewed:
		if h.o.Quiet || h.state.Seen().Record.Quiet() {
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

// isAddressUnused asks the network, and reports whether no other machine answers for the address. It is
// also false if the question fails, or if the record has changed meanwhile.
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

// applyState adds, renews or removes the address in the kernel, as the state says. After a renewal it
// announces the address if that is due, and it logs when the address is new on this host.
func (h *Holder) applyState(ctx context.Context) {
	before := h.expiresAt
	isNew := h.o.Clock() >= before
	if !h.syncLifetime() || h.expiresAt == before {
		return
	}
	if isNew {
		h.renewals = 0
		clear(h.loggedAt)
		h.o.Log.Info("this host has the address")
	}
	h.announceIfDue(ctx)
}

// syncLifetime gives the address the lifetime that the state allows, and adds it if it is missing. It
// removes the address if no lifetime is left, or if the renewal came too late. It reports whether the
// kernel has the address with the new lifetime.
func (h *Holder) syncLifetime() bool {
	until := h.state.Until()
	// The kernel counts whole seconds. With less than maxKernelDelay to spare, each renewal could be too late.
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
		h.logOnce(slog.LevelWarn, "this process was frozen while it renewed the address, so it removes the address")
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

// removeAddress removes the address from the kernel. It makes up to maxFailures attempts.
func (h *Holder) removeAddress() (err error) {
	for range maxFailures { // without a pause, because another host may take the address
		if err = h.o.Link.Remove(); err == nil {
			h.expiresAt = 0
			return nil
		}
	}
	return err
}

// removeOverdueAddress removes an address that should be gone already. If that fails, it logs a warning,
// and Run retries.
func (h *Holder) removeOverdueAddress() {
	if err := h.removeAddress(); err != nil {
		h.expiresAt = h.o.Clock()
		h.logOnce(slog.LevelWarn, "cannot remove the address; the kernel removes it in some seconds", "err", err)
	}
}

// announceIfDue counts a renewal. After the first ones, and then every half minute, it tells the neighbours
// that the address is here. Every half minute it also warns if another machine answers for it.
func (h *Holder) announceIfDue(ctx context.Context) {
	h.renewals++
	periodic := h.renewals%announceEveryRenewals == 0
	if h.renewals > announceFirstRenewals && !periodic {
		return
	}
	if err := h.o.Link.Announce(); err != nil {
		h.logOnce(slog.LevelWarn, "cannot announce the address", "err", err)
	}
	if !periodic {
		return
	}
	who, err := h.o.Link.Others(ctx)
	setGauge(h.o.Metrics.others, who != nil)
	if err == nil && who != nil {
		h.logOnce(slog.LevelWarn, "another machine answers for the address too: find the machine with this MAC address, and change its address", "mac", who.String())
	}
}

// logOnce logs a message, unless the same one has come up within the last minute. So a message that keeps
// coming is logged only once.
func (h *Holder) logOnce(level slog.Level, text string, args ...any) {
	now, message := h.o.Clock(), fmt.Sprint(text, args)
	maps.DeleteFunc(h.loggedAt, func(_ string, last time.Duration) bool { return now-last > time.Minute })
	if _, known := h.loggedAt[message]; !known {
		h.o.Log.Log(context.Background(), level, text, args...)
	}
	h.loggedAt[message] = now
}
