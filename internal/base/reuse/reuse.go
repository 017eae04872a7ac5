// Package reuse lets a routine check keep its connections for its next run, because a TLS handshake costs more
// bytes than most checks.
//
// An open connection can hide a closed port. So a caller has to allow reuse in its context, and a check before a
// change never does.
package reuse

import (
	"context"
	"io"
	"sync"
)

type scopeKey struct{}

// scope has what was kept under one context of Allow.
type scope struct {
	mu   sync.Mutex
	kept map[any]io.Closer // nil after the end
}

// Allow returns a context in which calls may keep their connections. The function closes all that they have kept.
func Allow(ctx context.Context) (_ context.Context, closeAll func()) {
	s := &scope{kept: map[any]io.Closer{}}
	return context.WithValue(ctx, scopeKey{}, s), func() { s.replace(nil) }
}

// Release closes all that was kept in ctx, for a check that pauses.
func Release(ctx context.Context) {
	if s, ok := ctx.Value(scopeKey{}).(*scope); ok {
		s.replace(map[any]io.Closer{})
	}
}

func (s *scope) replace(next map[any]io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.kept {
		_ = c.Close() // it is idle
	}
	s.kept = next
}

// IsAllowed reports whether ctx comes from Allow.
func IsAllowed(ctx context.Context) bool { return ctx.Value(scopeKey{}) != nil }

// Take returns what was kept under a key, or nil. The caller closes it, or keeps it again.
func Take(ctx context.Context, key any) io.Closer {
	s, ok := ctx.Value(scopeKey{}).(*scope)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.kept[key]
	delete(s.kept, key)
	return c
}

// Keep stores c for the next Take, and closes what it replaces. If ctx allows no reuse, it closes c.
func Keep(ctx context.Context, key any, c io.Closer) {
	if s, ok := ctx.Value(scopeKey{}).(*scope); ok {
		s.mu.Lock()
		if s.kept != nil {
			c, s.kept[key] = s.kept[key], c
		}
		s.mu.Unlock()
	}
	if c != nil {
		_ = c.Close() // it is idle
	}
}
