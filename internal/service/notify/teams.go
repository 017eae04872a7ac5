package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// newTeams sends to a workflow or to a connector. Shoutrrr knows no connectors, and no pasted address.
func newTeams(u *url.URL) (sendFunc, error) {
	if address := workflowAddress(u); address != "" {
		return func(ctx context.Context, m Message) error {
			_, err := postJSON(address, adaptiveCard(m)).send(ctx, reportsNoError)
			return err
		}, nil
	}
	address := connectorAddress(u)
	if !connectorPattern.MatchString(address) {
		return nil, errors.New("it names no webhook of Teams: put teams+ before the address of the workflow")
	}
	return func(ctx context.Context, m Message) error {
		_, err := postJSON(address, messageCard(m, u.Query())).send(ctx, connectorReceipt)
		return err
	}, nil
}

// workflowAddress returns the address of the Teams workflow in teams+ADDRESS or teams://?host=ADDRESS, or "".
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

var connectorPattern = regexp.MustCompile(`^https://[\w-]+\.webhook\.office\.com/webhookb2/[^/]+@[^/]+/IncomingWebhook(/[^/]+){3}$`)

// connectorAddress returns the address in teams+ADDRESS, or in teams://GROUP@TENANT/ID/OWNER/EXTRA?host=HOST.
func connectorAddress(u *url.URL) string {
	host, path := option(u.Query(), "host"), strings.TrimSuffix(u.Path, "/")
	if u.Scheme == "teams" {
		return fmt.Sprintf("https://%s/webhookb2/%s@%s/IncomingWebhook%s", host, u.User.Username(), u.Hostname(), path)
	}
	return "https://" + cmp.Or(host, u.Host) + path
}

// messageCard is the payload that a connector expects.
func messageCard(m Message, query url.Values) any {
	var sections []map[string]string
	for line := range strings.SplitSeq(m.String(), "\n") {
		sections = append(sections, map[string]string{"text": line})
	}
	card := map[string]any{"@type": "MessageCard", "@context": "http://schema.org/extensions", "markdown": true,
		"summary": m.title, "sections": sections}
	for key, field := range map[string]string{"title": "title", "color": "themeColor"} {
		if value := option(query, key); value != "" {
			card[field] = value
		}
	}
	return card
}

// option returns a parameter of a URL. Its key may be in any case, as for all other services.
func option(query url.Values, key string) string {
	for k := range query {
		if strings.EqualFold(k, key) {
			return query.Get(k)
		}
	}
	return ""
}
