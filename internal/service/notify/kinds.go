package notify

import (
	"maps"
	"net/url"
	"slices"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/googlechat"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/lark"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/mattermost"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/rocketchat"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/signal"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/wecom"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/zulip"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/incident/opsgenie"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/incident/pagerduty"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/bark"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/gotify"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ifttt"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/join"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushbullet"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushover"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/specialized/generic"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/specialized/notifiarr"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// ownServices send without shoutrrr, by the scheme of their URLs.
var ownServices = map[string]func(*url.URL) (sendFunc, error){"matrix": newMatrix, "teams": newTeams}

// shoutrrrServices returns new services, by the scheme of their URLs. Shoutrrr has more, but we do not know how those
// confirm a message.
func shoutrrrServices() map[string]types.Service {
	return map[string]types.Service{
		"bark":       new(bark.Service),
		"discord":    new(discord.Service),
		"generic":    new(generic.Service),
		"googlechat": new(googlechat.Service),
		"gotify":     new(gotify.Service),
		"hangouts":   new(googlechat.Service),
		"ifttt":      new(ifttt.Service),
		"join":       new(join.Service),
		"lark":       new(lark.Service),
		"mattermost": new(mattermost.Service),
		"notifiarr":  new(notifiarr.Service),
		"ntfy":       new(ntfy.Service),
		"opsgenie":   new(opsgenie.Service),
		"pagerduty":  new(pagerduty.Service),
		"pushbullet": new(pushbullet.Service),
		"pushover":   new(pushover.Service),
		"rocketchat": new(rocketchat.Service),
		"signal":     new(signal.Service),
		"slack":      new(slack.Service),
		"smtp":       new(smtp.Service),
		"telegram":   new(telegram.Service),
		"wecom":      new(wecom.Service),
		"zulip":      new(zulip.Service),
	}
}

func serviceNames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(ownServices)), maps.Keys(shoutrrrServices()))
	slices.Sort(names)
	return names
}
