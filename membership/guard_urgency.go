package membership

import (
	"time"

	"suffrage/fitness"
)

// regrowTime is how long after a restore a fleet with three voters or more still grows. A host that joins later may
// be meant for other work.
const regrowTime = 7 * 24 * time.Hour

// refillPause is the cooldown after an attempt to fill a removed silent voter's place has failed.
const refillPause = time.Minute

// isRegrowing reports whether the fleet gets its voters back by itself: after the removal of a silent voter, or by the
// request of a restore.
func (a *assessment) isRegrowing() bool {
	followsRestore := a.in.Policy.Regrow > 0 && a.in.Request != nil && a.in.Request.Change() == Resize
	return a.unfinished != nil || followsRestore
}

// showsDanger reports whether the first samples of a host are a reason to wait for its whole window: its memory is
// unsafe, or most fsyncs miss the limit. Only a full window tells a slow disk from a failing one.
func (a *assessment) showsDanger(r fitness.Reading) bool {
	return r.Signal == fitness.Memory && r.Over > 0 && a.isDangerous(&r) || r.Signal == fitness.WALFsync && 2*r.Over > r.Count
}

// isResizeUrgent reports whether the fleet must not stay as it is, so that the next step follows at once: without
// a cooldown and without a whole window. That is so at two voters on the way to another number, because they
// stop when either is lost. It is also so while a fleet gets its voters back by itself.
func (a *assessment) isResizeUrgent() bool {
	return a.isRegrowing() || len(a.in.View.Voters()) == 2 && a.in.Request != nil && a.in.Request.Change() == Resize
}
