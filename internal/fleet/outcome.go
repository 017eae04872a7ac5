package fleet

import (
	"context"
	"errors"
)

// OutcomeUnknownError means that a change got no answer. It may have been made, or may still be made.
// Read the state before you repeat it.
type OutcomeUnknownError struct{ error }

func (e OutcomeUnknownError) Unwrap() error { return e.error }

// ExplainWrite is Explain for a call that writes. It returns an OutcomeUnknownError if etcd was
// unavailable, or if the caller stopped waiting.
func (f *Client) ExplainWrite(err error) error {
	explained := f.Explain(err)
	if errors.As(explained, new(UnavailableError)) || errors.Is(err, context.Canceled) {
		return OutcomeUnknownError{explained}
	}
	return explained
}
