package twinunit

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// K3s's installer can replace the twin by a unit of its own. That one has only what the owner has typed this time. It reads
// other files than the owner's first unit, so flags and variables are compared by what K3s gets.

// Installed is a unit that Suffrage did not write.
type Installed struct {
	k3sconfig.Unit
	Properties host.Properties
}

// Replacement says how a unit that has replaced the twin differs from the owner's first unit. It has names, and no values.
type Replacement struct {
	// Lacks are the flags and variables that only the first unit has, and Differs is all else.
	Lacks, Differs []string
	// OwnFlags are on its command line, and the first unit lacks them. They would be lost with it.
	OwnFlags []string
	// HasOwnVariables says that its files have variables that the twin would not get.
	HasOwnVariables bool
}

// CompareReplacement compares the owner's first unit with the one that has replaced its twin. isServer is the role of
// the second. configDir has K3s's drop-ins.
func (p Pair) CompareReplacement(first, second Installed, isServer bool, configDir string) (r Replacement, _ error) {
	lost, lostErr := first.FindFlagsMissingIn(second.Unit, configDir)
	added, addedErr := second.FindFlagsMissingIn(first.Unit, configDir)
	had, hadErr := first.PlainVariables()
	has, hasErr := second.PlainVariables()
	twin := first.Unit
	twin.Name = second.Name
	ignored, _, ignoredErr := twin.FindIgnoredVariables()
	if err := errors.Join(lostErr, addedErr, hadErr, hasErr, ignoredErr); err != nil {
		return r, err
	}
	r.HasOwnVariables = ignored != ""

	// The agent of a former server inherits the server's flags. So only the server can lack one.
	if isServer {
		r.Lacks = lost
	} else {
		r.Differs = slices.Clone(added)
	}
	r.OwnFlags = slices.DeleteFunc(added, func(flag string) bool { return !strings.HasPrefix(flag, "-") })

	both := maps.Clone(had)
	maps.Copy(both, has)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		value, isSet := has[name]
		switch {
		case suffragesVariable.MatchString(name + "="), value == had[name]:
		case isSet:
			r.Differs = append(r.Differs, name)
		default:
			r.Lacks = append(r.Lacks, name)
		}
	}

	if !slices.Equal(launcherOf(first.Program), launcherOf(second.Program)) {
		r.Differs = append(r.Differs, "ExecStart")
	}
	for _, d := range Compare(Facts{Pair: p, Owners: first.otherProperties(), Ours: second.otherProperties()}) {
		r.Differs = append(r.Differs, d.String())
	}
	return r, nil
}

// otherProperties returns the properties without the flags and variables, and without what differs between the releases of
// K3s's installer: older ones name no user, and test for nm-cloud-setup.service.
func (u Installed) otherProperties() host.Properties {
	p := host.Properties{}
	maps.Copy(p, u.Properties)
	for _, name := range []string{"ExecStart", "ExecStartEx", "Environment", "EnvironmentFiles"} {
		delete(p, name)
	}
	p["User"] = slices.DeleteFunc(slices.Clone(p["User"]), func(user string) bool { return user == "" || user == "root" })
	p["ExecStartPreEx"] = slices.DeleteFunc(slices.Clone(p["ExecStartPreEx"]), func(command string) bool {
		return strings.Contains(command, "nm-cloud-setup.service")
	})
	return p
}
