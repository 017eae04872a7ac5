package writehold

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"suffrage/internal/base/poll"
)

// beginWithin is how long the unit waits for the other voters to get ready.
const beginWithin = 20 * time.Second

// answer is what the unit says once it is ready, and again once it holds.
type answer struct {
	Limit time.Duration `json:"limit,omitempty"`
	Error string        `json:"error,omitempty"`
}

// Serve makes one hold for the agent at the other end of the connection. Any byte begins the hold, and the end of the connection
// ends it. Serve returns how long it has held, after it has waited for that time again.
func Serve(ctx context.Context, agent net.Conn) (held time.Duration, err error) {
	defer context.AfterFunc(ctx, func() { agent.Close() })()
	held, err = holdOnce(agent)
	if err != nil {
		err = errors.Join(err, json.NewEncoder(agent).Encode(answer{Error: err.Error()}))
	}
	poll.Sleep(ctx, held) // TCP needs that long to send what was held
	return held, err
}

func holdOnce(agent net.Conn) (held time.Duration, err error) {
	roundTrip, err := slowestPeer()
	if err != nil {
		return 0, err
	}
	limit, err := limitFor(roundTrip)
	if err != nil {
		return 0, err
	}
	t, err := createTable()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, t.remove()) }()

	if answerAndWait(agent, limit, beginWithin) != nil {
		return 0, nil // the move has gone on without this host
	}
	if err := t.hold(limit); err != nil {
		return 0, err
	}
	began := time.Now()
	_ = answerAndWait(agent, limit, limit) // the hold also ends after an error
	return min(time.Since(began), limit), nil
}

// answerAndWait answers the agent, and waits for its next byte.
func answerAndWait(agent net.Conn, limit, patience time.Duration) error {
	if err := errors.Join(agent.SetDeadline(time.Now().Add(patience)), json.NewEncoder(agent).Encode(answer{Limit: limit})); err != nil {
		return fmt.Errorf("answer the agent: %w", err)
	}
	_, err := io.ReadFull(agent, make([]byte, 1))
	return err
}
