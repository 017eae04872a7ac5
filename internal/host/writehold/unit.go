package writehold

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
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
// ends it. Afterwards Serve waits for as long as it has held. It only logs an error, because the leader moves without a hold too.
func Serve(ctx context.Context, agent net.Conn, log *slog.Logger) {
	defer agent.Close()
	defer context.AfterFunc(ctx, func() { agent.Close() })()
	switch held, err := holdOnce(agent); {
	case err != nil:
		_ = json.NewEncoder(agent).Encode(answer{Error: err.Error()}) // the agent may be gone
		log.Warn("this host's writes are not held while the leader moves", "err", err)
	case held > 0:
		log.Info("held this host's writes for a leader move", "ms", held.Milliseconds())
		poll.Sleep(ctx, held) // TCP needs that long to send what was held
	}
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
