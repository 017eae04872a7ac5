package backup

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"suffrage/internal/base/advice"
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

// isSuspect reports whether the newest backup cannot be proven.
func (w *Worker) isSuspect() bool { return w.doubt() != "" }

// explainSuspicion says why the newest backup is suspect, and what to do.
func (w *Worker) explainSuspicion() string {
	doubt, voter := w.doubt(), w.state.Snapshot.Host
	next := "check the data of " + voter + " (docs/reference/refusals.md#data-differs)"
	switch doubt {
	case snapshots.NoQuorum:
		next = fmt.Sprintf("when %s has a quorum again, run %s", voter, advice.Sudo("suffrage snapshot backup"))
	case snapshots.NoToken:
		next = w.TokenAdvice
	}
	return fmt.Sprintf("the newest backup is not proven, because %s: %s", doubt.Reason(), next)
}

// hashOwnKeys answers a host that compares its snapshot with this host's voter. The requests take turns, because each reads
// the whole database.
func (w *Worker) hashOwnKeys(ctx context.Context, revision string) (string, error) {
	n, err := strconv.ParseInt(revision, 10, 64)
	if err != nil || n < 1 {
		return "", fmt.Errorf("%q is not a revision", revision)
	}
	if err := w.hashing.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer w.hashing.Release(1)
	return w.HashKeys(ctx, n)
}
