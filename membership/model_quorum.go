package membership

import "slices"

// Quorum is the number of voters that must agree: a majority of all voters, started or not.
// Learners never count.
func Quorum(voters int) int { return voters/2 + 1 }

// Tolerance is how many more voters may fail before the quorum is lost, if only good of them
// can be relied on. It is never negative.
func Tolerance(voters, good int) int { return max(0, good-Quorum(voters)) }

// Spare says why the other voters need this one now: it leads, or some of them do not answer.
// Nobody needs a member that has no vote or does not answer.
func Spare(members []Member, id string) (leads bool, silent []Member) {
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
	if i < 0 || members[i].Learner || !members[i].Responding {
		return false, nil
	}
	for _, m := range members {
		switch {
		case m.Learner:
		case !m.Responding:
			silent = append(silent, m)
		case m.Leader == id:
			leads = true
		}
	}
	return leads, silent
}

// QuorumState says whether etcd has a quorum, as far as one host can see.
type QuorumState int

const (
	// QuorumUnknown: too few hosts answer to tell. The silent voters may be off, or they may serve
	// behind a broken network. It permits nothing by itself.
	QuorumUnknown QuorumState = iota
	// QuorumServing: a voter answered a request that needs a quorum.
	QuorumServing
	// QuorumLost: the hosts that answer show that too few voters are left for a quorum.
	QuorumLost
)

// String returns the state as a clause for a message.
func (q QuorumState) String() string {
	switch q {
	case QuorumServing:
		return "etcd has a quorum"
	case QuorumLost:
		return "there is no quorum"
	}
	return "there is no quorum, or this host is cut off"
}

// QuorumState says whether the quorum serves, is lost, or is unknown. Do not use View.Error for that: one
// failed read sets it.
func (v View) QuorumState() QuorumState {
	if len(respondingVoters(v)) > 0 || len(v.Clusters) > 1 {
		return QuorumServing
	}
	voters := v.Voters()
	out := count(voters, v.isOutOfQuorum)
	rest := len(voters) - out
	if len(voters) == 0 { // without a member list, every host that does not answer may be a voter
		out = count(v.Hosts, func(h Host) bool { return h.hasDatastore() && h.isEtcdStopped() })
		rest = count(v.Hosts, func(h Host) bool { return !h.isEtcdStopped() })
	}
	if out > 0 && rest <= out {
		return QuorumLost
	}
	return QuorumUnknown
}

// isOutOfQuorum reports whether a voter itself says that it has no leader, or its agent says that it
// does not run. A timeout or a refused connection shows neither: the network can cause both.
func (v View) isOutOfQuorum(m Member) bool {
	if m.RaftTerm > 0 {
		return m.Leader == ""
	}
	h := v.host(m.Host)
	return h != nil && h.isEtcdStopped()
}

// isEtcdStopped reports whether the host's agent says that no etcd runs there.
func (h Host) isEtcdStopped() bool {
	if h.EtcdRuns != nil {
		return !*h.EtcdRuns
	}
	s := h.server()
	return s != nil && !s.Running
}

// hasDatastore reports whether the host's agent has found a datastore. Agents are asked only while no voter
// serves.
func (h Host) hasDatastore() bool { return h.Datastore != nil && *h.Datastore }
