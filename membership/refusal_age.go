package membership

import (
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
)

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
	if slices.Contains([]Code{SamplesMissing, NoCandidate, HostNotReady, LeaseHeld}, r.Code) && r.NextStep().Has() {
		return r.NextStep() // it fits the case better than the steps below
	}
	switch r.Code {
	case MembershipUnknown:
		if in.View.QuorumState() == QuorumServing { // a reset would give up a cluster that works
			return advice.Textf("etcd works, so repair the read that fails; to try it again: %s (docs/reference/refusals.md#membership-unknown)",
				advice.Run("suffrage status"))
		}
		next := advice.Textf("bring the voters back; if most are gone for good: %s (docs/5-trouble/recovery.md)",
			advice.Sudo("suffrage cluster reset"))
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
		if m := find(in.View.Members, func(m Member) bool { return m.Label() == r.Subject }); m != nil {
			id = m.ID
		}
		return advice.Textf("see the log of etcd on %s; if nobody will promote it: %s", hosts, advice.Run("etcdctl member remove %s", id))
	case ManyUnfit:
		return in.repairSharedAdvice(first)
	case NoTolerance:
		return improveAdvice(first, nil, orSwap)
	}
	return nil
}
