package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// A restore makes a cluster of one voter, and its other hosts join as standbys. The fleet then regrows: whenever
// enough hosts have joined, the controller raises the target, with a request that carries its own permission.
// The owner gave that permission by confirming the restore. It ends when the owner sets a target.

// RegrowStep is what the controller does next for a restored fleet. The zero value means that it waits.
type RegrowStep struct {
	// Mark are the hosts without a mark that become eligible. The owner has joined them to get the votes.
	Mark []string
	// Target is the number of voters to request, or 0.
	Target int
	// Done: the fleet has all its voters, or the time to get them is over.
	Done bool
}

// NextRegrow returns the next step towards Policy.Regrow. Its target is the largest odd number that the joined
// hosts allow.
func NextRegrow(in Inputs, restored time.Time) RegrowStep {
	p := in.Policy
	if p.Regrow == 0 || p.IsPaused() || !in.View.IsUsable() || guardClusterID(in) != nil {
		return RegrowStep{}
	}
	n, q := len(in.View.Voters()), in.Request
	expired := n >= 3 && n == p.Target && in.Now.Sub(restored) > regrowTime
	if expired || n >= p.Regrow && p.Target >= p.Regrow {
		return RegrowStep{Done: in.Open == nil && q == nil}
	}
	j := classifyJoinedHosts(in)
	most := min(p.Regrow, p.Maximum-1, j.eligible+len(j.unmarked))
	most -= 1 - most%2                                // round down to an odd number
	if most < n || q != nil && q.Change() != Resize { // it never takes a vote, and the owner's request comes first
		return RegrowStep{}
	}
	next := RegrowStep{Mark: j.unmarked[:max(0, most-j.eligible)]}
	// The removal of a dead voter takes the place of the request, which is then made again.
	if most > p.Target || most == p.Target && most > n && q == nil && in.Open == nil {
		next.Target = most
	}
	return next
}

// joinedHosts sorts the hosts of a restored fleet by whether they can get a vote.
type joinedHosts struct {
	// eligible counts the members too.
	eligible int
	unmarked []string
	// excluded says why each other host does not count.
	excluded []string
}

// classifyJoinedHosts finds out which hosts of a restored fleet are eligible, have no mark yet, or cannot get a
// vote.
func classifyJoinedHosts(in Inputs) (j joinedHosts) {
	for _, h := range in.View.Hosts {
		switch {
		case slices.ContainsFunc(in.View.Members, func(m Member) bool { return m.Host == h.Name }):
			j.eligible++
		case h.Mark.Eligible != nil && !h.Mark.IsEligible():
			j.excluded = append(j.excluded, h.Name+" is marked ineligible")
		case !h.Reachable:
			j.excluded = append(j.excluded, h.Name+" does not answer")
		case h.Facts.Server != nil && h.Facts.Server.Running: // it would refuse the order to start
			j.excluded = append(j.excluded, "suffrage-member runs on "+h.Name+" without a vote")
		case h.Mark.IsEligible():
			j.eligible++
		default:
			j.unmarked = append(j.unmarked, h.Name)
		}
	}
	slices.Sort(j.unmarked)
	slices.Sort(j.excluded)
	return j
}

// relaxForRegrow lowers the conditions for a restored fleet's next voter. Like the first voters of a new fleet
// it may be slow, or short of memory: three such voters are safer than one. What endangers its etcd still
// refuses it. A removed silent voter's place may also go to a host that has just come back, such as that voter's own.
func (a *assessment) relaxForRegrow(place vacancy) vacancy {
	place.beside, place.tolerated = a.voters, append(slices.Clone(latencySignals), fitness.Memory, fitness.Stall)
	if a.unfinished != nil {
		place.tolerated = append(place.tolerated, fitness.Stability)
	}
	return place
}

// lacksMemory reports whether a host would miss the memory limit as a voter, also by its first samples.
func (a *assessment) lacksMemory(host string) bool {
	r := a.reading(host, fitness.Memory)
	return r.Over > 0 || r.Band != fitness.Unknown && a.memoryAsVoter(host) < r.Limit.Voter
}

// toleratedToRegrow returns the limits that a plan's new voter may miss. Memory is among them only if the host
// lacks some, because that stays accepted after the operation.
func (a *assessment) toleratedToRegrow(p Plan) []fitness.Signal {
	if !a.isRegrowing() || p.Change() != Grow {
		return nil
	}
	tolerated := slices.Clone(latencySignals)
	if a.lacksMemory(p.In) {
		tolerated = append(tolerated, fitness.Memory)
	}
	return tolerated
}
