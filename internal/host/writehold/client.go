package writehold

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"
)

// Server is the process that makes a host's holds.
type Server struct {
	Name, Socket string
	// WhyAbsent follows the name if nobody listens at the socket.
	WhyAbsent string
}

// Unit is the Server of a host with systemd.
var Unit = Server{Name: "suffrage-hold.service", Socket: "/run/suffrage-hold.sock", WhyAbsent: "is masked or not installed"}

// Hold is one hold of a Server.
type Hold struct {
	// Limit is how long it can last.
	Limit time.Duration

	server  string
	conn    net.Conn
	answers *json.Decoder
}

// Prepare waits until the server is ready. Nothing is held yet. The hold ends with the context.
func (s Server) Prepare(ctx context.Context) (*Hold, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", s.Socket)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", s.Name, s.WhyAbsent, err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	h := &Hold{server: s.Name, conn: conn, answers: json.NewDecoder(conn)}
	return h, h.readAnswer()
}

// Begin returns once the kernel holds.
func (h *Hold) Begin() error {
	if _, err := h.conn.Write([]byte{'\n'}); err != nil {
		return fmt.Errorf("%s has ended: %w", h.server, err)
	}
	return h.readAnswer()
}

func (h *Hold) readAnswer() error {
	var a answer
	if err := h.answers.Decode(&a); err != nil {
		return fmt.Errorf("%s does not answer: %w", h.server, err)
	}
	if a.Error != "" {
		return errors.New(a.Error)
	}
	h.Limit = a.Limit
	return nil
}
