package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership/reason"
)

// checkMayLoseVote returns why a voter must keep its vote, such as a pin or no way to fence it, or nil.
func (a *assessment) checkMayLoseVote(out string) *Refusal {
	unarmed := a.checkControlsServer(out, "it cannot be fenced")
	switch mark := a.hosts[out].Mark; {
	case mark.IsPinned():
		reason := ""
		if mark.Pinned.Reason != "" {
			reason = " (" + mark.Pinned.Reason + ")"
		}
		purpose := "if its vote may go: "
		if node := a.hosts[out].Node; node != nil && node.MarkMistake != nil { // the correction may be a pin
			purpose = "to correct that mark: "
		}
		return new(hold(Pinned, out, fmt.Sprintf("%s is pinned by %s%s", out, mark.Pinned.By, reason),
			advice.Textf("%s%s", purpose, a.hosts[out].unpinAdvice())))
	case !mark.IsManaged():
		return new(owner(UnmanagedVoter, out, out+" has no mark, so it could not get its vote back",
			advice.Run("suffrage host eligible %s", out)).about("mark"))
	case unarmed != nil:
		return unarmed
	case a.runsOutsideUnit(out):
		return new(owner(NotQualified, out, out+"'s etcd runs outside the service that Suffrage controls, so it cannot be fenced",
			advice.Textf("stop that etcd, and start the service that agent.unit names; if Suffrage should only watch it, %s",
				advice.Sudo("suffrage config unset --local agent.unit").On(out))))
	case slices.Equal(a.in.Controllers, []string{out}):
		return new(owner(OnlyController, out,
			"the only controller runs on "+out+", and a controller does not take its own host's vote", secondController))
	}
	return cmp.Or(a.checkFailedDrains(out), a.checkAutomaticHarm(out), a.checkAutomaticSwapOut(out))
}

// runsOutsideUnit reports whether the host's etcd runs outside the unit that its agent controls. A fence
// of that unit would succeed and stop nothing.
func (a *assessment) runsOutsideUnit(host string) bool {
	s := a.hosts[host].server()
	return s != nil && !s.Running && a.in.View.voterAnswers(host)
}

// checkFailedDrains refuses automatic changes of a host whose last drain failed, because each attempt adds
// and removes a voter, or cordons the host. The wait is that of a quarantine, at most a day.
func (a *assessment) checkFailedDrains(host string) *Refusal {
	if a.in.Request != nil || !a.in.shouldDrain(host) {
		return nil
	}
	failures, last := 0, Operation{}
	for _, op := range a.historySinceCleared(host) {
		if op.drainedHost() != host {
			continue
		}
		last = op
		if op.undoKind() == reason.DrainTimedOut {
			failures++
		} else {
			failures = 0
		}
	}
	if failures == 0 {
		return nil
	}
	retry := last.Ended.Add(min(quarantineTime(failures-1), futileTime))
	if !a.in.Now.Before(retry) {
		return nil
	}
	return new(owner(DrainFailed, host, "Suffrage could not move "+host+"'s pods: "+last.describeDrainFailure(),
		advice.Textf("fix what blocked the drain, then: %s; otherwise Suffrage tries again at %s",
			advice.Run("suffrage clear-quarantine %s", host), text.ShortUTC(retry))))
}
