package membership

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

// QuorumState is the one answer to "is there a quorum?". View.Error is none: one failed read sets it.
func (v View) QuorumState() QuorumState {
	if len(responding(v)) > 0 || len(v.Clusters) > 1 {
		return QuorumServing
	}
	voters := v.Voters()
	out := count(voters, v.isOutOfQuorum)
	rest := len(voters) - out
	if len(voters) == 0 { // without a member list, every host that does not answer may be a voter
		out = count(v.Hosts, func(h Host) bool { return h.hasDatastore() && h.etcdStopped() })
		rest = count(v.Hosts, func(h Host) bool { return !h.etcdStopped() })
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
	return h != nil && h.etcdStopped()
}

// etcdStopped reports whether the host's agent says that no etcd runs there.
func (h Host) etcdStopped() bool {
	if h.EtcdRuns != nil {
		return !*h.EtcdRuns
	}
	s := h.server()
	return s != nil && !s.Running
}

func (h Host) hasDatastore() bool { return h.Datastore != nil && *h.Datastore }
