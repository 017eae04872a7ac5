package membership

import (
	"slices"
	"time"

	"suffrage/internal/base/lists"
)

// CanRepair says why a member of a full database must not be defragmented now: another voter is about to
// go away, or is away for a time.
//
// It asks the guards for stopping a voter. But nothing else can be done while etcd refuses writes, so only
// the refusals count that end by themselves. A dead voter, for one, can be removed only after the repair.
func CanRepair(in Inputs, m Member) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	if d := in.Downtime; d != nil && (d.Host == m.Host || in.View.isMaintenanceOver(*d)) {
		in.Downtime = nil
	}
	refusals := assess(in).checkGuards(change{kind: GoDown, leaves: &m}, stopping)
	return finalizeRefusals(only(refusals, func(r Refusal) bool {
		switch r.Code {
		case DownOnPurpose:
			return r.Kind == Hold && in.View.VoterOn(r.Subject) != nil
		case PairUnreachable:
			return true
		case VoterNotResponding: // the owner has confirmed a plan that names the silent members
			return in.View.voterAnswers(r.Subject)
		}
		return false
	}), in)
}

// isMaintenanceOver reports whether a host's maintenance is over in fact. A full database cannot record its end.
func (v View) isMaintenanceOver(d Downtime) bool {
	h := v.host(d.Host)
	rebooted := h != nil && h.Reachable && d.Boot != "" && h.Facts.System.BootID != d.Boot
	return v.voterAnswers(d.Host) && (rebooted || d.Task == DefragTask)
}

// UnattendedRepair is the record of a full database that an agent has repaired by itself.
type UnattendedRepair struct {
	At   time.Time `json:"at"`
	Host string    `json:"host"`
	// Before and Size are those of the largest database file, in bytes.
	Before int64 `json:"size_before"`
	Size   int64 `json:"size"`
	// Snapshot is the file on Host. It is empty if no history was dropped.
	Snapshot string `json:"snapshot,omitempty"`
}

func (r UnattendedRepair) String() string {
	text := "etcd's database was full (alarm NOSPACE). " + r.Host + " has cleared the alarm, and deleted no key. " +
		"The largest file had " + formatBytes(r.Before) + ", and has " + formatBytes(r.Size) + "."
	if r.Snapshot != "" {
		text += " The older revisions are in the snapshot " + r.Snapshot + " there."
	}
	return text
}

// WhyNoUnattendedRepair says why the agent of a host must not take the next step of a repair by itself, or returns "".
//
// Nobody has confirmed that repair. So unlike CanRepair it overlooks no guard for stopping a voter, except the alarm
// itself. It does not need a voter to spare, because a member that defragments keeps voting.
func WhyNoUnattendedRepair(in Inputs, host string) string {
	v := in.View
	switch {
	case !v.IsUsable():
		return v.WhyUnusable()
	case slices.ContainsFunc(v.Alarms, func(a Alarm) bool { return a.Kind != "NOSPACE" }):
		why, _ := v.WriteFailure()
		return why
	case len(v.Alarms) == 0:
		return "etcd raises no alarm"
	case v.IsClusterReplaced():
		return "the cluster was restored, and is not accepted yet"
	case !in.MayDefragAutomatically():
		return "that needs mode active with automatic defragmentation, and no pause"
	case v.VoterOn(host) == nil:
		return host + " has no vote"
	}
	refusals := only(assess(in).checkGuards(change{kind: GoDown}, stopping), func(r Refusal) bool {
		return r.Code != AlarmRaised && (r.Code != DownOnPurpose || v.VoterOn(r.Subject) != nil)
	})
	refusals = slices.Concat(refusals, guardAgents(in), guardLearners(in))
	for _, m := range v.Voters() {
		refusals = append(refusals, in.checkDefragNeeds(m.Host)...)
	}
	if refusals = finalizeRefusals(refusals, in); len(refusals) > 0 {
		return refusals[0].String()
	}
	if m := lists.Find(v.Voters(), func(m Member) bool { return m.Quota == 0 }); m != nil {
		return "the etcd of " + m.Label() + " does not report its quota"
	}
	return ""
}
