package standby

import (
	"regexp"
	"slices"
	"strings"

	"suffrage/membership/host"
)

// Other units tie themselves to the owner's by lines of their own, by links and by generators. Only systemd knows them all.

// forwardTies are the dependencies that a unit can state itself.
var forwardTies = []string{"Requires", "Requisite", "Wants", "BindsTo", "PartOf", "Upholds", "Conflicts", "Before", "After", "OnFailure",
	"OnSuccess", "PropagatesReloadTo", "ReloadPropagatedFrom", "PropagatesStopTo", "StopPropagatedFrom", "JoinsNamespaceOf"}

// backwardTies are those that only the other unit can state, each with its directive there.
var backwardTies = map[string]string{"RequiredBy": "Requires", "RequisiteOf": "Requisite", "WantedBy": "Wants", "BoundBy": "BindsTo",
	"ConsistsOf": "PartOf", "UpheldBy": "Upholds", "OnFailureOf": "OnFailure", "OnSuccessOf": "OnSuccess", "TriggeredBy": "Unit"}

// ignoredTie matches Suffrage's own units, and those that follow from a unit's other properties.
var ignoredTie = regexp.MustCompile(`^suffrage-|^stop-k3s\.|^k3s-suffrage\.service$|^-\.mount$|\.slice$|^run-credentials-`)

// twinPair names the owner's unit and the twin, and what Suffrage's own lines in them refer to.
type twinPair struct {
	owner, twin string
	// ownerFile is the file of the owner's unit. data is Suffrage's data directory, and k3sData is K3s's.
	ownerFile, data, k3sData string
}

// listTies returns the sorted units of one kind of dependency that count for both roles.
func (p twinPair) listTies(unit host.Properties, kind string) []string {
	all := slices.Clone(unit[kind])
	if kind == "Conflicts" { // it works in both directions
		all = append(all, unit["ConflictedBy"]...)
	}
	all = slices.DeleteFunc(all, func(other string) bool {
		// A target starts after what it pulls in. The owner's unit is disabled after a leave.
		isPulledIn := slices.Contains(unit["WantedBy"], other) || slices.Contains(unit["RequiredBy"], other)
		isOwnTarget := kind == "Before" && isPulledIn && strings.HasSuffix(other, ".target")
		holdsFence := slices.Contains(listMountUnits(p.data), other) // each role waits for it in its own way
		return isOwnTarget || holdsFence || other == p.owner || other == p.twin || ignoredTie.MatchString(other)
	})
	slices.Sort(all)
	return slices.Compact(all)
}

// defaultTies are what systemd adds to a service by itself.
var defaultTies = []string{"Requires=sysinit.target", "After=sysinit.target", "After=basic.target", "After=systemd-journald.socket",
	"Conflicts=shutdown.target", "Before=shutdown.target"}

// addedTies returns the directives for the dependencies of the owner's unit that its own directives lack.
func (p twinPair) addedTies(owner host.Properties, own []directive) (ties, checks []directive) {
	var stated []string
	if slices.Equal(owner["DefaultDependencies"], []string{"true"}) {
		stated = slices.Clone(defaultTies)
	}
	for _, d := range own {
		for _, other := range strings.Fields(d.value) {
			stated = append(stated, d.key+"="+other)
		}
	}

	for _, kind := range forwardTies {
		for _, other := range p.listTies(owner, kind) {
			name := strings.ReplaceAll(other, "%", "%%")
			isEarlyMount := strings.HasSuffix(other, ".mount") && !slices.Contains(owner["Before"], other)
			switch {
			case slices.Contains(stated, kind+"="+other):
			case kind == "Requires" && isEarlyMount:
				ties = append(ties, directive{"Unit", "Wants", name}, directive{"Unit", "PartOf", name}, directive{"Unit", "After", name})
				checks = append(checks, directive{"Service", "ExecStartPre", "/bin/sh -c " + quoteWord(mountCheck) + " " + quoteWord(other)})
			default:
				ties = append(ties, directive{"Unit", kind, name})
			}
		}
	}
	return ties, checks
}

// mountCheck stands in for Requires= on the mount in $0. The owner may take a mount out of fstab and reboot at once, or after
// a leave. A twin that required it would then never start.
var mountCheck = strings.TrimSpace(readEmbedded("k3s/require-mount.part"))

// dropRoleTies removes both of K3s's units from the owner's dependencies. The twin must never start the owner's unit.
func (p twinPair) dropRoleTies(d directive) directive {
	if slices.Contains(forwardTies, d.key) {
		others := slices.DeleteFunc(strings.Fields(d.value), func(unit string) bool { return unit == p.owner || unit == p.twin })
		d.value = strings.Join(others, " ")
	}
	return d
}
