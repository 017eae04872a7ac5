package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/router"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"

	"suffrage/internal/secret"
	"suffrage/internal/text"
)

const (
	// sendTimeout is ours, because shoutrrr takes no context, and has no timeout for webhooks, Telegram or an open
	// SMTP connection.
	sendTimeout = 30 * time.Second
	// maxRunning bounds the attempts that hang after their timeout. They end when the server closes the connection.
	maxRunning = 8
)

// Service sends to one URL, one message at a time. Its errors never contain the URL.
type Service struct {
	url     secret.Value
	ready   types.Service // kept while it works, because each new one logs in to Matrix
	running atomic.Int32
}

// NewService does not connect yet.
func NewService(u secret.Value) *Service { return &Service{url: u} }

// Name returns the kind of the service, such as "ntfy", or "unknown".
func (s *Service) Name() string {
	scheme, _, _ := strings.Cut(strings.ToLower(s.url.Reveal()), "://")
	if scheme, _, _ = strings.Cut(scheme, "+"); slices.Contains(serviceNames(), scheme) {
		return scheme
	}
	return "unknown"
}

// serviceNames leaves out the service that only logs.
func serviceNames() []string {
	names := slices.Sorted(slices.Values(new(router.ServiceRouter).ListServices()))
	return slices.DeleteFunc(names, func(name string) bool { return name == "logger" })
}

// Check finds the mistakes in the URL that show without a connection.
func (s *Service) Check() error {
	return s.guard(func() error {
		service, u, err := s.locate()
		if err != nil || s.Name() == "matrix" { // it would log in
			return err
		}
		return service.Initialize(u, nil)
	})
}

// recipientKeys are the parameters that take a list, by service.
var recipientKeys = map[string][]string{"smtp": {"to", "toaddresses"}, "telegram": {"chats", "channels"}, "matrix": {"room", "rooms"}}

// locate does not use the router's Locate, which hides why a URL is wrong.
func (s *Service) locate() (types.Service, *url.URL, error) {
	if s.Name() == "unknown" {
		return nil, nil, fmt.Errorf("it names no service: put generic+ before the address of a webhook, or begin with one of: %s", strings.Join(serviceNames(), ", "))
	}
	u, err := url.Parse(s.url.Reveal())
	if err != nil {
		return nil, nil, errors.New("it is no URL: write special characters as %XX")
	}
	for key, values := range u.Query() { // if one of them failed, each retry would reach the others again
		if slices.Contains(recipientKeys[s.Name()], strings.ToLower(key)) && strings.Contains(strings.Join(values, ","), ",") {
			return nil, nil, errors.New("it has several recipients: give each its own URL")
		}
	}
	service, err := new(router.ServiceRouter).NewService(s.Name())
	if custom, is := service.(types.CustomURLService); is && u.Scheme != s.Name() {
		u, err = custom.GetConfigURLFromCustom(u)
	}
	return service, u, err
}

// Send delivers a message. After a timeout it may still arrive.
func (s *Service) Send(ctx context.Context, m Message) error {
	if s.running.Load() >= maxRunning {
		return fmt.Errorf("the server has left %d connections without an answer", maxRunning)
	}
	service, done := s.ready, make(chan error, 1)
	s.ready = nil // an attempt that hangs keeps it
	s.running.Add(1)
	go func() {
		defer s.running.Add(-1)
		done <- s.guard(func() (err error) {
			if service == nil {
				if service, err = s.connect(); err != nil {
					return err
				}
			}
			resetNtfy(service)
			return service.Send(s.format(m))
		})
	}()
	select {
	case err := <-done:
		if err == nil {
			s.ready = service
		}
		return err
	case <-time.After(sendTimeout):
		return fmt.Errorf("the server did not answer within %s", sendTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Service) connect() (types.Service, error) {
	service, u, err := s.locate()
	if err == nil {
		err = service.Initialize(u, nil)
	}
	if err != nil {
		return nil, err
	}
	return service, nil
}

// resetNtfy gives ntfy a new client. Its own adds each message's title to those before, and never closes a connection.
func resetNtfy(service types.Service) {
	if n, is := service.(*ntfy.Service); is {
		n.SetHTTPClient(&http.Client{Timeout: sendTimeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: n.Config.DisableTLSVerification}}})
	}
}

// format makes the title the first line for services that may drop or refuse one.
func (s *Service) format(m Message) (string, *types.Params) {
	switch s.Name() {
	case "ntfy", "smtp", "gotify", "pushover":
		return m.body, &types.Params{types.TitleKey: m.title}
	case "generic": // its JSON has a title, and its plain text has none
		return m.title + "\n" + m.body, &types.Params{types.TitleKey: m.title}
	}
	return m.title + "\n" + m.body, &types.Params{}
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
	hidden := secret.Secrets{Notify: []secret.Value{s.url}}.Redact(quoted.ReplaceAllString(err.Error(), "[hidden]"))
	return errors.New(text.Clip(text.Line(hidden), 300))
}
