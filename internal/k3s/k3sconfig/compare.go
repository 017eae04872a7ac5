package k3sconfig

import (
	"cmp"
	"errors"
	"maps"
	"slices"
)

// This file compares what two units give to K3s. It returns only names, because a value may be a secret.

// roleFlags say how K3s gets into its cluster in one role, so the other role may have other values.
var roleFlags = []string{"server", "token", "token-file", "cluster-init", agentOnlyFlag}

// FindFlagsMissingIn returns the flags that a unit sets itself, to a value that other would not start with. Each reads as
// the owner wrote it: "--node-label", or "K3S_NODE_NAME". It leaves out the flags of a role.
func (u Unit) FindFlagsMissingIn(other Unit, dir string) (missing []string, _ error) {
	own, ownErr := u.Settings(dir)
	others, othersErr := other.Settings(dir)
	ownDir, ownDirErr := u.ConfigDir("")
	othersDir, othersDirErr := other.ConfigDir("")
	if err := errors.Join(ownErr, othersErr, ownDirErr, othersDirErr); err != nil {
		return nil, err
	}

	if ownDir != "" && ownDir != othersDir {
		missing = append(missing, "--config")
	}
	for _, flag := range slices.Sorted(maps.Keys(own)) {
		if flag == "config" || slices.Contains(roleFlags, flag) {
			continue
		}
		effective := others[flag]
		if flagTypeOf(flag) != listFlag {
			effective = effective[max(0, len(effective)-1):]
		}
		for _, v := range own[flag] {
			isOfUnit := v.From == CommandLine || v.Variable != ""
			if isOfUnit && !slices.ContainsFunc(effective, func(o Setting) bool { return o.Value == v.Value }) {
				missing = append(missing, cmp.Or(v.Variable, "--"+flag))
			}
		}
	}
	return slices.Compact(missing), nil
}

// PlainVariables returns the values of a unit's variables that are not the variable of a flag, by name.
func (u Unit) PlainVariables() (map[string]string, error) {
	e, err := u.readEnvironment()
	values := map[string]string{}
	for name, v := range e {
		values[name] = v.Value
	}
	for _, name := range flagVariables {
		delete(values, name)
	}
	return values, err
}

// FindIgnoredVariables returns the first file that a unit of K3s's installer with this name would read, and that this unit
// does not. It also returns the variables that K3s lacks for that reason. A file that would change nothing does not count,
// and neither do the variables of a role.
func (u Unit) FindIgnoredVariables() (file string, names []string, _ error) {
	expected, expectedErr := Unit{Name: u.Name, Root: u.Root}.readEnvironment()
	actual, actualErr := u.readEnvironment()
	if err := errors.Join(expectedErr, actualErr); err != nil {
		return "", nil, err
	}
	for _, flag := range roleFlags {
		delete(expected, flagVariables[flag])
	}
	for _, name := range slices.Sorted(maps.Keys(expected)) {
		v := expected[name]
		if actual[name].Value == v.Value || slices.Contains(u.EnvironmentFiles, v.From) {
			continue
		}
		if file = cmp.Or(file, v.From); file == v.From {
			names = append(names, name)
		}
	}
	return file, names, nil
}
