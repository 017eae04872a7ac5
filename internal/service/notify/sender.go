package notify

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/router"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/mattermost"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/rocketchat"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/signal"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/incident/pagerduty"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/gotify"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushbullet"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushover"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// sendFunc delivers one message to one URL.
//
// Shoutrrr reads the URL and builds the requests. This package sends them, because shoutrrr follows a redirect to a
// login page and reports a success.
type sendFunc func(context.Context, Message) error

var errNoRecipient = errors.New("it names no recipient")

// newSendFunc does not connect. It does not use the router's Locate, which hides why a URL is wrong.
func newSendFunc(name string, u *url.URL) (sendFunc, error) {
	if name == "matrix" {
		return newMatrix(u)
	}
	if address := workflowAddress(u); name == "teams" && address != "" {
		return func(ctx context.Context, m Message) error {
			_, err := postJSON(address, adaptiveCard(m)).send(ctx, reportsNoError)
			return err
		}, nil
	}
	service, err := new(router.ServiceRouter).NewService(name)
	if custom, is := service.(types.CustomURLService); is && u.Scheme != name {
		u, err = custom.GetConfigURLFromCustom(u)
	}
	if err == nil {
		err = service.Initialize(u, nil)
	}
	if err != nil {
		return nil, err
	}
	if receipts[name] == nil { // e-mail, Lark and WeCom take no other client, and check the answer themselves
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

// buildRequests uses no network. A service that has its own client gets the diverted one.
func buildRequests(name string, service types.Service, m Message) (requests []request, err error) {
	skipVerify := false
	switch s := service.(type) {
	case *gotify.Service:
		return gotifyRequests(*s.Config, m)
	case *signal.Service:
		return signalRequests(s.Config, m), nil
	case *slack.Service:
		return slackRequests(s.Config, m), nil
	case *pushbullet.Service:
		return pushbulletRequests(s.Config, m), nil
	case *ntfy.Service:
		s.SetHTTPClient(http.DefaultClient) // each time, or it adds the title to those before
		skipVerify = s.Config.DisableTLSVerification
	case *discord.Service:
		s.HTTPClient = http.DefaultClient
	case *mattermost.Service:
		s.GetHTTPClient().Transport = divertedTransport{}
	case *pagerduty.Service:
		s.SetHTTPClient(http.DefaultClient)
	case *pushover.Service:
		s.Client = http.DefaultClient
	case *rocketchat.Service:
		s.Client = http.DefaultClient
	}
	requests, err = record(func() error { return service.Send(format(name, m)) })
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

// gotifyRequests leaves the token to the server. Shoutrrr's Send refuses those of Gotify 3.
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

func signalRequests(c *signal.Config, m Message) []request {
	authorization := ""
	if c.Token != "" {
		authorization = "Bearer " + c.Token
	} else if c.User != "" {
		authorization = "Basic " + base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s:%s", c.User, c.Password))
	}
	payload := map[string]any{"message": m.String(), "number": c.Source, "recipients": c.Recipients}
	return []request{postJSON(baseURL(c.DisableTLS, net.JoinHostPort(c.Host, strconv.Itoa(c.Port)))+"/v2/send", payload).with("Authorization", authorization)}
}

func slackRequests(c *slack.Config, m Message) []request {
	payload := slack.CreateJSONPayload(c, m.String())
	if c.Token.IsAPIToken() {
		return []request{postJSON("https://slack.com/api/chat.postMessage", payload).with("Authorization", c.Token.Authorization())}
	}
	return []request{postJSON(c.Token.WebhookURL(), payload)}
}

func pushbulletRequests(c *pushbullet.Config, m Message) (requests []request) {
	for _, target := range c.Targets {
		push := pushbullet.NewNotePush(m.String(), c.Title)
		push.SetTarget(target)
		requests = append(requests, postJSON("https://api.pushbullet.com/v2/pushes", push).with("Access-Token", c.Token))
	}
	return requests
}

// workflowAddress returns the address of the Teams workflow in teams+ADDRESS or teams://?host=ADDRESS, or "".
// Shoutrrr's own service knows only connectors, which Microsoft has retired.
func workflowAddress(u *url.URL) string {
	address, pasted := strings.CutPrefix(u.String(), "teams+")
	if !pasted {
		address = u.Query().Get("host")
	}
	if !strings.Contains(address, "/workflows/") {
		return ""
	}
	return address
}

// adaptiveCard is the payload that Teams's workflows for webhooks expect.
func adaptiveCard(m Message) any {
	type object = map[string]any
	blocks := []object{{"type": "TextBlock", "text": m.title, "weight": "Bolder", "wrap": true}}
	for line := range strings.SplitSeq(m.body, "\n") {
		blocks = append(blocks, object{"type": "TextBlock", "text": line, "wrap": true})
	}
	card := object{"type": "AdaptiveCard", "version": "1.2", "body": blocks}
	return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
}
