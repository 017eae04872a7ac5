package settings

import (
	"maps"
	"slices"
	"strings"

	"suffrage/internal/rules/distro"
)

// Effect is what it takes to apply a changed setting.
type Effect int

const (
	// Live settings apply while the services run.
	Live Effect = iota
	// RestartsController: the controller restarts by itself. The agent keeps its samples.
	RestartsController
	// RestartsAgent: the agent restarts by itself, and the controller follows it.
	RestartsAgent
	// NeedsEtcdRestart: Suffrage's etcd reads the setting, and only the owner restarts that.
	NeedsEtcdRestart
	// NeedsAgentRestart: the setting is in a host's own file. Root may still be editing that, so root restarts the agent.
	NeedsAgentRestart
)

// IsLimit reports whether a key is one of the limits.
func IsLimit(key string) bool { return strings.HasPrefix(key, "controller.limits.") }

// EffectOf returns what it takes to apply a change of this key.
func EffectOf(d distro.Distro, key string) Effect {
	_, shared := findShared(key)
	switch section, _, _ := strings.Cut(key, "."); {
	case key == keyExpose, IsLimit(key):
		return Live
	case section == "maintenance", section == "controller" && shared:
		return RestartsController
	case section == "member" && d.OwnMember:
		return NeedsEtcdRestart
	case shared:
		return RestartsAgent
	}
	return NeedsAgentRestart
}

// Changes are changed keys, by their effect.
type Changes map[Effect][]string

// ChangesSince returns the keys whose values differ from those with which a service started. Both settings are from Read.
func (s Settings) ChangesSince(started Settings) Changes {
	changes, running := Changes{}, started.Values()
	for _, key := range slices.Sorted(maps.Keys(s.Values())) {
		if value, known := running[key]; known && value != s.Values()[key] {
			effect := EffectOf(started.Distro(), key)
			changes[effect] = append(changes[effect], key)
		}
	}
	return changes
}

// WaitsForRoot reports whether no service may restart by itself, because it would also take up root's edits.
func (c Changes) WaitsForRoot() bool { return len(c[NeedsAgentRestart]) > 0 }

// IsDue reports whether a service has to restart by itself for keys with this effect.
func (c Changes) IsDue(e Effect) bool { return len(c[e]) > 0 && !c.WaitsForRoot() }

// Pending returns the keys that apply only after a command of the owner.
func (c Changes) Pending() []string {
	keys := slices.Concat(c[NeedsEtcdRestart], c[NeedsAgentRestart])
	if c.WaitsForRoot() {
		keys = slices.Concat(keys, c[RestartsAgent], c[RestartsController])
	}
	slices.Sort(keys)
	return keys
}

// StartValues returns the Values that the agent reads only when it starts.
func (s Settings) StartValues() map[string]string {
	values := maps.Clone(s.Values())
	maps.DeleteFunc(values, func(key, _ string) bool {
		effect := EffectOf(s.Distro(), key)
		return effect == Live || effect == RestartsController
	})
	return values
}
