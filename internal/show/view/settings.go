package view

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

// HostSettings are the settings of one host.
type HostSettings struct {
	Host string `json:"host"`
	// Settings are null after an error.
	Settings *fitness.SettingsFacts `json:"settings"`
	// Error is why they are unknown.
	Error string `json:"error,omitempty"`
}

// hostSettingsOf returns what the agents report. Without agents only this host's settings are known.
func hostSettingsOf(cfg settings.Settings, v membership.View) (hosts []HostSettings) {
	if !v.HasAgents() && cfg.Values() != nil {
		return []HostSettings{{Host: cfg.Host, Settings: cfg.Facts(cfg)}}
	}
	for _, h := range v.Hosts {
		if h.Reachable {
			hosts = append(hosts, HostSettings{Host: h.Name, Settings: h.Facts.Settings})
		} else {
			hosts = append(hosts, HostSettings{Host: h.Name, Error: cmp.Or(h.Error, "its agent does not answer")})
		}
	}
	return hosts
}

// SettingsWarnings name differences between hosts, pending restarts, and hosts that cannot hold the virtual IP.
func SettingsWarnings(cfg settings.Settings, v membership.View) []string {
	hosts := hostSettingsOf(cfg, v)
	defaults := settings.Defaults(cfg.Distro())
	all := slices.Concat(differences(hosts, defaults), pendingRestarts(cfg, v, defaults), missingVirtualIP(v))
	for i, line := range all {
		all[i] = wrapWarning("settings: " + line)
	}
	return all
}

// wrapWarning breaks the first line of a warning. The lines after it have commands, which stay whole.
func wrapWarning(warning string) string {
	first, rest, _ := strings.Cut(warning, "\n")
	first = strings.ReplaceAll(text.Wrap(Width-len("warning: "), first, ""), "\n", "\n  ")
	return strings.TrimSpace(first + "\n" + rest)
}

// hostGroups collects the hosts of which the same is said. That is text from their agents.
type hostGroups map[string][]string

func (g hostGroups) add(said, host string) {
	said = text.Line(said)
	g[said] = append(g[said], host)
}

// lines formats each group with its hosts, and then with what is said.
func (g hostGroups) lines(format string) (out []string) {
	for _, said := range slices.Sorted(maps.Keys(g)) {
		out = append(out, fmt.Sprintf(format, strings.Join(g[said], ", "), said))
	}
	return out
}

// valueOn returns the value with which a host would start.
func valueOn(f *fitness.SettingsFacts, key string, defaults map[string]string) string {
	if own, set := f.Own[key]; set {
		return own
	}
	return cmp.Or(f.Fleet[key], defaults[key])
}

// differences names each key whose value is not the same on all hosts, or is not the fleet's.
func differences(hosts []HostSettings, defaults map[string]string) (out []string) {
	problems := hostGroups{}
	for _, h := range hosts {
		if h.Settings != nil {
			for _, p := range h.Settings.Problems {
				problems.add(p, h.Host)
			}
		}
	}
	for _, key := range settings.SharedKeys() {
		if line := difference(hosts, key, defaults); line != "" {
			out = append(out, line)
		}
	}
	return append(out, problems.lines("%s: %s")...)
}

func difference(hosts []HostSettings, key string, defaults map[string]string) string {
	values, fleet := hostGroups{}, ""
	var own []string
	for _, h := range hosts {
		if f := h.Settings; f != nil {
			value := valueOn(f, key, defaults)
			values.add(cmp.Or(value, "empty"), h.Host)
			fleet = cmp.Or(fleet, text.Line(f.Fleet[key]))
			if value != cmp.Or(f.Fleet[key], defaults[key]) {
				own = append(own, h.Host)
			}
		}
	}
	if len(values) < 2 && (fleet == "" || len(own) == 0) {
		return ""
	}
	line := key + " is " + strings.Join(values.lines("%[2]s on %[1]s"), "; ")
	switch {
	case len(own) == 0:
		return line
	case fleet == "":
		line += fmt.Sprintf("\n  → choose one value: %s", advice.Run("suffrage config set %s VALUE", key))
	default:
		line += "\n  the fleet has " + fleet + ", but a host's own file wins"
	}
	if strings.HasPrefix(key, "maintenance.") { // its keys need each other
		key = "maintenance"
	}
	return fmt.Sprintf("%s\n  → %s", line, advice.Sudo("suffrage config unset --local %s", key).On(strings.Join(own, ", ")))
}

// pendingRestarts names the hosts whose agent or etcd runs with other settings than it would start with.
func pendingRestarts(cfg settings.Settings, v membership.View, defaults map[string]string) []string {
	pending := hostGroups{}
	var hosts, members, agents []string // hosts have keys that etcd reads, and agents have only others
	for _, h := range v.Hosts {
		if !h.Reachable || h.Facts.Settings == nil {
			continue
		}
		keys := slices.Clone(h.Facts.Settings.Pending)
		if cfg.Distro().OwnMember {
			if stale := staleMemberKeys(v, h, defaults); len(stale) > 0 {
				keys, members = append(keys, stale...), append(members, h.Name)
			}
		}
		if slices.Sort(keys); len(keys) > 0 {
			keys = slices.Compact(keys)
			pending.add(strings.Join(keys, ", "), h.Name)
		}
		if slices.ContainsFunc(keys, func(key string) bool { return settings.EffectOf(cfg.Distro(), key) == settings.NeedsEtcdRestart }) {
			hosts = append(hosts, h.Name)
		} else if len(keys) > 0 {
			agents = append(agents, h.Name)
		}
	}
	if len(pending) == 0 {
		return nil
	}
	warning := "restart pending " + strings.Join(pending.lines("on %s for %s"), "; ")
	if len(hosts) > 0 {
		warning += "\n  → " + restartMembers(v, hosts, members)
	}
	if len(agents) > 0 {
		warning += "\n  → " + restartAgents(agents)
	}
	return []string{warning}
}

// restartAgents is the step that applies all settings which etcd does not read. The controllers follow their agents.
func restartAgents(hosts []string) string {
	return advice.Sudo("systemctl restart suffrage-agent").On(strings.Join(hosts, ", ")).String()
}

// restartMembers is the step that applies etcd's settings on these hosts. On members, etcd runs with other ones.
func restartMembers(v membership.View, hosts, members []string) string {
	next := advice.Run("suffrage rollout restart").String()
	if slices.ContainsFunc(v.Voters(), func(m membership.Member) bool { return !slices.Contains(hosts, m.Host) }) {
		next += " " + strings.Join(hosts, " ") // without names it would restart every voter
	}
	if n := len(v.Voters()); n == 1 || n == 2 {
		next = fmt.Sprintf("a rollout needs three voters, so run there: %s", advice.Sudo("systemctl restart suffrage-agent").There())
		if len(members) > 0 {
			next += fmt.Sprintf("\n  → on %s, which stops etcd meanwhile: %s",
				strings.Join(members, ", "), advice.Sudo("systemctl restart suffrage-member"))
		}
	}
	return next
}

// staleMemberKeys compares what a host's etcd reports with its settings.
func staleMemberKeys(v membership.View, h membership.Host, defaults map[string]string) (keys []string) {
	runs := map[string]string{}
	if m := h.Facts.Member; m != nil { // its metrics have seconds, which are inexact
		runs[settings.KeyElection] = m.ElectionTimeout.Std().Round(time.Microsecond).String()
		runs[settings.KeyHeartbeat] = m.Heartbeat.Std().Round(time.Microsecond).String()
	}
	for _, m := range v.Members {
		if m.Host == h.Name {
			runs[settings.KeyQuota] = config.Size(m.Quota)
		}
	}
	unknown := []string{"0", "0s"}
	for key, value := range runs {
		if want := valueOn(h.Facts.Settings, key, defaults); value != want && !slices.Contains(unknown, value) && !slices.Contains(unknown, want) {
			keys = append(keys, key)
		}
	}
	return keys
}

// missingVirtualIP names voters whose file says nothing about a virtual IP that other hosts have.
func missingVirtualIP(v membership.View) []string {
	var lack []string
	for _, m := range v.Voters() {
		if h, _ := v.HostNamed(m.Host); h.Reachable && h.Facts.Settings != nil {
			if _, decided := h.Facts.Settings.Granted["address.ip"]; !decided {
				lack = append(lack, h.Name)
			}
		}
	}
	slices.Sort(lack)
	for _, offer := range Offers(hostSettingsOf(settings.Settings{}, v), nil) {
		if offer.Section == "address" && len(lack) > 0 {
			return []string{fmt.Sprintf("%s cannot hold the virtual IP of %s\n  → there: %s\n  → or, to leave it so: %s",
				strings.Join(lack, ", "), strings.Join(offer.Hosts, ", "), offer.Command, advice.Sudo("suffrage config set --local address.ip %s", "").There())}
		}
	}
	return nil
}

// Offer is a power that other hosts grant, and the command with which root grants it on this host.
type Offer struct {
	// Section is that of the settings file.
	Section string   `json:"section"`
	Hosts   []string `json:"hosts"`
	Command string   `json:"command"`
}

// Offers returns what the hosts grant, except for the keys that own has decided. A host can report anything, so
// the keys are from a closed list and the values are validated.
func Offers(hosts []HostSettings, own map[string]string) (offers []Offer) {
	for _, h := range hosts {
		if h.Settings == nil {
			continue
		}
		changes := settings.Grants(h.Settings.Granted)
		for _, section := range slices.Sorted(maps.Keys(changes)) {
			change := changes[section]
			if slices.ContainsFunc(change.Keys(), func(key string) bool { _, decided := own[key]; return decided }) {
				continue
			}
			i := slices.IndexFunc(offers, func(o Offer) bool { return o.Command == change.LocalCommand().String() })
			if i < 0 {
				i, offers = len(offers), append(offers, Offer{Section: section, Command: change.LocalCommand().String()})
			}
			offers[i].Hosts = append(offers[i].Hosts, h.Host)
		}
	}
	return offers
}

// PrintOffers writes each offer with its command.
func PrintOffers(w io.Writer, offers []Offer) {
	for _, o := range offers {
		what := cmp.Or(map[string]string{"agent": "Reboots by Suffrage are allowed", "address": "A virtual IP is set up"}[o.Section], "The section "+o.Section+" is set up")
		fmt.Fprintf(w, "%s\n  %s\n", Wrap(fmt.Sprintf("%s on %s. If you want the same here:", what, strings.Join(o.Hosts, ", ")), ""), o.Command)
	}
}
