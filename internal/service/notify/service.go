package notify

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/host/secret"
)

const (
	// sendTimeout bounds one message. Shoutrrr takes no context, and has no timeout for an open SMTP connection.
	sendTimeout = 30 * time.Second
	// maxRunning bounds the attempts that hang after their timeout. They end when the server closes the connection.
	maxRunning = 8
)

// Service sends to one URL, one message at a time. Its errors never contain the URL.
type Service struct {
	url     secret.Value
	ready   sendFunc // kept while it works, because each new one logs in to Matrix
	running atomic.Int32
}

// NewService does not connect yet.
func NewService(u secret.Value) *Service { return &Service{url: u} }

// Name returns the kind of the service, such as "ntfy", or "unknown".
func (s *Service) Name() string {
	if strings.HasPrefix(s.url.Reveal(), "teams:?") { // as shoutrrr's URL builder writes a workflow
		return "teams"
	}
	scheme, _, _ := strings.Cut(strings.ToLower(s.url.Reveal()), "://")
	if scheme, _, _ = strings.Cut(scheme, "+"); slices.Contains(serviceNames(), scheme) {
		return scheme
	}
	return "unknown"
}

// Check finds the mistakes in the URL that show without a connection.
func (s *Service) Check() error {
	return s.guard(func() error {
		_, err := s.open()
		return err
	})
}

// recipientKeys are the parameters that take a list, by service.
var recipientKeys = map[string][]string{"smtp": {"to", "toaddresses"}, "telegram": {"chats", "channels"}, "matrix": {"room", "rooms"}}

// open reads the URL. It does not connect.
func (s *Service) open() (sendFunc, error) {
	if s.Name() == "unknown" {
		return nil, fmt.Errorf("it names no service: put generic+ before the address of a webhook, or begin with one of: %s", strings.Join(serviceNames(), ", "))
	}
	u, err := url.Parse(s.url.Reveal())
	if err != nil {
		return nil, errors.New("it is no URL: write special characters as %XX")
	}
	for key, values := range u.Query() { // if one of them failed, each retry would reach the others again
		if slices.Contains(recipientKeys[s.Name()], strings.ToLower(key)) && strings.Contains(strings.Join(values, ","), ",") {
			return nil, errors.New("it has several recipients: give each its own URL")
		}
	}
	return newSendFunc(s.Name(), u)
}

// Send returns nil only if the service has taken the message. After a timeout the message may still arrive.
func (s *Service) Send(ctx context.Context, m Message) error {
	if s.running.Load() >= maxRunning {
		return fmt.Errorf("the server has left %d connections without an answer", maxRunning)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, sendTimeout, fmt.Errorf("the server did not answer within %s", sendTimeout))
	defer cancel()
	send, done := s.ready, make(chan error, 1)
	s.ready = nil // an attempt that hangs keeps it
	s.running.Add(1)
	go func() {
		defer s.running.Add(-1)
		done <- s.guard(func() (err error) {
			if send == nil {
				if send, err = s.open(); err != nil {
					return err
				}
			}
			return send(ctx, m)
		})
	}()
	select {
	case err := <-done:
		if err == nil {
			s.ready = send
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// quoted matches what may be a part of a URL in an error, however short: quotations, URLs and e-mail addresses.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S*(?:://|@)\S*`)

// guard calls shoutrrr. It hides the URL in errors, and keeps a panic from ending the agent.
func (s *Service) guard(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the library for this service cannot handle the URL")
		}
	}()
	if err = call(); err == nil || s.Name() == "unknown" {
		return err
	}
	return hideURL(s.url, err)
}

// hideURL returns an error's text in one line, without any part of the URL.
func hideURL(u secret.Value, err error) error {
	hidden := secret.Secrets{Notify: []secret.Value{u}}.Redact(quoted.ReplaceAllString(err.Error(), "[hidden]"))
	return errors.New(text.Clip(text.Line(hidden), 300))
}
