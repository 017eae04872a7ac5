package k3sconfig

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
)

// K3s turns its files into flags, and parses them together with its command line. Two things then
// keep it from starting. Its parser rejects a flag that has both its long and its short name
// (normalizeFlags in urfave/cli). And it adds up all values of node-ip, but the kubelet takes only
// one address of each family.

// Spelling returns the name under which these settings have a flag: "s" or "server". Whoever adds
// the flag to them must use that name.
func (s Settings) Spelling(flag string) string { return cmp.Or(s.Last(flag).Alias, flag) }

// Conflicts returns the reasons why K3s would not start with these settings of the unit.
func (u Unit) Conflicts(s Settings) (out []Obstacle) {
	for _, flag := range slices.Sorted(maps.Keys(s)) {
		short := slices.IndexFunc(s[flag], func(v Setting) bool { return v.Alias != "" })
		long := slices.IndexFunc(s[flag], func(v Setting) bool { return v.Alias == "" && v.Variable == "" })
		if short < 0 || long < 0 {
			continue
		}
		alias := s[flag][short]
		out = append(out, Obstacle{
			Found: fmt.Sprintf("%s would not start: K3s rejects %s together with %s", u.Name, u.describeSetting(flag, alias), u.describeSetting(flag, s[flag][long])),
			Help:  "change " + u.describeSetting(flag, alias) + " to " + spellFlag(flag, alias) + adviseReload(alias),
		})
	}
	// Without its cloud controller, K3s gives the kubelet only the first address.
	if onlyFirst, _ := s.On("disable-cloud-controller"); onlyFirst {
		return out
	}
	if first, second, found := findSameFamily(s["node-ip"]); found {
		help := "remove " + u.describeSetting("node-ip", first)
		if first.From == second.From {
			help = "keep one address of each family in " + u.describeSetting("node-ip", first)
		}
		out = append(out, Obstacle{
			Found: fmt.Sprintf("%s would not start: K3s adds %s (%s) to %s (%s), and takes one address of each family",
				u.Name, second.Value, u.describeSetting("node-ip", second), first.Value, u.describeSetting("node-ip", first)),
			Help: help + adviseReload(first),
		})
	}
	return out
}

// describeSetting names a setting as its owner wrote it: "-s in k3s.service", "server in config.yaml".
func (u Unit) describeSetting(flag string, v Setting) string {
	place := v.From
	if place == CommandLine {
		place = u.Name
	}
	return spellFlag(cmp.Or(v.Alias, flag), v) + " in " + place
}

// spellFlag returns a flag's name with dashes if the setting is from the command line, and otherwise without.
func spellFlag(name string, v Setting) string {
	switch {
	case v.From != CommandLine:
		return name
	case len(name) == 1:
		return "-" + name
	}
	return "--" + name
}

// adviseReload returns the advice to reload systemd if the setting is on a unit's command line, or "".
func adviseReload(changed Setting) string {
	if changed.From != CommandLine {
		return ""
	}
	return fmt.Sprintf(", then run: %s", advice.Sudo("systemctl daemon-reload"))
}

// findSameFamily finds two addresses of one family in the values of node-ip. Each result has one address.
func findSameFamily(values []Setting) (first, second Setting, found bool) {
	byIs4 := map[bool]Setting{}
	for _, v := range values {
		for word := range strings.SplitSeq(v.Value, ",") {
			address, err := netip.ParseAddr(strings.TrimSpace(word))
			if err != nil {
				continue
			}
			v.Value = address.String()
			if earlier, has := byIs4[address.Is4()]; has {
				return earlier, v, true
			}
			byIs4[address.Is4()] = v
		}
	}
	return first, second, false
}
