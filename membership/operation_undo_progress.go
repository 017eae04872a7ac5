package membership

import (
	"fmt"

	"suffrage/fitness"
)

// movingClients is the one stage of an undo that is not an act.
const movingClients = "move-clients"

// noteUndoStage records that a stage has begun. Each is listed once.
func (m *stateMachine) noteUndoStage(name, host string) {
	if m.op.findUndoStage(name, host) == nil {
		m.op.updateFacts(func(f *facts) { f.undo = append(f.undo, undoStage{name, hostEvent{host, m.inputs.Now}}) })
	}
}

// UndoProgress describes each stage that the operation's undo has begun, in order. Stored operations may lack them.
func (o Operation) UndoProgress() []string {
	return each(o.facts().undo, func(s undoStage) string { return o.describeUndoStage(s.name, s.host) })
}

// describeUndoStage also names the wait that follows a stage.
func (o Operation) describeUndoStage(stage, host string) string {
	thenWait := fmt.Sprintf(", then waiting %s for late orders", callTime)
	switch Verb(stage) {
	case movingClients:
		return fmt.Sprintf("moving the clients away from %s, for at most %s", host, moveClientsTime)
	case AnnounceRemoval:
		return "telling the endpoints to leave " + host
	case WithdrawRemoval:
		if host == o.In {
			return "clearing the announced removal of " + host
		}
		return "withdrawing the removal of " + host + thenWait
	case Unfence:
		return "lifting the fence of " + host
	case Regrade:
		if host == o.In || o.To == fitness.Full {
			return "restarting K3s on " + host + " without its API server"
		}
		return "restarting K3s on " + host + ", then waiting for its API server"
	case MoveLeader:
		return "moving etcd's leader to " + host
	case Fence:
		return "fencing " + host + thenWait
	case RemoveMember:
		return "removing the member of " + host
	case Retire:
		return "making " + host + " a standby again"
	}
	return stage + " " + host
}
