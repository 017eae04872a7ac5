package k3sconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// Some cluster-wide settings have no flag. Settings and Bundle have them under the names of their variables, so they are
// compared, carried and hidden like flags. They differ only in their file, additions.CarriedVariables.

// sharedVariables has those variables with their defaults. A server hands them to K3s's agents, and refuses a new server with
// other values (FlannelBackendEnv in pkg/daemons/config, and pkg/agent/flannel/setup_linux.go of v1.36.8+k3s1). A release
// without them ignores them.
var sharedVariables = map[string]string{
	"K3S_FLANNEL_VXLAN_DIRECT_ROUTING": "false",
	"K3S_FLANNEL_VXLAN_PORT":           "8472",
	"K3S_FLANNEL_VXLAN_VNI":            "1",
}

const variablesHeader = `# Suffrage carried these variables from the other servers. To drop one, delete its line here.
`

// IsSharedVariable reports whether a setting's key is the name of a variable.
func IsSharedVariable(key string) bool { return sharedVariables[key] != "" }

func isVariable(a additions.Addition) bool { return IsSharedVariable(a.Flag) }

// addSharedVariables takes them from the environment alone. K3s ignores such a key in a file.
func (r *settingsReader) addSharedVariables(e environment) {
	for name := range sharedVariables {
		delete(r.settings, name)
		if v, isSet := e[name]; isSet {
			r.settings[name] = []Setting{v}
		}
	}
}

func isCarriedVariablesFile(file string) bool {
	return filepath.Base(file) == additions.CarriedVariables
}

// withoutCarriedVariables returns the unit as if no variable had been carried.
func (u Unit) withoutCarriedVariables() Unit {
	u.EnvironmentFiles = slices.DeleteFunc(slices.Clone(u.EnvironmentFiles), isCarriedVariablesFile)
	return u
}

// readCarriedVariables returns the variables as additions of the Place Carried. dir is K3s's directory of drop-ins.
func readCarriedVariables(dir string) (out additions.List, err error) {
	text, err := readSmallFile(filepath.Join(dir, additions.CarriedVariables))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("host: K3s's settings: %w", err)
	}
	e := environment{}
	e.addFile(string(text), "")
	for _, name := range slices.Sorted(maps.Keys(e)) {
		if IsSharedVariable(name) {
			out = append(out, additions.Addition{Flag: name, Values: []string{e[name].Value}, Place: additions.Carried})
		}
	}
	return out, nil
}

// writeCarriedVariables rewrites the file if the variables among these additions have changed. It exists only with a variable.
func writeCarriedVariables(f durable.Folder, old, next additions.List) error {
	render := func(list additions.List) (text string) {
		for _, name := range slices.Sorted(maps.Keys(sharedVariables)) {
			if _, value := list.Find(name); value != "" {
				text += fmt.Sprintf("%s=%q\n", name, value)
			}
		}
		return text
	}
	switch text := render(next); text {
	case render(old):
		return nil
	case "":
		return f.Remove(additions.CarriedVariables)
	default:
		return f.Write(additions.CarriedVariables, []byte(variablesHeader+text), publicMode)
	}
}
