package membership

import "time"

// A laptop may fall asleep in the middle of its swap. Nobody can fence it then, and while it is a fourth voter the
// cluster can lose no other one. So the outgoing host stores the swap before the join. From then on it starts no
// server that would join again or found a cluster, and it can be removed without a fence.

// asleepTime is how long the outgoing host must be silent before it is removed without a fence. After a short
// gap it is better to wait: a host that answers can stop its API server first.
const asleepTime = 30 * time.Second

// isSwapStored reports whether the outgoing host had stored the swap when it last answered.
func (o Operation) isSwapStored() bool { return o.facts().storedBy != "" }

// recordStoredSwap copies what the outgoing host reports into the journal.
func (m *stateMachine) recordStoredSwap() {
	s := m.inputs.View.host(m.op.Out).server()
	if s == nil || m.isOutgoingRemoved() {
		return
	}
	storedBy := ""
	if s.CanStoreSwap && s.StoredSwap == m.op.ID {
		storedBy = m.op.Out
	}
	m.op.updateFacts(func(f *facts) { f.storedBy = storedBy })
}

// storeSwap returns the order to store the swap, or nil if none is due. A host that keeps failing at it must not
// hold up its own replacement, so after a while the swap goes on without it.
func (m *stateMachine) storeSwap() *Act {
	s := m.serverOf(m.op.Out)
	keepsFailing := m.lastActFailed(StoreSwap, m.op.Out) && m.since(m.op.stepBegan(snapshotStep)) > callTime
	if m.op.Change() != Swap || m.op.Snapshot != nil || m.op.isSwapStored() {
		return nil
	}
	if s == nil || !s.CanStoreSwap || keepsFailing {
		return nil
	}
	return m.beginAct(StoreSwap, snapshotStep, m.op.Out, m.op.OutMember, "then it can be removed even if it falls asleep")
}

// outgoingSleeps reports whether the outgoing host may be removed without a fence: it has stored the swap, and
// neither its agent nor its etcd answers.
func (m *stateMachine) outgoingSleeps() bool {
	return m.op.isSwapStored() && m.silentFor(m.op.Out) > asleepTime &&
		!m.outgoing.Responding && m.since(m.outgoing.Since) > asleepTime
}

// outgoingMayHaveWoken reports whether the outgoing host's etcd answers while its agent reports no fence. If the
// removal was announced in its sleep, it has none, and its API server runs again.
func (m *stateMachine) outgoingMayHaveWoken() bool {
	return m.op.isSwapStored() && m.outgoing.Responding && m.serverOf(m.op.Out) == nil
}
