package membership

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// guardCooldown waits after every change of membership and every operation, whatever its outcome.
// It ignores an operation whose end lies more than a cooldown in the future: the clock of its
// controller was ahead. The change of membership has its own record.
//
// Exception: halfway between one voter and three, it counts only from an operation that failed.
func guardCooldown(a *assessment, c change) []Refusal {
	last, what := a.in.View.MembershipChanged, "the membership changed"
	if a.isResizeUrgent() {
		last = time.Time{}
	}
	cooldown := a.in.Policy.Cooldown()
	if a.unfinished != nil {
		cooldown = min(cooldown, refillPause)
	}
	for _, o := range a.in.Operations {
		if o.isCleanUpOnly() || o.Ended.After(a.in.Now.Add(cooldown)) || a.isResizeUrgent() && !o.Failed() {
			continue
		}
		// If two ended together, the first by name counts, so the order of the inputs does not.
		if d := o.Ended.Compare(last); d > 0 || d == 0 && "operation "+o.ID+" ended" < what {
			last, what = o.Ended, "operation "+o.ID+" ended"
		}
	}
	until := last.Add(cooldown)
	if last.IsZero() || !a.in.Now.Before(until) {
		return nil
	}
	return []Refusal{hold(CooldownRunning, "",
		"after the last change Suffrage waits for "+text.EstimateInWords(until.Sub(a.in.Now))+" more", "wait until "+text.ShortUTC(until)).
		withDetail(fmt.Sprintf(": %s at %s, and the cooldown is %s%s", what, text.ShortUTC(last), cooldown, c.planClause))}
}

// guardPaused refuses while the owner has paused Suffrage. Exception: a removed server that comes back is fenced,
// because its K3s would otherwise join again. And the replacement of a silent voter is not left half done.
func guardPaused(a *assessment, c change) []Refusal {
	refillsVote := a.unfinished != nil && c.kind == Grow
	if p := a.in.Policy.Paused; p != nil && p.Value && !c.onlyCleansUp && !refillsVote {
		return []Refusal{hold(Paused, "", "Suffrage is paused by "+p.By, advice.Run("suffrage resume")).withDetail(c.planClause)}
	}
	return nil
}

// guardScheduledSnapshots delays a change while a voter saves its scheduled snapshot, or will do so before
// the new voter has caught up and soaked. Both load the voters' disks. Each voter has its own
// schedule, and its agent reports it.
//
// Exception: the swap of an unfit voter waits only for a snapshot that has begun. It saves one of its own.
func guardScheduledSnapshots(a *assessment, c change) []Refusal {
	margin := a.in.Policy.StallTime + a.in.Policy.Soak
	isRepair := c.kind == Swap && c.leaves != nil && a.isLastinglyUnfit(c.leaves.Host)
	var refusals []Refusal
	for _, v := range a.voters {
		h := a.hosts[v]
		s := h.Facts.ScheduledSnapshot
		if s == nil || !h.Reachable {
			continue
		}
		next := time.UnixMicro(s.Next).Round(time.Second)
		due := fmt.Sprintf("%s's scheduled snapshot is due at %s, and no change starts in the %s before it",
			v, text.ShortUTC(next), text.EstimateInWords(margin.Std()))
		switch {
		case s.Running:
			due = fmt.Sprintf("%s has been saving its scheduled snapshot since %s", v, text.ShortUTC(next))
		case next.Sub(a.in.Now) > margin.Std(), a.isResizeUrgent(), isRepair:
			continue
		}
		refusals = append(refusals, hold(SnapshotDue, v, due,
			"wait until "+v+" has saved it; snapshots.at there sets the time").withDetail(c.planClause).about("schedule"))
	}
	return refusals
}

// guardCAReplacement refuses an operation while the fleet's CA is being replaced, because that restarts voters or ends
// the controller's token. Exception: a step towards an odd number of three or more voters. The replacement may need it.
func guardCAReplacement(a *assessment, c change) []Refusal {
	if n := len(a.in.View.Voters()); !a.in.ReplacingCA || n < 3 || n%2 == 0 {
		return nil
	}
	return []Refusal{hold(ReplacingCA, "", "the fleet's CA is being replaced",
		advice.Textf("wait until that has ended; if it was interrupted: %s", advice.Sudo("suffrage authority replace"))).
		withDetail(c.planClause)}
}
