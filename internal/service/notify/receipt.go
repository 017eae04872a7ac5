package notify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// answer is what a server said to one request.
type answer struct {
	status int
	body   []byte
	fields map[string]any // nil unless the body is a JSON object
}

func newAnswer(status int, body []byte) answer {
	a := answer{status: status, body: bytes.TrimSpace(body)}
	_ = json.Unmarshal(a.body, &a.fields) // it need not be JSON
	return a
}

// field returns a value of the JSON object as text, or "".
func (a answer) field(key string) string {
	if a.fields[key] == nil {
		return ""
	}
	return fmt.Sprint(a.fields[key])
}

// receipt reports whether a 2xx answer is the one that a service gives after it has taken a message.
type receipt func(answer) bool

func hasField(key string) receipt { return func(a answer) bool { return a.field(key) != "" } }

func fieldIs(key, value string) receipt {
	return func(a answer) bool { return a.field(key) == value }
}

func saysOK(a answer) bool { return string(a.body) == "ok" }

func slackReceipt(a answer) bool { return saysOK(a) || a.field("ok") == "true" }

// connectorReceipt is the number of messages that a Teams connector has posted. Its errors have status 200 too.
func connectorReceipt(a answer) bool {
	n, _ := strconv.Atoi(string(a.body))
	return n > 0
}

// receipts are by the name of the service. Shoutrrr itself takes most 2xx and 3xx answers for a success.
var receipts = map[string]receipt{
	"bark":       fieldIs("code", "200"),
	"discord":    hasField("id"),
	"generic":    reportsNoError,
	"googlechat": hasField("name"),
	"gotify":     hasField("id"),
	"hangouts":   hasField("name"),
	"ifttt":      func(a answer) bool { return bytes.HasPrefix(a.body, []byte("Congratulations")) },
	"join":       fieldIs("success", "true"),
	"mattermost": saysOK,
	"notifiarr":  reportsNoError,
	"ntfy":       hasField("id"),
	"opsgenie":   hasField("requestId"),
	"pagerduty":  fieldIs("status", "success"),
	"pushbullet": hasField("iden"),
	"pushover": func(a answer) bool {
		return a.field("status") == "1" && !strings.Contains(a.field("info"), "no active devices")
	},
	"rocketchat": fieldIs("success", "true"),
	"signal":     func(a answer) bool { return a.status == http.StatusCreated },
	"slack":      slackReceipt,
	"telegram":   fieldIs("ok", "true"),
	"zulip":      fieldIs("result", "success"),
}

// webhookReceipts are for plain webhooks that lead to a known service, by its domain.
var webhookReceipts = map[string]receipt{
	"hooks.slack.com":    slackReceipt,
	"open.feishu.cn":     fieldIs("code", "0"),
	"open.larksuite.com": fieldIs("code", "0"),
	"webhook.office.com": connectorReceipt,
}

func receiptOf(service, host string) receipt {
	for domain, known := range webhookReceipts {
		if service == "generic" && strings.HasSuffix("."+host, "."+domain) {
			return known
		}
	}
	return receipts[service]
}

var pageTag = regexp.MustCompile(`(?i)<(?:!doctype html|html|body|form|meta|script)\b`)

// isPage reports whether the answer is for a browser. The content type cannot tell: PHP and Flask call "ok" HTML.
func (a answer) isPage() bool { return !json.Valid(a.body) && pageTag.Match(a.body) }

// reportsNoError is all that can be asked of a webhook, which has no fixed answer.
func reportsNoError(a answer) bool {
	isFailure := func(key string) bool {
		code, _ := strconv.Atoi(a.field(key))
		return code >= 400 && code < 600 || slices.Contains([]string{"false", "error", "fail", "failed", "failure"}, strings.ToLower(a.field(key)))
	}
	isSet := func(key string) bool {
		return !slices.Contains([]string{"", "0", "false", "[]", "map[]", "none", "ok", "success"}, strings.ToLower(a.field(key)))
	}
	return !a.isPage() && !bytes.HasPrefix(a.body, []byte("Webhook message delivery failed")) &&
		!slices.ContainsFunc([]string{"ok", "success", "status", "result", "code"}, isFailure) &&
		!slices.ContainsFunc([]string{"error", "errors", "errcode"}, isSet)
}

// heartbeatReceipt knows that healthchecks.io answers "OK (not found)" and "OK (rate limited)" with status 200.
func heartbeatReceipt(a answer) bool {
	return reportsNoError(a) && !bytes.HasPrefix(a.body, []byte("OK ("))
}

// reason returns the server's own words, if it has any.
func (a answer) reason() string {
	for _, key := range []string{"errorDescription", "description", "errorMessage", "errmsg", "error", "errors", "msg", "message", "info"} {
		if inner, is := a.fields[key].(map[string]any); is {
			return answer{fields: inner}.reason()
		}
		if said := a.field(key); said != "" {
			return said
		}
	}
	if json.Valid(a.body) || a.isPage() {
		return ""
	}
	return string(a.body)
}

// judge returns nil only if the service has taken the message.
func (a answer) judge(taken receipt) error {
	status := strings.TrimSpace(fmt.Sprint(a.status, " ", http.StatusText(a.status)))
	switch {
	case a.status/100 == 3:
		return fmt.Errorf("the server redirects (%s), so the message did not arrive: use the final address, or let it pass the proxy's login", status)
	case a.status/100 != 2:
		return errors.New(strings.TrimSuffix("the server answers "+status+": "+a.reason(), ": "))
	case taken(a):
		return nil
	case a.isPage():
		return errors.New("the server answers with a web page, so the message did not arrive: correct the address, or let it pass the proxy's login")
	}
	return fmt.Errorf("the server answers %s, but does not confirm the message: %s", status, cmp.Or(a.reason(), "check that the URL leads to this service"))
}
