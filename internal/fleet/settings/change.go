package settings

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// Change is what `suffrage config set` or `unset` asks for.
type Change struct {
	Set   map[string]string
	Unset []string
}

// Keys returns the keys that it changes.
func (c Change) Keys() []string { return append(slices.Sorted(maps.Keys(c.Set)), c.Unset...) }

// Touches reports whether it changes one of these keys or sections.
func (c Change) Touches(names ...string) bool {
	within := func(key, section string) bool { return strings.HasPrefix(key+".", section+".") }
	return slices.ContainsFunc(c.Keys(), func(key string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return within(key, name) || within(name, key) })
	})
}

// LocalCommand returns the command that makes the change in a host's own file.
func (c Change) LocalCommand() advice.Command {
	if len(c.Set) == 0 {
		return advice.Sudo("suffrage config unset --local %s", c.Keys())
	}
	var pairs []string
	for _, key := range c.Keys() {
		pairs = append(pairs, key)
		if value, set := c.Set[key]; set {
			pairs = append(pairs, value)
		}
	}
	return advice.Sudo("suffrage config set --local %s", pairs)
}

// keyMode is the mode of a fleet whose owner has set none.
const keyMode = "controller.mode"

// CheckLocal refuses a mode in which Suffrage acts, because only `suffrage mode` has the preview and writes the history.
func (c Change) CheckLocal() error {
	if mode := c.Set[keyMode]; mode == membership.LeadOnly || mode == membership.Active {
		return adviseModeCommand(mode)
	}
	return nil
}

func adviseModeCommand(mode string) error {
	command := advice.Sudo("suffrage mode")
	if slices.Contains(membership.Modes, mode) {
		command = advice.Sudo("suffrage mode %s", mode)
	}
	return advice.Errorf("the fleet's mode has its own command. Run on a voter:\n  %s", command)
}

// ForFleet checks each value by itself, and returns the change in its stored spelling.
func (c Change) ForFleet() (Change, error) {
	if mode, set := c.Set[keyMode]; set {
		return c, adviseModeCommand(mode)
	}
	parsed := Change{Set: map[string]string{}, Unset: c.Unset}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(c.Set)) {
		if _, shared := findShared(key); !shared {
			return c, c.notShared(key)
		}
		value, err := parseShared(key, c.Set[key])
		parsed.Set[key], errs = value, append(errs, err)
	}
	return parsed, errors.Join(errs...)
}

func (c Change) notShared(key string) error {
	all := Defaults(distro.Etcd)
	if _, known := all[key]; !known {
		return config.UnknownKey(key, slices.Sorted(maps.Keys(all)))
	}
	return advice.Errorf("each host's root decides %s. Run on each host that needs it:\n  %s", key, c.LocalCommand())
}

// ApplyShared changes the shared values, and checks the result. It also unsets a stored key that is unknown.
func (c Change) ApplyShared(d distro.Distro, values map[string]string) error {
	for _, key := range c.Unset {
		_, stored := values[key]
		if _, shared := findShared(key); !shared && !stored {
			return c.notShared(key)
		}
		delete(values, key)
	}
	maps.Copy(values, c.Set)
	return checkShared(d, values, c.Keys())
}

// respell returns the one spelling in which a value is stored. Package config does the same for numbers, sizes and switches.
func respell(key, value string) string {
	if key == keyAt {
		return padHours(value)
	}
	return value
}

var shortHour = regexp.MustCompile(`\b[0-9]:[0-9][0-9]\b`)

// padHours turns "3:00,15:00" into "03:00,15:00".
func padHours(times string) string { return shortHour.ReplaceAllString(times, "0$0") }

// fixedKeys say who a host is and where its data are. With another value it would start without its datastore.
var fixedKeys = []string{"host", "dir", "data", "flavour", "member.name", "member.data_dir", "k3s.data_dir"}

// ApplyLocal returns the content of a host's own file after the change, and the settings that it gives.
func (c Change) ApplyLocal(path string, data []byte) ([]byte, Settings, error) {
	before, _ := Parse(path, data) // the change may correct a mistake
	if c.Set[KeyWindow] != "" {
		c.Set = maps.Clone(c.Set)
		c.Set["maintenance.reboot"] = RebootWhenRequired
	}
	if slices.Contains(c.Unset, KeyWindow) { // its other keys need a window
		c.Unset = append(slices.Clone(c.Unset), "maintenance")
	}
	for _, key := range c.Keys() {
		var value *string
		if v, set := c.Set[key]; set {
			value = new(respell(key, v))
		}
		var err error
		if data, err = config.Edit(path, data, &Settings{}, key, value); err != nil {
			return nil, Settings{}, err
		}
	}
	s, err := Parse(path, data)
	old, now := config.Values(&before), config.Values(&s)
	for _, key := range fixedKeys {
		if old[key] != now[key] {
			return nil, s, fmt.Errorf("%s cannot change while the host is in a fleet", key)
		}
	}
	return data, s, err
}

// Grants turns the powers that another host reports into one change for each section. It leaves out
// other keys than GrantKeys, defaults, and sections that are invalid.
func Grants(granted map[string]string) map[string]Change {
	changes, defaults := map[string]Change{}, Defaults(distro.Etcd)
	for _, key := range GrantKeys {
		if value, set := granted[key]; set && value != defaults[key] {
			section, _, _ := strings.Cut(key, ".")
			if changes[section].Set == nil {
				changes[section] = Change{Set: map[string]string{}}
			}
			changes[section].Set[key] = value
		}
	}
	maps.DeleteFunc(changes, func(_ string, c Change) bool {
		s := blank(distro.Etcd)
		for key, value := range c.Set {
			if config.Set(&s, key, value) != nil {
				return true
			}
		}
		return s.Validate() != nil
	})
	return changes
}
