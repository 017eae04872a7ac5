package control

import (
	"context"
	"log/slog"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// readBook reads the Entries of one round.
type readBook = func(context.Context) (Entries, error)

// watchingBook is a Book that can follow the Nodes with a watch, which takes far less traffic than a list in each round.
type watchingBook interface {
	// WatchNodes returns a Read whose Nodes may be out of date. reset ends the watch, so the next read lists them.
	WatchNodes(log *slog.Logger) (read readBook, reset func())
}

// routineReader chooses how a round without the Lease reads the Book. Such a round changes nothing.
type routineReader struct {
	fresh, watched readBook
	reset          func()

	clusterID string // of the last round
	hasFailed bool   // the last round could not read etcd or the Book
}

// newRoutineReader returns a reader for one run of the loop. Reset it after use.
func newRoutineReader(book Book, log *slog.Logger) *routineReader {
	r := &routineReader{fresh: book.Read, watched: book.Read, reset: func() {}}
	if b, ok := book.(watchingBook); ok {
		r.watched, r.reset = b.WatchNodes(log)
	}
	return r
}

// choose returns the watched read only while nothing is under way.
func (r *routineReader) choose(open *membership.Operation, last *rollout.Rollout) readBook {
	isRollingOut := last != nil && last.State == rollout.Running
	if open == nil && !isRollingOut && !r.hasFailed {
		return r.watched
	}

	r.reset()
	return r.fresh
}

// note takes the view of a round. A restore shows as an error or as another cluster, and no watch reports what it has undone.
func (r *routineReader) note(v membership.View) {
	isOtherCluster := r.clusterID != "" && v.ClusterID != r.clusterID
	if isOtherCluster {
		r.reset()
	}
	r.clusterID, r.hasFailed = v.ClusterID, v.Error != ""
}
