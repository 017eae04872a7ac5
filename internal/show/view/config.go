package view

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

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
	notes, pending := differences(c.Hosts, defaults), false
	for _, h := range c.Hosts {
		pending = pending || h.Settings != nil && len(h.Settings.Pending) > 0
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
	switch {
	case len(c.Hosts) == 0 && c.Changed:
		fmt.Fprintln(w, "The controllers apply it within a minute.")
	case pending:
		fmt.Fprintf(w, "To apply it: %s\n", advice.Run("suffrage rollout restart"))
	}
	for _, note := range notes {
		fmt.Fprintf(w, "\nwarning: %s\n", wrapWarning(note))
	}
}
