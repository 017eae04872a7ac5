package view

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

// SharedSettings is what `suffrage config show -o json` prints.
type SharedSettings struct {
	// Settings are all keys that the fleet can share.
	Settings []SharedSetting `json:"settings"`
	// Copy: the values in etcd cannot be read, so these are the ones with which this host would start. They are from
	// its own file, its copy of the shared settings, or the defaults.
	Copy  bool           `json:"copy,omitempty"`
	Hosts []HostSettings `json:"hosts"`
	// Warnings are differences between hosts and pending restarts.
	Warnings []string `json:"warnings,omitempty"`
}

// SharedSetting is one key.
type SharedSetting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	// Set is false if the value is the default.
	Set bool `json:"set"`
	// Allowed are the bounds of a number.
	Allowed string `json:"allowed,omitempty"`

	from string // the column FROM
}

// NewSharedSettings shows the stored values. If stored is nil, it shows this host's own values, and claims nothing
// about the fleet's: the host's copy may be old, incomplete or missing.
func NewSharedSettings(cfg settings.Settings, stored *map[string]string, v membership.View) SharedSettings {
	s := SharedSettings{Copy: stored == nil, Hosts: hostSettingsOf(cfg, v), Warnings: SettingsWarnings(cfg, v)}
	defaults := settings.Defaults(cfg.Distro())

	var own, shared map[string]string
	sharedName := "fleet"
	if s.Copy {
		facts := cfg.Facts(cfg)
		own, shared, sharedName = facts.Own, facts.Fleet, "copy"
	} else {
		shared = *stored
	}

	for _, key := range settings.SharedKeys() {
		k := SharedSetting{Key: key, Value: defaults[key], Allowed: settings.SharedRange(key), from: "default"}
		if value, set := own[key]; set {
			k.Value, k.Set, k.from = value, true, "own file"
		} else if value, set := shared[key]; set {
			k.Value, k.Set, k.from = value, true, sharedName
		}
		s.Settings = append(s.Settings, k)
	}
	return s
}

// Print writes a table and the warnings.
func (s SharedSettings) Print(w io.Writer) {
	rows := [][]string{{"KEY", "VALUE", "FROM", "ALLOWED"}}
	if s.Copy {
		rows[0][1] = "VALUE HERE"
		fmt.Fprintf(w, "%s\n\n", Wrap("The fleet's values are unknown, because they cannot be read from etcd. "+
			"This host would start with these, from its own file, its copy of the shared settings, or the defaults. "+
			"That copy may be old or missing.", ""))
	}
	for _, k := range s.Settings {
		rows = append(rows, []string{k.Key, cmp.Or(text.Clip(text.Line(k.Value), 200), "-"), k.from, k.Allowed})
	}
	Table(w, rows)

	own := hostGroups{}
	for _, h := range s.Hosts {
		if h.Settings != nil && len(h.Settings.Own) > 0 {
			own.add(strings.Join(slices.Sorted(maps.Keys(h.Settings.Own)), ", "), h.Host)
		}
	}
	for _, line := range own.lines("The own file of %s sets %s.") {
		fmt.Fprintf(w, "\n%s\n", Wrap(line, ""))
	}
	printWarnings(w, s.Warnings)
}

func printWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintf(w, "\n%s\n", text.Fold(widthOf(w), "warning: "+warning))
	}
}

// SettingsChanged is what `suffrage config set` and `unset` print with -o json.
type SettingsChanged struct {
	Set   map[string]string `json:"set,omitempty"`
	Unset []string          `json:"unset,omitempty"`
	// Changed is false if the settings were so already.
	Changed bool `json:"changed"`
	// Hosts are the answers of the agents. They are absent with --local, or without agents.
	Hosts []HostSettings `json:"hosts,omitempty"`
	// Did is what --local has done on this host.
	Did []string `json:"did,omitempty"`
	// Warnings are what is left to do on this host, with --local.
	Warnings []string `json:"warnings,omitempty"`
}

// PrintLocal writes what was done on this host.
func (c SettingsChanged) PrintLocal(w io.Writer) {
	for _, line := range c.Did {
		fmt.Fprintln(w, line)
	}
	printWarnings(w, c.Warnings)
}

// Print writes a change of the shared settings, and what to do next.
func (c SettingsChanged) Print(w io.Writer, cfg settings.Settings) {
	defaults, change := settings.Defaults(cfg.Distro()), settings.Change{Set: c.Set, Unset: c.Unset}
	for _, key := range change.Keys() {
		if value, set := c.Set[key]; set {
			fmt.Fprintf(w, "%s is %s for the fleet\n", key, value)
		} else {
			fmt.Fprintf(w, "%s is not set for the fleet\n", key)
		}
	}
	notes := append(differences(c.Hosts, defaults), c.lateHosts(cfg, change.Keys())...)
	for _, h := range c.Hosts {
		if h.Error != "" {
			notes = append(notes, h.Host+" gets it later: "+h.Error)
		}
	}
	if d := cfg.Distro(); !d.OwnMember && change.Touches("member") {
		notes = append(notes, "Suffrage does not run this etcd, so the keys in member only tell Suffrage what to expect. Change etcd's own settings too; with K3s they are in etcd-arg.")
	}
	if _, set := c.Set[settings.KeyWindow]; set {
		fmt.Fprintln(w, "In this window, hosts that allow reboots get one when an update requires it.")
	}
	c.printEffects(w, cfg, change.Keys())
	for _, note := range notes {
		fmt.Fprintf(w, "\nwarning: %s\n", wrapWarning(note))
	}
}

// printEffects says when the keys apply. It names them if their times differ.
func (c SettingsChanged) printEffects(w io.Writer, cfg settings.Settings, keys []string) {
	groups := map[string][]string{}
	for _, key := range keys {
		isPending := func(h HostSettings) bool { return h.Settings != nil && slices.Contains(h.Settings.Pending, key) }
		waitsForEtcd := settings.EffectOf(cfg.Distro(), key) == settings.NeedsEtcdRestart && slices.ContainsFunc(c.Hosts, isPending)
		if when := describeEffect(cfg, key); when != "" && (c.Changed || waitsForEtcd) {
			groups[when] = append(groups[when], key)
		}
	}

	for _, when := range slices.Sorted(maps.Keys(groups)) {
		subject := "The change"
		if len(groups) > 1 {
			subject += " of " + strings.Join(groups[when], ", ")
		}
		sentences, command, _ := strings.Cut(subject+" applies "+when, "\n")
		fmt.Fprintln(w, strings.TrimSpace(Wrap(sentences, "")+"\n"+command))
	}
}

// describeEffect completes "The change applies". It returns "" for a key that this version does not share.
func describeEffect(cfg settings.Settings, key string) string {
	const (
		live    = "within a minute, and nothing restarts."
		restart = "within a minute, or after a running operation or rollout. Only Suffrage's "
	)
	switch effect := settings.EffectOf(cfg.Distro(), key); {
	case !slices.Contains(settings.SharedKeys(), key):
		return ""
	case effect == settings.NeedsEtcdRestart:
		return fmt.Sprintf("when etcd restarts.\n  → %s", advice.Run("suffrage rollout restart"))
	case settings.IsLimit(key) && cfg.Distro().MovesVotes:
		wait := text.EstimateInWords(fitness.Whole * cfg.Agent.Period.Std())
		return fmt.Sprintf("%s A changed limit moves no vote in its first %s.", live, wait)
	case effect == settings.Live:
		return live
	case effect == settings.RestartsController || cfg.Agentless():
		return restart + "controllers restart."
	}
	return restart + "agents and controllers restart, and measure the hosts again."
}

// lateHosts names the hosts that do not apply these keys by themselves. Their Suffrage is older, or their own file
// has changes that wait for a restart.
func (c SettingsChanged) lateHosts(cfg settings.Settings, keys []string) []string {
	isLate := func(key string) bool {
		return slices.Contains(keys, key) && settings.EffectOf(cfg.Distro(), key) != settings.NeedsEtcdRestart
	}
	var late []string
	for _, h := range c.Hosts {
		if h.Settings != nil && slices.ContainsFunc(h.Settings.Pending, isLate) {
			late = append(late, h.Host)
		}
	}
	if len(late) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("on %s it applies only when Suffrage's agent restarts\n  → %s",
		strings.Join(late, ", "), restartAgents(late))}
}
