package host

import (
	"context"
	"errors"
	"time"
)

// Envelope is what the agent knows about an order that it has received.
type Envelope struct {
	// Sender is the host whose key sent the order.
	Sender string
	// Expired reports whether the order's deadline has passed. That does not end the order's context: a stop
	// or a start that has begun must finish. A context's own deadline would also stand still while the machine
	// sleeps.
	Expired func() bool
	// Left is the time until that deadline. It may be nil.
	Left func() time.Duration
}

type envelopeKey struct{}

// WithEnvelope returns a context that carries an order's sender and deadline.
func WithEnvelope(ctx context.Context, e Envelope) context.Context {
	return context.WithValue(ctx, envelopeKey{}, e)
}

// envelopeOf returns the sender and deadline of the context's order, or a zero Envelope.
func envelopeOf(ctx context.Context) Envelope {
	e, _ := ctx.Value(envelopeKey{}).(Envelope)
	return e
}

// TimeLeft returns the time until the deadline of the context's order, if it has one.
func TimeLeft(ctx context.Context) (left time.Duration, known bool) {
	if e := envelopeOf(ctx); e.Left != nil {
		return e.Left(), true
	}
	return 0, false
}

var errDeadline = errors.New("its deadline has passed, because this host or its network was too slow; its sender decides again")

// checkDeadline returns an error if the order's deadline has passed. Call it right before each change that the
// sender may no longer expect. outcome is Refused if the order has changed nothing so far, and otherwise Failed.
func checkDeadline(ctx context.Context, outcome Outcome) error {
	if expired := envelopeOf(ctx).Expired; expired != nil && expired() {
		return &codedError{outcome, LateOrder, errDeadline}
	}
	return nil
}
