package notify

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/zulip"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/gotify"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushbullet"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// sendFunc delivers one message to one URL.
//
// Shoutrrr reads the URL and builds the requests. This package sends them, because shoutrrr follows a redirect to a
// login page and reports a success.
type sendFunc func(context.Context, Message) error

var errNoRecipient = errors.New("it names no recipient")

// newSendFunc does not connect. The name is one of serviceNames.
func newSendFunc(name string, u *url.URL) (send sendFunc, err error) {
	if own := ownServices[name]; own != nil {
		return own(u)
	}
	service := shoutrrrServices()[name]
	if custom, is := service.(types.CustomURLService); is && u.Scheme != name {
		u, err = custom.GetServiceURLFromCustom(u)
	}
	if err == nil {
		err = service.Initialize(u, nil)
	}
	if err != nil {
		return nil, err
	}
	if receipts[name] == nil { // e-mail, Lark and WeCom check the answer themselves
		return func(_ context.Context, m Message) error { return service.Send(format(name, m)) }, nil
	}
	return func(ctx context.Context, m Message) error {
		requests, err := buildRequests(name, service, m)
		if err == nil && len(requests) == 0 {
			return errNoRecipient
		}
		for _, r := range requests {
			if _, err := r.send(ctx, receiptOf(name, u.Hostname())); err != nil {
				return err
			}
		}
		return err
	}, nil
}

// format makes the title the first line for services that may drop or refuse one.
func format(service string, m Message) (string, *types.Params) {
	switch service {
	case "ntfy", "smtp", "pushover":
		return m.body, &types.Params{types.TitleKey: m.title}
	case "generic": // its JSON has a title, and its plain text has none
		return m.String(), &types.Params{types.TitleKey: m.title}
	}
	return m.String(), &types.Params{}
}

// buildRequests uses no network.
func buildRequests(name string, service types.Service, m Message) (requests []request, err error) {
	skipVerify := false
	switch s := service.(type) {
	case *gotify.Service:
		return gotifyRequests(*s.Config, m)
	case *pushbullet.Service:
		return pushbulletRequests(s.Config, m), nil
	case *zulip.Service:
		return zulipRequests(s.Config, m), nil
	case *ntfy.Service:
		skipVerify = s.Config.DisableTLSVerification
	}
	requests, err = record(name, service, m)
	for i := range requests {
		requests[i].skipVerify = skipVerify
		if name == "discord" { // otherwise it answers before it saves the message, and hides a failure
			requests[i].url = addQuery(requests[i].url, "wait=true")
		}
	}
	return requests, err
}

func addQuery(address, parameter string) string {
	if strings.Contains(address, "?") {
		return address + "&" + parameter
	}
	return address + "?" + parameter
}

// gotifyRequests leaves the token to the server. Shoutrrr's Send refuses a form that it does not know.
func gotifyRequests(c gotify.Config, m Message) ([]request, error) {
	c.Path = strings.TrimSuffix(c.Path, "/") // shoutrrr would double the slash
	address, err := new(gotify.DefaultURLBuilder).BuildURL(&c)
	if err != nil {
		return nil, err
	}
	date, _ := new(gotify.DefaultValidator).ValidateDate(c.Date) // shoutrrr leaves a wrong one out too
	c.Title = m.title
	r := postJSON(address, new(gotify.DefaultPayloadBuilder).PrepareRequest(m.body, &c, c.Extras, date))
	if c.UseHeader {
		r.header.Set("X-Gotify-Key", c.Token)
	}
	r.skipVerify = c.InsecureSkipVerify || c.DisableTLS
	return []request{r}, nil
}

func baseURL(disableTLS bool, host string) string {
	if disableTLS {
		return "http://" + host
	}
	return "https://" + host
}

// pushbulletRequests has the token. Shoutrrr's Send loses it when it gets another client.
func pushbulletRequests(c *pushbullet.Config, m Message) (requests []request) {
	for _, target := range c.Targets {
		push := pushbullet.NewNotePush(m.String(), c.Title)
		push.SetTarget(target)
		requests = append(requests, postJSON("https://api.pushbullet.com/v2/pushes", push).with("Access-Token", c.Token))
	}
	return requests
}

// zulipRequests uses the message type that every Zulip knows. Shoutrrr's Send needs Zulip 9, and first asks the server
// for its limits.
func zulipRequests(c *zulip.Config, m Message) []request {
	form := zulip.CreatePayload(c, m.String())
	if c.Type == "" {
		form.Set("type", "stream")
	}
	address := url.URL{Scheme: "https", User: url.UserPassword(c.BotMail, c.BotKey), Host: c.Host, Path: "/api/v1/messages"}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	return []request{{method: http.MethodPost, url: address.String(), header: header, body: []byte(form.Encode())}}
}
