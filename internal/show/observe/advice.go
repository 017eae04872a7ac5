package observe

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/drastic"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// adviseWithoutSuffrage replaces the next steps that need an installation of Suffrage. id is that of the refusal's member.
func adviseWithoutSuffrage(r membership.Refusal, id string) advice.Text {
	switch r.Code {
	case membership.MembershipUnknown:
		return advice.From("start the members that do not answer: a majority of the voters has to run")
	case membership.VoterNotResponding:
		return advice.From("wait until it answers again")
	case membership.VoterDown:
		return advice.Textf("start etcd on %s; %s", r.Subject,
			advice.LosesHost.Stepf("if that host is gone for good: %s", advice.Run("etcdctl member remove %s", id)))
	case membership.ManyClusters:
		return advice.Textf("stop etcd on the hosts of the wrong cluster (docs/reference/refusals.md#many-clusters); %s",
			advice.EmptiesDatastore.Stepf("then move its datastore aside"))
	case membership.BelowMinimum:
		return advice.Textf("add voters until there are 3, as this cluster was set up (kubeadm join --control-plane, k3s server --server, %s)",
			advice.Run("etcdctl member add"))
	case membership.ExtraVoter:
		return advice.From("add or remove one voter, so that their number is odd")
	}
	return r.NextStep().MapOptional(func(advice.Text) advice.Text { return nil })
}

// advise makes a refusal's next step one that works without Suffrage.
func advise(r membership.Refusal, ob etcd.Observation) membership.Refusal {
	next, id := "", r.Subject
	switch r.Code {
	case membership.MembershipUnknown:
		r.Detail = "no voter served the member list through a quorum"
	case membership.ExtraVoter: // there is no target here
		r.Detail = "an even number of voters tolerates no more failures than one fewer"
	}
	for _, m := range ob.Members {
		if m.Label() != r.Subject {
			continue
		}
		id = m.ID
		if r.Code == membership.LearnerPresent && !m.Started() {
			r.Detail = "etcd allows only one learner, and this one is not ready: " + m.Error
			r.SetNext(adviseOnUnstarted(m, ob.Members))
			return r
		}

		// From another network a healthy member may be out of reach.
		if away := r.Code == membership.VoterNotResponding || r.Code == membership.VoterDown; away && ob.Error == "" && ob.Reached[m.ID] == "" {
			r.Detail = r.Subject + " could not be reached from here: " + m.Error
			next = "if it runs, add its address to --endpoints, or run this on its own host; else start it"
			if isLocalOnly(m) {
				next = localOnlyAdvice
			}
		}
	}
	r.SetNext(adviseWithoutSuffrage(r, id))
	if next != "" {
		r.SetNext(advice.From(next))
	}
	return r
}

// gateRefusals returns the refusals with only those drastic steps that fit the findings.
func (r Report) gateRefusals() []membership.Refusal {
	refusals := append([]membership.Refusal{}, r.ungated...)
	for i, refusal := range refusals {
		if refusal.NextStep().Risk() == "" {
			continue
		}

		next := drastic.Filter(refusal.NextStep(), r.describeTrouble(refusal))
		if len(next) == 0 {
			next = advice.From("see docs/reference/refusals.md#" + string(refusal.Code))
		}
		refusals[i].SetNext(next)
	}
	return refusals
}

// describeTrouble needs no window, because the guards have waited for theirs.
func (r Report) describeTrouble(refusal membership.Refusal) drastic.Trouble {
	var host string
	for _, v := range votersOf(r) {
		if v.Label() == refusal.Subject {
			host = v.name
		}
	}

	// A host whose kernel answers is not gone, and a removal needs a quorum. Two clusters have no common one.
	isUp := slices.ContainsFunc(r.Evidence.Voters, func(v cause.Voter) bool {
		return v.Name == host && v.Silent && v.AddedAt == "" && (v.Refused > 0 || v.Restarts > 0)
	})
	isExplained := slices.ContainsFunc(r.Findings, func(f cause.Finding) bool {
		return f.Host == host && f.Cause != cause.NeverStarted && (f.Cause.CanStopServer() || f.Cause == cause.LossyLink)
	})
	lacksQuorum := r.Error != "" && refusal.Code != membership.ManyClusters

	t := drastic.Trouble{Lasts: true, HasGentlerCause: isUp || isExplained || lacksQuorum}
	if r.k3s {
		t.EmptyStart = r.Evidence.PredictEmptyStart(host)
	}
	return t
}

// adviseOnUnstarted says what to do about a member that was added, and has not joined.
func adviseOnUnstarted(m membership.Member, all []membership.Member) advice.Text {
	const check = "read the log of the host that tries to join; it needs that address, and the voters must reach it there"

	// K3s removes a learner that makes no progress (learnerMaxStallTime in its pkg/etcd).
	if m.Learner && isEmbedded(all) {
		return advice.From(check + ". K3s removes this learner by itself after 5 minutes")
	}
	return advice.Textf("%s. %s", check, advice.LosesHost.Stepf("If it will not join: %s", advice.Run("etcdctl member remove %s", m.ID)))
}

// shared says what is not seen through a load balancer.
func shared(endpoint string) etcd.Trouble {
	return etcd.Trouble{Subject: endpoint,
		What: "it leads to several members, as a load balancer does: " +
			"the round trips contain the way through it, and the disk figures cannot be read there",
		Next: "name the members' own metrics pages with --metrics, or run this where their own addresses can be reached"}
}

// isEmbedded reports whether K3s or RKE2 named all members that have a name.
func isEmbedded(members []membership.Member) bool {
	named := slices.DeleteFunc(slices.Clone(members), func(m membership.Member) bool { return m.Name == "" })
	hasOtherName := func(m membership.Member) bool { return membership.NodeOfMember(m.Name) == m.Name }
	return len(named) > 0 && !slices.ContainsFunc(named, hasOtherName)
}
