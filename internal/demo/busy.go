package demo

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

const (
	// leastCores is the share of a core below which the longest slowdown no longer makes up for a busy machine.
	leastCores = paceCores / maxSlowdown
	// starvedWindows is for how many windows such a machine may hold up the story before the demo gives up.
	starvedWindows = 4
)

func (o Options) isStarved() bool { return o.share > 0 && o.share < leastCores }

func describeShare(share float64) string {
	return fmt.Sprintf("the demo gets %.0f%% of a core, and needs about %.0f%%", max(1, 100*share), 100*leastCores)
}

// blameMachine explains a failure on a starved machine, where the errors of the processes are only symptoms. Call it
// after they have ended, so that they do not count as load.
func (o Options) blameMachine(err error) error {
	f, ok := errors.AsType[failure](err)
	if !ok || o.measure == nil {
		return err
	}
	if !o.isStarved() {
		o.share = o.measure()
	}
	if !o.isStarved() {
		return err
	}
	return newFailure(f.what, "This machine is too busy: "+describeShare(o.share)+".",
		"It cannot succeed here. Try again when the machine is idle, or use another one.")
}

// giveUpIfStarved adds up for how long a starved machine has held up the story. Past the limit it ends a run that would
// otherwise wait for its timeout. A fleet that somebody watches keeps running.
func (s *story) giveUpIfStarved(isDisturbed bool, now time.Time) error {
	limit, before := starvedWindows*s.o.window(), s.disturbed
	if isDisturbed && s.ended == nil {
		s.disturbed += now.Sub(cmp.Or(s.lastTick, now))
	}
	s.lastTick = now
	switch {
	case !s.o.isStarved() || s.disturbed < limit || before >= limit:
		return nil
	case s.o.Until == UntilStopped:
		s.tell.say("the demo cannot succeed while this machine is so busy. Press Ctrl-C, and try again when it is idle")
		return nil
	}
	return newFailure("gave up, because the hosts stay too slow", "All hosts share this machine.", "Try again when it is idle.")
}

// slowedByMachine returns the hosts that have missed a limit for a time, although the demo has slowed neither them nor
// the other end of that link.
func (s *story) slowedByMachine() []string {
	isSlow := func(r fitness.Reason) bool {
		return r.Signal.Unit() == "s" && s.o.Slow[r.Peer] == 0 && (r.Band == fitness.Over || r.Band == fitness.Between)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.unfit)), func(host string) bool {
		return !slices.ContainsFunc(s.unfit[host].Reasons, isSlow)
	})
}

func describeSlowed(host string) string {
	return "this machine is so busy that " + host + " is slow too"
}

// describeDisturbance says in plain words how the machine causes a decision's refusals. It returns "" if it does not.
func (s *story) describeDisturbance(d membership.Decision) string {
	if d.Kind != membership.Refused || d.Operation != nil {
		return ""
	}
	slow := s.slowedByMachine()
	for _, r := range d.Refusals {
		if r.Code == membership.MembershipUnknown {
			return "etcd does not answer in time"
		}
		isAboutSpeed := r.Kind == membership.Hold || r.Code == membership.ManyUnfit
		for host := range strings.SplitSeq(r.Subject, ",") {
			if s.slowed && isAboutSpeed && slices.Contains(slow, host) {
				return describeSlowed(host)
			}
		}
	}
	return ""
}
