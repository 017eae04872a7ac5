package membership

import (
	"fmt"
	"time"
)

// guardSnapshots delays a change while a voter saves its scheduled snapshot, or will do so before
// the new voter has caught up and soaked. Both load the voters' disks. Each voter has its own
// schedule, and its agent reports it.
func guardSnapshots(a *assessment, c change) []Refusal {
	margin := a.in.Policy.StallTime + a.in.Policy.Soak
	var refusals []Refusal
	for _, v := range a.voters {
		h := a.hosts[v]
		s := h.Facts.ScheduledSnapshot
		if s == nil || !h.Reachable {
			continue
		}
		next := time.UnixMicro(s.Next).Round(time.Second)
		due := fmt.Sprintf("%s's scheduled snapshot is due at %s, and no change starts in the %s before it", v, formatTime(next), margin)
		switch {
		case s.Running:
			due = fmt.Sprintf("%s has been saving its scheduled snapshot since %s", v, formatTime(next))
		case next.Sub(a.in.Now) > margin.Std(), a.isResizeUrgent():
			continue
		}
		refusals = append(refusals, hold(SnapshotDue, v, due+c.then, "wait until "+v+" has saved it; snapshots.at there sets the time"))
	}
	return refusals
}
