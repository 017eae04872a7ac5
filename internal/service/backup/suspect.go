package backup

import (
	"cmp"
	"fmt"

	"suffrage/snapshots"
)

// doubt returns that of the newest snapshot, or of a bundle that was sent of it.
func (w *Worker) doubt() snapshots.Doubt {
	if w.state.Snapshot == nil {
		return ""
	}
	doubt, name := w.state.Snapshot.Doubt, w.bundleName()
	for _, r := range w.state.Copies {
		if r.Name == name && r.Intact {
			doubt = cmp.Or(doubt, r.Doubt)
		}
	}
	return doubt
}

// isSuspect reports whether the newest backup cannot be proven. There has to be a snapshot.
func (w *Worker) isSuspect() bool { return w.doubt() != "" || w.state.Snapshot.NoQuorum }

// explainSuspicion says why the newest backup is suspect, and what to do.
func (w *Worker) explainSuspicion() string {
	doubt, voter := w.doubt(), w.state.Snapshot.Host
	next := "check the data of " + voter + " (docs/reference/refusals.md#data-differs)"
	switch doubt {
	case "":
		return voter + " had no quorum, so the newest bundle may have old data"
	case snapshots.NoToken:
		next = w.TokenAdvice
	}
	return fmt.Sprintf("the newest backup is not proven, because %s: %s", doubt.Reason(), next)
}
