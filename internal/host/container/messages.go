package container

import (
	"cmp"
	"os"
	"regexp"
	"strings"
)

// Exec is what the owner types before a command, to run it in Suffrage's container.
const Exec = "docker compose exec suffrage"

// Commands are the words that can follow "suffrage" in a command line. They tell a command from a sentence.
var Commands = strings.Fields(`address agent authority clear-quarantine client cluster config container controller db decide demo
	explain history host identity init join lead leave man member mode notify observe operations pause plan qualify regrade
	remove-dead replay report resume rollout snapshot standby status swap target top version versions`)

const (
	// wordStart keeps paths and names such as localhost/suffrage as they are.
	wordStart = `(^|[\s("'])`
	sudo      = `(?:sudo\s+(?:-u\s+suffrage\s+)?)?`
	// Other units, such as suffrage-member, exist only on hosts with systemd.
	ownUnit = `suffrage-(?:agent|controller|authority)(?:\.service)?`
	k3sUnit = `(?:'k3s\*'|k3s(?:-agent)?(?:\.service)?)`
	verb    = `(start|stop|restart|enable|disable)`
	showLog = sudo + `(?:journalctl\s+-u|systemctl\s+status)\s+`
)

// translations lead from commands for systemd to commands for Docker. K3S stands for K3s's service. A message
// may be wrapped, so any white space separates words.
var translations = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(wordStart + `(?:` + Exec + ` )?` + sudo + `suffrage\s+(` + strings.Join(Commands, "|") + `)\b`), "${1}" + Exec + " suffrage $2"},
	{regexp.MustCompile(sudo + `systemctl\s+` + verb + `\s+(?:--no-block\s+)?((?:--now\s+)?(?:` + ownUnit + `|` + k3sUnit + `))`), Exec + " suffrage container service $1 $2"},
	{regexp.MustCompile(showLog + ownUnit), "docker compose logs suffrage"},
	{regexp.MustCompile(showLog + k3sUnit), "docker compose logs K3S"},
	{regexp.MustCompile(sudo + `systemctl\s+daemon-reload(?:\s+\(K3s\s+need\s+not\s+restart\))?`), "docker compose up -d (this restarts K3s)"},
	// Suffrage's image has no such programs, and K3s's container has the same volumes.
	{regexp.MustCompile(`sudo\s+(chmod|chown|cp|k3s|kubectl|mkdir|mv|rm)\s`), "docker compose exec K3S $1 "},
}

// Translate rewrites the commands in a message, so that the owner can paste them in the folder of the Compose file.
// All messages are written for hosts with systemd. Outside a container it changes nothing.
func Translate(message string) string {
	if !Inside() {
		return message
	}
	k3s := cmp.Or(os.Getenv(serviceVariable), "k3s")
	for _, t := range translations {
		message = t.from.ReplaceAllString(message, strings.Replace(t.to, "K3S", k3s, 1))
	}
	return message
}

// otherHost finds advice that is for another host. That host may have systemd.
var otherHost = regexp.MustCompile(`\bthere\b[^.]*\bdocker compose |\b[Oo]n (?:a|an\w+|each|every|the other) [^.]*\bdocker compose |\bon \S+: docker compose |suffrage join `)

// OtherHostNote returns a note for a translated message that has a command for another host, and otherwise "".
func OtherHostNote(translated string) string {
	if !strings.Contains(translated, "docker compose ") || !otherHost.MatchString(translated) {
		return ""
	}
	return "note: on a host with systemd, type sudo in place of '" + Exec + "'.\nFor logs and services there, see docs/2-install/docker.md#commands."
}
