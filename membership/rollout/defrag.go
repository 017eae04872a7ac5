package rollout

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership"
)

// defragInterval is the shortest time between two automatic defragmentations. A database can be
// fragmented again after each compaction, and then more of them gain nothing.
const defragInterval = 24 * time.Hour

// CanDefragment says why a defragmentation cannot begin or continue now.
func (r Rollout) CanDefragment(in membership.Inputs) []membership.Refusal {
	return r.asDefrag(in).Refusals(in)
}

// asDefrag returns what the guards need to know of a defragmentation.
func (r Rollout) asDefrag(in membership.Inputs) membership.Defrag {
	d := membership.Defrag{By: r.ID, Automatic: r.Automatic, AllowPause: r.AllowPause, Left: r.Left()}
	for _, h := range r.Hosts {
		if h.State == HostDone {
			d.Done = append(d.Done, h.Host)
		}
	}
	if next := r.nextHost(in); next != nil && r.Current() == nil {
		d.Next = next.Host
	}
	return d
}

// beginDefrag decides whether a host defragments now.
func (r Rollout) beginDefrag(in membership.Inputs, host string) Step {
	m := in.View.VoterOn(host)
	switch {
	case m == nil:
		return Step{Do: MoveSkip, Host: host, Why: "it has lost its vote"}
	case r.Automatic && !in.MayDefragAutomatically():
		return Step{Do: MoveStop, Host: host, Why: advice.Textf("it began by itself, but that is off or paused now: %s",
			advice.Run("suffrage mode")).Plain()}
	}
	refusals := r.Refusals(in, host)
	if never := lists.Find(refusals, membership.BlocksDefrag); never != nil {
		return Step{Do: MoveStop, Host: host, Why: never.String() + "; " + never.Next}
	}
	if len(refusals) > 0 {
		return r.Hindered(in.Now, host, describeWait(refusals[0]))
	}
	return Step{Do: MoveBegin, Host: host, Size: m.DBSize}
}

// Defragmenting returns the rollout as it is stored right before a member gets the request to defragment. From
// then on no controller sends it again, because it may be what crashed the member.
func (r Rollout) Defragmenting(host string) Rollout {
	r = r.Defragmented(host, "no controller saw its end")
	r.Why = host + " defragments"
	return r
}

// Defragmented returns the rollout with the member's answer to the request to defragment. failed is "" for a
// success.
func (r Rollout) Defragmented(host, failed string) Rollout {
	r.Hosts = slices.Clone(r.Hosts)
	h := lists.Find(r.Hosts, func(h Host) bool { return h.Host == host })
	h.Given, h.Failed = true, failed
	return r
}

// hasDefragFailed reports whether a host that is back has not defragmented. Without an answer, a smaller
// file proves that it has.
func (h Host) hasDefragFailed() bool { return h.Failed != "" && h.SizeAfter >= h.SizeBefore }

// newAutomaticDefrag returns a rollout that defragments all voters, because their files are about equal.
// Otherwise one that is just below the limit would wait for a day.
func newAutomaticDefrag(in membership.Inputs) Rollout {
	return New(in, Rollout{
		Work: Defragment, Automatic: true, NoDrain: true, By: membership.ByController, Reason: membership.Fragmentation(in.View),
		For: fitness.Duration(15 * time.Minute), Soak: fitness.Duration(time.Minute),
	})
}

// DueDefrag is the defragmentation that the controller begins by itself now, or nil. last is the stored
// rollout, or nil.
func DueDefrag(in membership.Inputs, last *Rollout) *Rollout {
	if !in.MayDefragAutomatically() || in.Request != nil || membership.Fragmentation(in.View) == "" {
		return nil
	}
	// The stored rollout must stay while the owner can continue it, and while its window is open.
	if last != nil && (last.GoesOn(in.Now) || in.Now.Before(last.Until)) {
		return nil
	}
	if last != nil && last.Work == Defragment && in.Now.Sub(last.Ended) < defragInterval {
		return nil
	}
	r := newAutomaticDefrag(in)
	if len(r.CanDefragment(in)) > 0 {
		return nil
	}
	return &r
}
