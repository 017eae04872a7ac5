package membership

// moveLeaderFrom returns the act that moves leadership from a host to the best other voter. It refuses if no
// other voter answers.
func (m *stateMachine) moveLeaderFrom(step, from string) (*Act, []Refusal) {
	to := m.fleet.chooseSuccessor(from, *m.op)
	if to == "" {
		return nil, []Refusal{hold(LeaderNotMoved, from,
			from+" must hand over leadership, but no other voter answers", "wait until another voter answers")}
	}
	return m.beginAct(MoveLeader, step, to, m.inputs.View.VoterOn(to).ID, "a handover is faster than an election"), nil
}

// moveLeaderOffDamaged moves leadership away from a voter with damaged data before a new member joins,
// because etcd's leader sends a new member its data. It returns nil if there is nothing to do.
func (m *stateMachine) moveLeaderOffDamaged() *Act {
	joining := m.givesVote() && (m.incoming == nil || m.incoming.Learner)
	if !joining || !m.inputs.View.isDamaged(m.leader) {
		return nil
	}
	act, _ := m.moveLeaderFrom(snapshotStep, m.leader) // if nobody else can lead, the guards say so
	if act != nil {
		act.Why = "a new member copies its data from the leader, and the data of " + m.leader + " are damaged"
	}
	return act
}
