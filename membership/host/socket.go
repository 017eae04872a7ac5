package host

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"suffrage/internal/base/strict"
)

const (
	// maxMessage bounds a message over the socket, in bytes.
	maxMessage = 16 << 10
	// unitTimeout limits one call to a unit. A stop takes the longest.
	unitTimeout = 2 * time.Minute
)

// Socket is a Unit that is controlled through the Unix socket at this path. Any user who can open the socket can
// start and stop the member, so keep it in a directory of mode 0700.
type Socket string

// One request and one reply, each a line of JSON, per connection.
type (
	request struct {
		Do string `json:"do"` // start, stop, restart, state
	}
	reply struct {
		Running bool `json:"running"`
		Starts  int  `json:"starts"`
		// Fenced is a start that was refused, Error what else went wrong.
		Fenced bool   `json:"fenced,omitempty"`
		Error  string `json:"error,omitempty"`
	}
)

// Start asks the unit behind the socket to start the member.
func (s Socket) Start(ctx context.Context) error { _, err := s.sendRequest(ctx, "start"); return err }

// Stop asks the unit behind the socket to stop the member.
func (s Socket) Stop(ctx context.Context) error { _, err := s.sendRequest(ctx, "stop"); return err }

// StartAgain asks the unit behind the socket to restart the member. That unit must be a Restarter.
func (s Socket) StartAgain(ctx context.Context) error {
	_, err := s.sendRequest(ctx, "restart")
	return err
}

// State asks the unit behind the socket whether the member runs, and how often it has started.
func (s Socket) State(ctx context.Context) (UnitState, error) {
	r, err := s.sendRequest(ctx, "state")
	return UnitState{Running: r.Running, Starts: r.Starts}, err
}

// sendRequest sends one request over a new connection, and returns the reply or the unit's error.
func (s Socket) sendRequest(ctx context.Context, do string) (r reply, err error) {
	fail := func(err error) (reply, error) { return r, fmt.Errorf("host: %s over %s: %w", do, string(s), err) }
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", string(s))
	if err != nil {
		return fail(fmt.Errorf("%w: is the service that runs the member started (agent.unit)?", err))
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := json.NewEncoder(conn).Encode(request{do}); err != nil {
		return fail(err)
	}
	if err := readMessage(conn, &r); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fail(err)
	}
	switch {
	case r.Fenced:
		return fail(fmt.Errorf("%w: %s", ErrFenced, r.Error))
	case r.Error != "":
		return fail(errors.New(r.Error))
	}
	return r, nil
}

// readMessage reads one line of JSON.
func readMessage(r io.Reader, v any) error {
	line, err := bufio.NewReader(io.LimitReader(r, maxMessage)).ReadBytes('\n')
	if err != nil {
		return err
	}
	return strict.JSON(line, maxMessage, v)
}

// ServeUnit lets clients of type Socket control a Unit through a listener, until the context ends.
func ServeUnit(ctx context.Context, l net.Listener, u Unit) error {
	limited := netutil.LimitListener(l, 8)
	stop := context.AfterFunc(ctx, func() { limited.Close() })
	defer stop()
	var serving sync.WaitGroup
	defer serving.Wait()
	for {
		conn, err := limited.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("host: serve the unit: %w", err)
		}
		serving.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(ctx, func() { conn.Close() })
			defer stop()
			serveRequest(ctx, conn, u)
		})
	}
}

// serveRequest reads one request, applies it to the unit, and replies with the unit's state. A client that does
// not wait misses the reply.
func serveRequest(ctx context.Context, conn net.Conn, u Unit) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	var q request
	if err := readMessage(conn, &q); err != nil {
		return
	}
	var r reply
	var err error
	switch q.Do {
	case "start":
		err = u.Start(ctx)
	case "stop":
		err = u.Stop(ctx)
	case "restart":
		restarter, can := u.(Restarter)
		if !can {
			err = errors.New("it can start and stop, and not restart as one thing")
			break
		}
		err = restarter.StartAgain(ctx)
	case "state":
	default:
		err = fmt.Errorf("%.40q: it can start, stop, restart and tell the state", q.Do)
	}
	if err == nil {
		var s UnitState
		s, err = u.State(ctx)
		r.Running, r.Starts = s.Running, s.Starts
	}
	if err != nil {
		r.Fenced, r.Error = errors.Is(err, ErrFenced), err.Error()
		if len(r.Error) > maxMessage/4 {
			r.Error = r.Error[:maxMessage/4]
		}
	}
	_ = json.NewEncoder(conn).Encode(r)
}
