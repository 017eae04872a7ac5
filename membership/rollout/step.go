package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership"
)

// Move is the next thing that a rollout does.
type Move string

const (
	MoveWait   Move = "wait"   // nothing now
	MoveSkip   Move = "skip"   // the host has nothing to do
	MovePass   Move = "pass"   // the host cannot take part, and the rollout goes on without it
	MoveBegin  Move = "begin"  // the host goes down and gets its order
	MoveOrder  Move = "order"  // the host may not have its order, and gets it again
	MoveReload Move = "reload" // the host's agent and controller restart with their new settings
	MoveBack   Move = "back"   // the host is healthy: its downtime ends, and its soak begins
	MoveIll    Move = "ill"    // a host that was back is not healthy: its soak will begin again
	MoveDone   Move = "done"   // the next host may come
	MoveStop   Move = "stop"   // the rollout stops
	MoveEnd    Move = "end"    // all hosts are done
)

// Step is a Move, the host that it concerns, and the reason.
type Step struct {
	Do   Move
	Host string
	Why  string
	// Again: the host did not do its work, and has to begin anew.
	Again bool
	// Size is that of the host's database file, when its defragmentation begins and when it is back.
	Size int64
	// bootID is that of a host that gets the order to run a program.
	bootID string
}

const (
	// reportTimeout is how long a rollout waits for a host to show that it has its order or its new version, or to
	// answer before it is passed over.
	reportTimeout = time.Minute
	// nextHostTimeout is how long a rollout waits until the next host can begin.
	nextHostTimeout = time.Hour
)

// StopRestored is the step for a rollout that came back with a snapshot. The hosts may have done
// its work since, and that work may be the reason for the restore.
func StopRestored() Step {
	return Step{Do: MoveStop, Why: "the cluster was restored or reset, so hosts may have done this work already"}
}

// Next decides the next step. ran is what the host under way knows of the program, for run.
func (r Rollout) Next(in membership.Inputs, ran Ran) Step {
	if in.View.IsClusterReplaced() {
		return StopRestored()
	}
	h := r.Current()
	if h == nil {
		return r.beginNextHost(in)
	}
	step := func(do Move, why string) Step { return Step{Do: do, Host: h.Host, Why: why} }
	if in.View.IsUsable() && hostOf(in, h.Host) == nil {
		return step(MoveSkip, "it has left the fleet")
	}
	back := !h.Back.IsZero()
	timedOut := !back && !in.Now.Before(h.Begun.Add(r.For.Std()))
	lacks, figures := "", ""
	if h.State == HostWorks {
		// A host forgets its runs when it reboots. So it gets an order again only in the same boot.
		bootID := r.bootIDOf(in, h.Host)
		isSameBoot := h.BootID == "" || bootID == h.BootID
		if r.Work == RunProgram && ran == (Ran{}) && (h.Given || !isSameBoot && bootID != "") {
			ran = Ran{Run: "gone", Failed: "the host rebooted meanwhile"}
		}
		if ran.Run != "" && ran.Run != h.Before && ran.Failed != "" {
			s := step(MoveStop, advice.Textf("%s failed on %s: %s; the reason is there in: %s",
				r.Program, h.Host, ran.Failed, advice.Run("journalctl -u suffrage-run@%s", r.Program).There()).Plain())
			s.Again = true
			return s
		}
		lacks = r.remainingWork(in, *h, ran)
		mayLackOrder := lacks != "" && !h.Given && !ran.Runs && isSameBoot
		if mayLackOrder && !timedOut && !in.View.IsSilent(h.Host) && in.Now.Sub(r.Moved) > reportTimeout {
			return Step{Do: MoveOrder, Host: h.Host, Why: "nobody knows whether it has the order", bootID: bootID}
		}
	}
	refusals := membership.CheckHostIsBack(in, h.Host)
	if lacks == "" && len(refusals) > 0 {
		lacks, figures = describeWait(refusals[0]), refusals[0].String()
	}
	if lacks == "" && h.State == HostWorks && r.Work == RestartEtcd && hasOldSettings(*hostOf(in, h.Host)) {
		lacks = "its agent still has its old settings"
		if !timedOut {
			return step(MoveReload, lacks)
		}
	}
	switch {
	case lacks != "" && timedOut:
		return step(MoveStop, fmt.Sprintf("%s did not come back healthy within %s: %s", h.Host, r.For, cmp.Or(figures, lacks)))
	case lacks != "" && back:
		return step(MoveIll, lacks)
	case lacks != "":
		return step(MoveWait, lacks)
	case !back:
		s := step(MoveBack, "it is healthy")
		if m := in.View.VoterOn(h.Host); m != nil && r.Work == Defragment {
			s.Size = m.DBSize
		}
		return s
	case h.hasDefragFailed():
		return Step{Do: MoveStop, Host: h.Host, Why: h.Host + " is healthy, but did not defragment: " + h.Failed, Again: true}
	case in.Now.Sub(h.Back) < r.Soak.Std():
		return step(MoveWait, fmt.Sprintf("%s is healthy, and must stay so for %s", h.Host, r.Soak))
	case r.To != nil:
		return r.verifyUpgrade(in, *h)
	}
	return step(MoveDone, "")
}

// bootIDOf returns the boot of a host that runs a program, or "" for other work. An agent that has just started reports none.
func (r Rollout) bootIDOf(in membership.Inputs, host string) string {
	if h := hostOf(in, host); h != nil && r.Work == RunProgram {
		return h.Facts.System.BootID
	}
	return ""
}

// verifyUpgrade stops the rollout if a host does not run the new version after its work, or the upgrade cannot
// go on. It waits a minute first, because agents and Nodes report a new version late.
func (r Rollout) verifyUpgrade(in membership.Inputs, h Host) Step {
	s := Step{Do: MoveDone, Host: h.Host}
	runs := r.To.On(in.View, h.Host) // a host without a vote runs no etcd
	refusals := membership.CanUpgrade(in, *r.To)
	switch {
	case runs != "" && !r.To.Reached(in.View, h.Host):
		s.Do, s.Why, s.Again = MoveStop, fmt.Sprintf("%s has done its work, but it runs %s and not %s", h.Host, runs, r.To), true
	case len(refusals) > 0:
		s.Do, s.Why = MoveStop, refusals[0].String()
	}
	if s.Do == MoveStop && in.Now.Sub(h.Back) < r.Soak.Std()+reportTimeout {
		return Step{Do: MoveWait, Host: h.Host, Why: s.Why}
	}
	return s
}

// remainingWork says what is left of a host's work, or returns "" if it is done.
func (r Rollout) remainingWork(in membership.Inputs, h Host, ran Ran) string {
	there := hostOf(in, h.Host)
	switch {
	case r.Work == Defragment && !h.Given:
		return "it has not defragmented yet"
	case r.Work == Defragment: // that needs no agent
	case there == nil || !there.Reachable:
		return "its agent does not answer"
	case r.Work == RebootHost && (there.Facts.System.BootID == "" || there.Facts.System.BootID == h.Before):
		return "it has not rebooted yet"
	case r.Work == RunProgram && (ran.Run == "" || ran.Run == h.Before || ran.Runs):
		return r.Program + " has not ended yet"
	case r.Work == RestartEtcd && !h.Given:
		return "its etcd has not restarted yet"
	}
	return ""
}

// beginNextHost decides the step while no host is under way: the next host begins, waits or is left out, or the
// rollout ends.
func (r Rollout) beginNextHost(in membership.Inputs) Step {
	if !in.View.IsUsable() {
		return Step{Do: MoveWait, Why: in.View.WhyUnusable()}
	}
	next := r.nextHost(in)
	switch {
	case next == nil:
		return Step{Do: MoveEnd}
	case r.StopBy != "":
		return Step{Do: MoveStop, Why: "stopped by " + r.StopBy}
	}
	step := func(do Move, why string) Step { return Step{Do: do, Host: next.Host, Why: why} }
	skip := func(why string) Step {
		if refusals := membership.CheckHostIsBack(in, next.Host); r.tookDown(in, next.Host) && len(refusals) > 0 {
			// Its work failed, and it may be broken.
			return r.Hindered(in.Now, next.Host, describeWait(refusals[0]))
		}
		return step(MoveSkip, why)
	}
	h := hostOf(in, next.Host)
	switch {
	case h == nil:
		return step(MoveSkip, "it has left the fleet")
	case r.isHeldByPause(in) && !r.tookDown(in, next.Host):
		return step(MoveWait,
			advice.Textf("paused by %s, so no further host begins: %s", in.Policy.Paused.By, advice.Run("suffrage resume")).Plain())
	case r.Work == Defragment:
		return r.beginDefrag(in, next.Host)
	case r.WhenRequired && h.Reachable && h.Facts.System.NeedsReboot == "":
		return skip("it needs no reboot")
	case !r.Until.IsZero() && in.Now.After(r.Until):
		return step(MoveStop, "the maintenance window is over")
	case !r.Until.IsZero() && !in.MayRunUnattended():
		return step(MoveWait, membership.WhyOnlyByHand(in))
	}
	if r.To != nil {
		// A restart is for what was installed before: the agent runs it already.
		if r.Work != RestartEtcd && r.To.Reached(in.View, next.Host) {
			return skip("it runs " + r.To.String() + " already")
		}
		if refusals := membership.CanUpgrade(in, *r.To); len(refusals) > 0 {
			return step(MoveStop, refusals[0].String())
		}
	}
	lacks := r.Unable(in, *h)
	if !h.Reachable {
		lacks = "its agent does not answer"
	}
	switch votes := in.View.VoterOn(next.Host) != nil; {
	case lacks != "" && (votes || !h.Reachable && in.Now.Sub(r.Moved) < reportTimeout):
		return r.Hindered(in.Now, next.Host, lacks)
	case lacks != "":
		return step(MovePass, lacks)
	}
	refusals := r.Refusals(in, next.Host)
	needsOwner := func(r membership.Refusal) bool {
		return r.Code == membership.NoTolerance || r.Code == membership.StartWouldFail
	}
	if never := lists.Find(refusals, needsOwner); never != nil {
		return step(MoveStop, never.String()+"; "+never.Next)
	}
	if len(refusals) > 0 {
		return r.Hindered(in.Now, next.Host, describeWait(refusals[0]))
	}
	return Step{Do: MoveBegin, Host: next.Host, bootID: r.bootIDOf(in, next.Host)}
}

// Refusals say why the rollout cannot take a host down now.
func (r Rollout) Refusals(in membership.Inputs, host string) []membership.Refusal {
	if r.Work == Defragment {
		return r.asDefrag(in).HostRefusals(in, host)
	}
	return membership.WithoutAcceptedCrashes(membership.CanGoDown(in, host, r.ID), r.listRiskedVoters(in, host))
}

// isHeldByPause reports whether a pause came after the owner began the rollout. It compares no clocks, because the
// two commands may run on different hosts. A rollout that began by itself follows MayRunUnattended instead.
func (r Rollout) isHeldByPause(in membership.Inputs) bool {
	byOwner := !r.Automatic && r.Until.IsZero()
	return byOwner && in.Policy.IsPaused() && (r.DuringPause.IsZero() || !r.DuringPause.Equal(in.Policy.Paused.At))
}

// describeWait puts a refusal into words by its advice. It leaves out the detail, whose figures change all the
// time.
func describeWait(r membership.Refusal) string {
	if r.Code == membership.VoterUnsteady { // its advice does not say what the rollout waits for
		return r.String() + "; " + r.Next
	}
	r.Detail = r.Next
	return r.String()
}

// Hindered is the step if the next host cannot begin: wait, and stop after an hour.
func (r Rollout) Hindered(now time.Time, host, why string) Step {
	if now.Sub(r.Moved) > nextHostTimeout {
		return Step{Do: MoveStop, Host: host, Why: fmt.Sprintf("%s could not begin for %s: %s", host, nextHostTimeout, why)}
	}
	return Step{Do: MoveWait, Host: host, Why: why}
}

// tookDown reports whether a host is in maintenance for this rollout.
func (r Rollout) tookDown(in membership.Inputs, host string) bool {
	return in.DowntimeOf(host) != nil && in.DowntimeOf(host).By == r.ID
}

// nextHost returns the host whose turn it is: hosts without a vote come first and the leader last. For an upgrade
// of Kubernetes the servers come first, because no kubelet may be newer than its API server. A host on which
// the work failed is still in maintenance, so it comes before all. The unsteady voters follow it.
func (r Rollout) nextHost(in membership.Inputs) *Host {
	unsteady := r.listFirstHosts(in)
	rank := func(h Host) int {
		m := in.View.VoterOn(h.Host)
		switch {
		case r.tookDown(in, h.Host):
			return -1 - len(unsteady)
		case slices.Contains(unsteady, h.Host):
			return slices.Index(unsteady, h.Host) - len(unsteady)
		case m == nil && r.To != nil && r.To.What == membership.K3s:
			return 3
		case m == nil:
			return 0
		case m.ID == in.View.Leader():
			return 2
		}
		return 1
	}
	var best *Host
	for i := range r.Hosts {
		h := &r.Hosts[i]
		if h.State != HostWaits {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(rank(*h), rank(*best)), strings.Compare(h.Host, best.Host)) < 0 {
			best = h
		}
	}
	return best
}

// Done is the rollout after a step was carried out. given tells that the host has its order.
func (r Rollout) Done(s Step, now time.Time, before string, given bool) Rollout {
	r.Hosts, r.Why = slices.Clone(r.Hosts), s.Why
	h := lists.Find(r.Hosts, func(h Host) bool { return h.Host == s.Host })
	if s.Again {
		h.State = HostWaits
	}
	switch s.Do {
	case MoveSkip:
		h.State, r.Moved = HostSkipped, now
	case MovePass:
		h.State, h.Why, r.Moved = HostPassed, s.Why, now
	case MoveBegin:
		if h.State != HostWorks {
			h.State, h.Before, h.BootID, h.Back = HostWorks, before, s.bootID, time.Time{}
			h.SizeBefore, h.SizeAfter, h.Failed = s.Size, 0, ""
		}
		h.Begun, h.Given, r.Moved = now, given, now
	case MoveOrder:
		if given {
			h.Begun = now
		}
		h.Given, h.BootID, r.Moved = given, s.bootID, now
	case MoveBack:
		h.State, h.Back, h.SizeAfter, r.Moved = HostSoaks, now, s.Size, now
	case MoveIll:
		h.Begun, h.Back, r.Moved = now, time.Time{}, now
	case MoveDone:
		h.State, r.Moved = HostDone, now
	case MoveStop:
		r.State, r.Ended = Stopped, now
	case MoveEnd:
		r.State, r.Ended = Done, now
	}
	return r
}

// hostOf returns the host with that name, or nil.
func hostOf(in membership.Inputs, name string) *membership.Host {
	if h, known := in.View.HostNamed(name); known {
		return &h
	}
	return nil
}
