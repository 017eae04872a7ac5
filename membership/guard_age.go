package membership

import (
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// finalizeRefusals sorts refusals, drops repeats of a code for one subject, and dates them. Those that have
// lasted too long become the owner's.
func finalizeRefusals(refusals []Refusal, in Inputs) []Refusal {
	sinceWhen := refusalStartTimes(in)
	sortRefusals(refusals)
	seen := map[RefusalSeen]bool{}
	out := []Refusal{} // never null in JSON
	for _, r := range refusals {
		k := RefusalSeen{Code: r.Code, Subject: r.Subject}
		if seen[k] {
			continue
		}
		seen[k] = true
		r.Since = sinceWhen(r)
		r.escalateIfLasting(in)
		out = append(out, r)
	}
	sortRefusals(out) // some may have become the owner's
	return out
}

// refusalStartTimes returns a function that says when a refusal began. If the previous decision did not have
// the refusal, that is now.
func refusalStartTimes(in Inputs) func(Refusal) time.Time {
	since := map[RefusalSeen]time.Time{}
	if in.Previous != nil {
		for _, p := range in.Previous.Refusals {
			k, t := RefusalSeen{Code: codeForAge(p.Code), Subject: p.Subject}, earlier(p.Since, in.Now)
			if was, both := since[k]; both {
				t = earlier(was, t)
			}
			since[k] = t
		}
	}
	return func(r Refusal) time.Time {
		if t, before := since[RefusalSeen{Code: codeForAge(r.Code), Subject: r.Subject}]; before {
			return t
		}
		return in.Now
	}
}

// codeForAge returns the code under which the age of a refusal is kept. A silent voter gets another code
// after a window, because then it is the owner's case. That does not make the refusal younger.
func codeForAge(c Code) Code {
	if c == VoterDown {
		return VoterNotResponding
	}
	return c
}

// holdTimeout is how long a refusal may ask the owner to wait. After that, waiting does not help,
// and the owner must act.
const holdTimeout = time.Hour

// escalateIfLasting asks the owner to act on a refusal that has lasted for more than holdTimeout, and replaces
// its advice.
func (r *Refusal) escalateIfLasting(in Inputs) {
	switch {
	case r.Kind != Hold || in.Now.Sub(r.Since) <= holdTimeout:
		return
	case r.Code == MembershipUnknown && in.View.Error == "":
		return // the voters answered; its own next step is right
	case slices.Contains([]Code{SamplesMissing, NoCandidate, HostNotReady, LeaseHeld, UpgradePlan}, r.Code) && r.NextStep().Has():
		r.Kind, r.IsLongWait = Owner, r.Code == NoCandidate // its own step fits the case better than a general one
		return
	}
	if next := r.lastingAdvice(in); next != nil {
		r.leaveToOwner(next)
	}
}

// lastingAdvice is the next step if waiting does not help. It is nil for refusals with a fixed end (a cooldown,
// a quarantine), those that the owner caused, and those of an operation, which ends by itself.
func (r Refusal) lastingAdvice(in Inputs) advice.Text {
	hosts := strings.ReplaceAll(r.Subject, ",", " and ")
	first, _, _ := strings.Cut(r.Subject, ",")
	explain, etcdLog := advice.Run("suffrage explain %s", first), advice.Run("journalctl -u %s", in.Policy.etcdUnit())
	var orSwap advice.Text
	if in.Open == nil { // an open operation would refuse the swap
		orSwap = in.offerSwap(first, "IN")
	}
	switch r.Code {
	case MembershipUnknown:
		if in.View.QuorumState() == QuorumServing { // a reset would give up a cluster that works
			return advice.Textf("etcd works, so repair the read that fails; to try it again: %s (docs/reference/refusals.md#membership-unknown)",
				advice.Run("suffrage status"))
		}
		next := advice.Textf("bring the voters back; %s",
			advice.LosesData.Stepf("if most are gone for good: %s (docs/5-trouble/recovery.md)", advice.Sudo("suffrage cluster reset")))
		if starts := in.adviseServerStarts(); starts != nil {
			next = advice.Textf("%s; %s", starts, next)
		}
		if full := in.View.StoppedByQuota(); len(full) > 0 {
			next = advice.Textf("%s; also, bring back any voter that is off (docs/5-trouble/recovery.md)", fullServersAdvice(full))
		}
		return next
	case SamplesMissing:
		return explainAdvice(first)
	case NoCandidate:
		return improveAdvice(first, nil, nil)
	case HostNotReady:
		return describeNodeAdvice(first)
	case NoLeader:
		return advice.Textf("see the log of each voter's etcd: %s (docs/reference/refusals.md#no-leader)", etcdLog.There())
	case VoterLagging, VoterUnhealthy:
		return advice.Textf("see the log of etcd %s%s", etcdLog.On(hosts), orSwap)
	case MembershipDisagrees:
		return advice.Textf("see the log of etcd %s; then restart it", etcdLog.On(hosts))
	case PairUnreachable:
		return advice.Textf("repair the network or the firewalls between %s; to see the pings: %s", hosts, explain)
	case VersionSkew:
		return advice.Textf("finish the upgrade: all voters must run the same version%s", whatRuns)
	case DowngradeOpen:
		return advice.Textf("finish the downgrade, or cancel it: %s", advice.Run("suffrage cluster cancel-downgrade"))
	case ReplacingCA:
		return advice.Textf("finish the replacement: %s", advice.Sudo("suffrage authority replace"))
	case LearnerPresent:
		id := "ID"
		if m := lists.Find(in.View.Members, func(m Member) bool { return m.Label() == r.Subject }); m != nil {
			id = m.ID
		}
		return advice.Textf("see the log of etcd on %s; %s", hosts,
			advice.LosesHost.Stepf("if nobody will promote it: %s", advice.Run("etcdctl member remove %s", id)))
	case ManyUnfit:
		return in.repairSharedAdvice(first)
	case NoTolerance:
		return improveAdvice(first, nil, orSwap)
	case VoterUnsteady:
		return advice.Textf("find out why %s crashes: %s; once you have fixed that: %s%s",
			first, explain, advice.Run("suffrage clear-quarantine %s", first), orSwap)
	}
	return nil
}
