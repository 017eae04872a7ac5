package host

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	godbus "github.com/godbus/dbus/v5"
)

// Properties are all that systemd reports of a unit, by name (org.freedesktop.systemd1(5)). Each is a list of texts.
// Conditions, Asserts and EnvironmentFiles read as in a unit file. A command, as in ExecStartEx, is what JoinCommand returns.
type Properties map[string][]string

// JoinCommand returns a command as one text. flags are systemd's names of its prefixes, such as ignore-failure.
func JoinCommand(flags []string, program string, args ...string) string {
	return strings.Join(append([]string{strings.Join(flags, ","), program}, args...), "\x00")
}

// SplitCommand is the reverse of JoinCommand.
func SplitCommand(command string) (flags []string, program string, args []string) {
	words := strings.Split(command, "\x00")
	if len(words) < 2 {
		return nil, "", nil
	}
	return strings.Split(words[0], ","), words[1], words[2:]
}

// readAllProperties reads the properties of all of the unit's interfaces.
func (c *connection) readAllProperties(ctx context.Context) (Properties, error) {
	var values map[string]godbus.Variant
	if err := c.unitObject().CallWithContext(ctx, "org.freedesktop.DBus.Properties.GetAll", 0, "").Store(&values); err != nil {
		return nil, fmt.Errorf("all properties: %w", err)
	}
	all := Properties{}
	for name, v := range values {
		texts, err := formatProperty(name, v.Value())
		if err != nil {
			return nil, fmt.Errorf("property %s: %w", name, err)
		}
		all[name] = texts
	}
	return all, nil
}

// extendedCommand is an entry of a property such as ExecStartEx: a(sasasttttuii).
type extendedCommand struct {
	Path                          string
	Args, Flags                   []string
	Began, BeganMono, Ended, EMon uint64
	PID                           uint32
	Code, Status                  int32
}

// formatProperty writes a value as texts. Commands and conditions lose the results of their last run.
func formatProperty(name string, value any) (texts []string, err error) {
	switch {
	case name == "Conditions", name == "Asserts":
		var tests []assertion
		err = godbus.Store([]any{value}, &tests)
		return formatConditions(nil, tests), err

	case strings.HasPrefix(name, "Exec") && strings.HasSuffix(name, "Ex"):
		var commands []extendedCommand
		err = godbus.Store([]any{value}, &commands)
		for _, c := range commands {
			texts = append(texts, JoinCommand(c.Flags, c.Path, c.Args...))
		}
		return texts, err

	case name == "EnvironmentFiles":
		var files []struct {
			Path     string
			Optional bool
		}
		err = godbus.Store([]any{value}, &files)
		for _, f := range files {
			if f.Optional {
				f.Path = "-" + f.Path
			}
			texts = append(texts, f.Path)
		}
		return texts, err
	}
	return flattenValue(value), nil
}

// flattenValue returns one text for each entry of a list, also of the lists in a structure.
func flattenValue(value any) (texts []string) {
	switch v := value.(type) {
	case []byte: // a mask or an ID
		return []string{fmt.Sprintf("%x", v)}
	case []any:
		for i, field := range v {
			for _, text := range flattenValue(field) {
				texts = append(texts, fmt.Sprintf("%d:%s", i, text))
			}
		}
		return texts
	}

	list := reflect.ValueOf(value)
	if list.Kind() != reflect.Slice {
		return []string{fmt.Sprint(value)}
	}
	for i := range list.Len() {
		texts = append(texts, fmt.Sprint(list.Index(i)))
	}
	return texts
}
