package writehold

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"
)

// Socket is where systemd listens for the unit.
const Socket = "/run/suffrage-hold.sock"

// Hold is one hold of the unit.
type Hold struct {
	// Limit is how long it can last.
	Limit time.Duration

	unit    net.Conn
	answers *json.Decoder
}

// Prepare starts the unit, and waits until it is ready. Nothing is held yet. The hold ends with the context.
func Prepare(ctx context.Context, socket string) (*Hold, error) {
	unit, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, fmt.Errorf("suffrage-hold.service is masked or not installed: %w", err)
	}
	context.AfterFunc(ctx, func() { unit.Close() })
	h := &Hold{unit: unit, answers: json.NewDecoder(unit)}
	return h, h.readAnswer()
}

// Begin returns once the kernel holds.
func (h *Hold) Begin() error {
	if _, err := h.unit.Write([]byte{'\n'}); err != nil {
		return fmt.Errorf("suffrage-hold.service has ended: %w", err)
	}
	return h.readAnswer()
}

func (h *Hold) readAnswer() error {
	var a answer
	if err := h.answers.Decode(&a); err != nil {
		return fmt.Errorf("suffrage-hold.service does not answer: %w", err)
	}
	if a.Error != "" {
		return errors.New(a.Error)
	}
	h.Limit = a.Limit
	return nil
}
