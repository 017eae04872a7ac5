package page

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/rules/request"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

const (
	// maxRecentRequests is small, because a browser asks every two seconds.
	maxRecentRequests = 20
	// maxNewestRequests are shown below a confirmation that was sent again.
	maxNewestRequests = 3
)

// requestList has the newest entries of the history. Err says why some or all are missing.
type requestList struct {
	Entries []etcd.HistoryEntry
	HasMore bool
	Err     error
}

func (s *server) readRequests(ctx context.Context, limit int) requestList {
	if s.Requests == nil {
		return requestList{}
	}
	entries, err := s.Requests(ctx, limit+1)
	return requestList{Entries: entries[:min(len(entries), limit)], HasMore: len(entries) > limit, Err: err}
}

// readRecentRequests is for a live page, which must not wait for a timeout.
func (s *server) readRecentRequests(ctx context.Context, state fleet.State) requestList {
	if s.Requests != nil && state.Inputs.View.QuorumState() != membership.QuorumServing {
		return requestList{Err: errors.New("etcd does not answer")}
	}
	return s.readRequests(ctx, maxRecentRequests)
}

// serveHistory shows all entries that etcd keeps.
func (s *server) serveHistory(w http.ResponseWriter, r *http.Request) {
	list := s.readRequests(r.Context(), etcd.MaxLogEntries)
	s.render(w, http.StatusOK, shown{Model: Model{Host: s.Host, now: time.Now()}, Page: "history", Title: "history", Requests: list})
}

// droppedRequest is a request that has ended without an operation.
type droppedRequest struct {
	etcd.LogEntry
	Title   string
	Expired bool // otherwise it was refused
}

// droppedTime is how long the first page tells of such a request.
const droppedTime = time.Hour

// findDropped returns the newest dropped request, unless it is old, or another request or an operation has followed it.
func findDropped(newestFirst []etcd.HistoryEntry, m Model) *droppedRequest {
	for _, e := range newestFirst {
		isLater := func(op membership.Operation) bool { return op.Begun.After(e.At) }
		if m.Request != nil || m.now.Sub(e.At) > droppedTime || slices.ContainsFunc(m.Operations, isLater) {
			break
		}
		for _, outcome := range []request.Outcome{request.Refused, request.Expired} {
			if title, ok := e.EndsRequest(outcome); ok {
				return &droppedRequest{e.LogEntry, title, outcome == request.Expired}
			}
		}
	}
	return nil
}
