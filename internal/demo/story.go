package demo

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

const (
	// pollEvery is how often the controllers are asked.
	pollEvery = 500 * time.Millisecond
	// startLimit bounds the time until etcd takes the owner's marks.
	startLimit = 90 * time.Second
	// restarts is how often a controller may end and be started again. One that
	// loses its leadership ends by design, and systemd would start it again.
	restarts = 20
	// again is how long after its end a member is started again, as its unit on a
	// real host would.
	again = time.Second
	// tries is how often it may end before a run that waits for a decision ends too.
	tries = 3
	// maxRefusals is how many refusals such a run tells.
	maxRefusals = 2
)

// story is one run: the fleet and what has been told of it so far.
type story struct {
	o          Options
	fleet      *Fleet
	delays     *Delays
	tell       *narrator
	log        *slog.Logger // for what would mean nothing to somebody who watches
	supervisor *Supervisor
	units      map[string]*Unit // by host

	mu     sync.Mutex // agents have members started while the story goes on
	disks  []*SlowDisk
	slowed bool // the hosts that are to be slow are

	serving    errgroup.Group // the disks
	restarted  int
	refusals   int
	memberEnds map[string]int // by host, so that one that cannot start is not told of for ever
	decision   membership.Decision
	unfit      map[string]fitness.Verdict // by host: see noteUnfit
	ended      *membership.Operation      // the newest one
	begun      string                     // the ID of the newest operation that a decision showed
	swapsLeft  bool                       // more swaps follow that operation
	toldVoters []string                   // of the destination that was told last
	writes     Writes
	writing    func() Writes // stops the writer
	led        *membership.LeaderMove
	slowedAt   time.Time
	ledAt      time.Time // when it was seen that the leader moves
	isSilent   bool      // no controller has told a newer decision
	lastTick   time.Time
	disturbed  time.Duration // for how long in all the machine has held up the story
	told       string        // what was said of the decisions last
	next       string        // what is to be said if it lasts
	since      time.Time     // when that began
}

// play starts everything and follows the decisions to the end.
func (s *story) play(ctx context.Context) (Result, error) {
	f := s.fleet
	switch {
	case s.o.isStarved():
		s.tell.say("this machine is very busy: %s. It takes %d times as long, and may fail", describeShare(s.o.share), s.o.slowdown)
	case s.o.slowdown > 1:
		s.tell.say("this machine has no core to spare, so the demo takes %d times as long", s.o.slowdown)
	}
	s.tell.say("%d hosts start on this machine; their files and logs are in %s", len(f.Hosts), f.Dir)
	if s.o.Until == UntilSteady {
		s.slowDown()
	}
	if err := s.start(ctx); err != nil {
		return s.result(), err
	}
	err := s.follow(ctx)
	s.stopWriting()
	return s.result(), err
}

func (s *story) result() Result {
	r := Result{Decision: s.decision, Operation: s.ended, Writes: s.writes, Led: s.led}
	if s.led != nil {
		r.Before, r.After = s.writes.Median(s.slowedAt, s.led.At), s.writes.Median(s.ledAt.Add(ledTime), time.Now())
	}
	return r
}

// follow tells each change of the decision until the one that ends the demo.
func (s *story) follow(ctx context.Context) error {
	ask := newDecisions(s.fleet)
	defer ask.close()
	tick := time.NewTicker(s.o.stretch(pollEvery))
	defer tick.Stop()
	patience := time.Now().Add(30*time.Second + 6*s.o.window())
	slowed := s.o.Until == UntilSteady // nobody waits for "all fit" then
	var h held
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case c := <-s.supervisor.Died():
			if err := s.lost(ctx, c); err != nil {
				return err
			}
			continue
		case <-tick.C:
		}
		d, err := ask.latest(ctx)
		if err := s.giveUpIfStarved(err != nil || s.describeDisturbance(d) != "", time.Now()); err != nil {
			return err
		}
		if s.isSilent = err != nil; s.isSilent {
			s.tell.status("waiting for the controller's first round")
			continue
		}
		lasted := h.see(d, time.Now())
		s.show(d)
		if err := s.watch(ctx); err != nil {
			return err
		}
		switch {
		case s.ended != nil && s.o.Until == UntilSwap, s.led != nil && s.o.Until == UntilLed && time.Since(s.ledAt) > ledTime+timedAfter:
			return nil
		case !slowed && (allFit(d, len(s.fleet.Hosts)) || time.Now().After(patience)):
			slowed = true
			s.fitNow(d)
			if err := s.write(ctx); err != nil {
				return err
			}
			s.leadSlow(ctx)
			s.slowDown()
			h = held{} // what held before does not count
		case s.ends(d, slowed) && lasted >= s.o.window():
			return nil
		}
	}
}

// ends reports whether a decision is what the demo waits for.
func (s *story) ends(d membership.Decision, slowed bool) bool {
	switch s.o.Until {
	case UntilDecision:
		return slowed && counts(d)
	case UntilSteady:
		return d.Kind == membership.Steady
	}
	return false
}

// show tells a decision that lasts. While windows fill, verdicts and decisions change every second.
func (s *story) show(d membership.Decision) {
	s.decision = d
	s.noteUnfit(d)
	if d.Operation != nil {
		s.begun = d.Operation.ID
		if d.Destination != nil {
			s.swapsLeft = len(d.Destination.Swaps) > 1
		}
	}
	s.tell.status(progress(d))
	said, why := headline(d)
	if disturbance := s.describeDisturbance(d); disturbance != "" {
		said, why = "no vote moves: "+disturbance, ""
	}
	if said != s.next {
		s.next, s.since = said, time.Now()
	}
	lasts := d.Operation != nil || time.Since(s.since) > s.o.window()/2
	if lasts && s.next != "" && s.next != s.told {
		s.told = s.next
		if s.isNeedlessRefusal(d) {
			return
		}
		if to := d.Destination; to != nil && len(to.Swaps) > 1 && !slices.Equal(to.Voters, s.toldVoters) {
			s.toldVoters = to.Voters
			s.tell.say("%s", to)
		}
		s.tell.say("%s%s", said, why)
	}
}

// isNeedlessRefusal counts the refusals of a run that ends by itself, and reports whether it has told enough. On a
// busy machine they change all the time, and would bury the result.
func (s *story) isNeedlessRefusal(d membership.Decision) bool {
	if d.Kind != membership.Refused || d.Operation != nil || s.o.Until == UntilStopped {
		return false
	}
	s.refusals++
	return s.refusals > maxRefusals
}

// fitNow tells that the fleet is well, or that it is not yet.
func (s *story) fitNow(d membership.Decision) {
	if allFit(d, len(s.fleet.Hosts)) {
		s.tell.say("all hosts are fit")
	} else {
		s.tell.say("not every host has become fit; the demo continues anyway")
		if unfit := s.firstUnfit(); unfit != "" {
			s.tell.say("%s", unfit)
		}
	}
	if s.o.Hints != nil && s.o.Until == UntilStopped {
		s.tell.block(s.o.Hints(s.fleet))
	}
}

// slowDown makes the hosts slow that are to be.
func (s *story) slowDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slowed, s.slowedAt = true, time.Now()
	for _, name := range slices.Sorted(maps.Keys(s.o.Slow)) {
		h, err := s.fleet.Host(name)
		if err != nil {
			continue // Validate has refused it
		}
		s.delays.Set(h.Mesh, s.o.Slow[name])
		s.tell.say("now %s becomes slow: each of its round trips takes %v more", name, s.o.Slow[name])
	}
	for _, name := range slices.Sorted(maps.Keys(s.o.SlowDisk)) {
		for _, d := range s.disks {
			if d.host == name {
				d.Set(s.o.SlowDisk[name])
			}
		}
		s.tell.say("now the disk of %s becomes slow: each fsync takes %v more", name, s.o.SlowDisk[name])
	}
}

// lost handles a process that ended by itself. A controller is started again,
// as systemd would. Anything else ends a run that waits for a decision, since
// it would be about that; with a person watching it is part of the show.
func (s *story) lost(ctx context.Context, c *Child) error {
	name, verb, _ := strings.Cut(c.Name, " ")
	if verb == "controller" && s.restarted < restarts {
		s.restarted++
		s.tell.say("the controller on %s ended and is started again (its log: %s)", name, c.Log)
		if !poll.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
		_, err := s.supervisor.Start(ctx, c.Process)
		return err
	}
	if verb == "member" {
		switch s.memberEnds[name]++; {
		case host.Fenced(filepath.Join(s.fleet.Dir, name, DataDir)) != nil:
			// It lost its vote, and etcd ends by itself then.
		case s.memberEnds[name] <= tries:
			s.tell.say("the member on %s ended and is started again (its log: %s)", name, c.Log)
		case s.o.Until != UntilStopped:
			return c.Exit()
		}
		return nil
	}
	if s.o.Until != UntilStopped || verb == "controller" {
		return c.Exit()
	}
	s.tell.say("%v", c.Exit())
	s.tell.say("to start it again:")
	s.tell.block(strings.Join(c.Args, " ")) // in one piece, so that it can be pasted
	return nil
}

// last is the last decision in one line.
func (s *story) last() string {
	said := "none"
	if !s.decision.At.IsZero() {
		said = line(s.decision)
	}
	if s.isSilent {
		said += " (no controller answers now)"
	}
	return said
}

// closeDisks ends the slow disks; their processes have ended before.
func (s *story) closeDisks() error {
	var errs []error
	for _, d := range s.disks { // no unit starts anything any more
		errs = append(errs, d.Close())
	}
	return errors.Join(append(errs, s.serving.Wait())...)
}

const (
	// ledTime is what a leader move takes: it is recorded before it is made.
	ledTime = time.Second
	// timedAfter is for how long writes are timed then.
	timedAfter = 3 * time.Second
)

// leadSlow makes the first host that is to be slow the leader, if it votes. That is where a
// slow host costs most, and any election may put it there.
func (s *story) leadSlow(ctx context.Context) {
	for _, name := range slices.Sorted(maps.Keys(s.o.Slow)) {
		h, err := s.fleet.Host(name)
		if err != nil || !h.Voter || !s.o.Active || s.o.Slow[name] == 0 {
			continue
		}
		if err := makeLeader(ctx, s.fleet, h); err != nil {
			s.tell.say("%s could not be made the leader; the demo continues anyway", name)
			s.log.Warn("the leader was not moved", "to", name, "err", err)
			return
		}
		s.tell.say("%s leads etcd now, as it can after any election", name)
		return
	}
}

// watchLeader tells of the first leader move.
func (s *story) watchLeader(ctx context.Context) {
	if s.led != nil {
		return
	}
	m, err := readFirst(ctx, s.fleet, etcd.LeaderMoves)
	if err != nil || m == nil {
		return // etcd is asked again in a moment
	}
	s.led, s.ledAt = m, time.Now()
	s.tell.say("the leader moves %s → %s, because %s", m.From, m.To, m.Why)
}

// noteUnfit remembers the last bad verdict of each host that the demo has not slowed down.
// A host that is fit again stays noted until that has held for a window, because it
// cannot get a vote before.
func (s *story) noteUnfit(d membership.Decision) {
	if s.unfit == nil {
		s.unfit = map[string]fitness.Verdict{}
	}
	for _, v := range d.Verdicts {
		onPurpose := s.slowed && (s.o.Slow[v.Host] > 0 || s.o.SlowDisk[v.Host] > 0)
		switch {
		case onPurpose, v.Status == fitness.Fit && v.Whole:
			delete(s.unfit, v.Host)
		case v.Status != fitness.Fit:
			s.unfit[v.Host] = v
		}
	}
}
