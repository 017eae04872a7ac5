package notify

import (
	"fmt"
	"regexp"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// A message stays below the 2000 characters that some chats allow.
const maxTitle, maxText = 120, 600

// Message is what a service gets. Only this package makes one, so all its text is harmless.
type Message struct{ title, body string }

// String returns the title as the first line of the text.
func (m Message) String() string { return m.title + "\n" + m.body }

// newMessage cleans the text here, because it may come from another host's ledger.
func newMessage(title string, lines ...string) Message {
	var body []string
	for _, line := range lines {
		if line != "" {
			body = append(body, plain(line))
		}
	}
	return Message{"Suffrage: " + headerSafe(title), strings.Join(body, "\n")}
}

// TestMessage returns the message of `suffrage notify test`.
func TestMessage(host string) Message {
	return newMessage("test from "+host, "Notifications from "+host+" arrive here.", fmt.Sprintf("Next: %s", advice.Sudo("suffrage status")))
}

func (e Entry) message(host string, step Step) Message {
	title, when, doubt := e.Title, "", ""
	switch {
	case e.isOpen() && e.Repeats > 0:
		when = fmt.Sprintf("Again, since %s. It counts as resolved after %s without it.", text.UTCMinute(e.Began), text.Count(int(step.quietFor(e).Minutes()), "minute"))
	case e.isOpen():
		when = "Since " + text.UTCMinute(e.Began) + "."
	case !e.Ended.IsZero():
		title, when = "resolved: "+title, fmt.Sprintf("It lasted from %s to %s.", text.UTCMinute(e.Began), text.UTCMinute(e.Ended))
	}
	if e.Unconfirmed {
		doubt = host + " reaches no other host, so the cause may also be its own network."
	}
	return newMessage(title, e.TextAdvice.Or(e.Text).String(), when, doubt, "Next: "+e.NextAdvice.Or(e.Next).String(), "Sent by "+host+".")
}

// markup replaces what HTML, Markdown and chats act on: tags, links, code, emphasis and mentions. Escapes would not do,
// because each service has its own, and a webhook may lead to any of them.
var markup = strings.NewReplacer("<", "‹", ">", "›", "[", "(", "]", ")", "`", "'", "*", "∗", "@", "＠", `\`, "⧵",
	"__", "＿＿", "~~", "～～", "||", "‖", "&#", "＆#")

// changedArgument matches a unit or an IPv6 endpoint that markup has changed. It has to stay as it was, or its command fails.
var changedArgument = regexp.MustCompile(`journalctl -u (?:'k3s∗'|[\w-]*\w＠[\w-]+)|--endpoints 'https?://\([0-9a-f:]+\):\d+'`)

// massMention matches what some chats act on even in the middle of a word.
var massMention = regexp.MustCompile(`(?i)＠(?:everyone|here)`)

// plain returns one line that every service shows as text.
func plain(s string) string {
	s = markup.Replace(text.Clip(text.Line(s), maxText+len("Next: …")))
	return changedArgument.ReplaceAllStringFunc(s, func(command string) string {
		if massMention.MatchString(command) {
			return command
		}
		return strings.NewReplacer("∗", "*", "＠", "@", "(", "[", ")", "]").Replace(command)
	})
}

// headerSafe leaves only ASCII without markup, because shoutrrr copies a title into headers as it is.
func headerSafe(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune(" .,:-", r) {
			return r
		}
		return ' '
	}, strings.ReplaceAll(text.Cut(s, maxTitle), "→", "to"))
}
