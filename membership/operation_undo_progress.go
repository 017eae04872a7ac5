package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
)

// The journal has one step for a whole undo. Its stages are among the operation's figures, where older controllers
// ignore them. Each has its host as Peer, and is listed once, with the time when it began.
const (
	// undoStagePrefix is followed by the verb of an act, or by movingClients.
	undoStagePrefix = goalPrefix + "undo_"
	movingClients   = "move-clients"
)

// findUndoStage returns the figure of a stage, or nil if that has not begun.
func (o Operation) findUndoStage(stage, host string) *Datum {
	return lists.Find(o.Figures, func(d Datum) bool { return d.Name == undoStagePrefix+stage && d.Peer == host })
}

// noteUndoStage records that a stage has begun.
func (m *stateMachine) noteUndoStage(stage, host string) {
	if m.op.findUndoStage(stage, host) == nil {
		m.op.Figures = append(slices.Clip(m.op.Figures),
			Datum{Name: undoStagePrefix + stage, Value: 1, Unit: "1", Peer: host, Since: m.inputs.Now})
	}
}

// UndoProgress describes each stage that the operation's undo has begun, in order. Older controllers record none.
func (o Operation) UndoProgress() (lines []string) {
	for _, d := range o.Figures {
		if stage, isStage := strings.CutPrefix(d.Name, undoStagePrefix); isStage {
			lines = append(lines, o.describeUndoStage(stage, d.Peer))
		}
	}
	return lines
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
