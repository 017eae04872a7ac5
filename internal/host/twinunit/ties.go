package twinunit

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	systemdunit "github.com/coreos/go-systemd/v22/unit"

	"suffrage/deploy"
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
var ignoredTie = regexp.MustCompile(`^suffrage-|^stop-k3s\.|^k3s-suffrage\.service$|^(check|guard)-k3s-uninstall\.|` +
	`^-\.mount$|\.slice$|^run-credentials-`)

// Pair names the owner's unit and the twin, and what Suffrage's own lines in them refer to.
type Pair struct {
	Owner, Twin string
	// OwnerFile is the file of the owner's unit. Data is Suffrage's data directory, and K3sData is K3s's.
	OwnerFile, Data, K3sData string
	// Secrets is the file from which the twin gets the secrets of the owner's unit.
	Secrets string
}

// listTies returns the sorted units of one kind of dependency that count for both roles.
func (p Pair) listTies(unit host.Properties, kind string) []string {
	all := slices.Clone(unit[kind])
	if kind == "Conflicts" { // it works in both directions
		all = append(all, unit["ConflictedBy"]...)
	}
	all = slices.DeleteFunc(all, func(other string) bool {
		// A target starts after what it pulls in. The owner's unit is disabled after a leave.
		isPulledIn := slices.Contains(unit["WantedBy"], other) || slices.Contains(unit["RequiredBy"], other)
		isOwnTarget := kind == "Before" && isPulledIn && strings.HasSuffix(other, ".target")
		holdsFence := slices.Contains(MountUnits(p.Data), other) // each role waits for it in its own way
		return isOwnTarget || holdsFence || other == p.Owner || other == p.Twin || ignoredTie.MatchString(other)
	})
	slices.Sort(all)
	return slices.Compact(all)
}

// defaultTies are what systemd adds to a service by itself.
var defaultTies = []string{"Requires=sysinit.target", "After=sysinit.target", "After=basic.target", "After=systemd-journald.socket",
	"Conflicts=shutdown.target", "Before=shutdown.target"}

// addedTies returns the directives for the dependencies of the owner's unit that its own directives lack.
func (p Pair) addedTies(owner host.Properties, own []Directive) (ties, checks []Directive) {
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
			switch {
			case slices.Contains(stated, kind+"="+other), startsOwner(owner, kind, other):
			case kind == "Requires":
				soft, check := softenRequirement(owner, other)
				ties, checks = append(ties, soft...), append(checks, check...)
			default:
				ties = append(ties, newTie(kind, other))
			}
		}
	}
	return ties, checks
}

func newTie(kind, other string) Directive {
	return Directive{"Unit", kind, strings.ReplaceAll(other, "%", "%%")}
}

// startingTies start the other unit, and startedBy are the same ties from its side.
var (
	startingTies = []string{"Requires", "Wants", "BindsTo", "Upholds"}
	startedBy    = []string{"RequiredBy", "WantedBy", "BoundBy", "UpheldBy"}
)

// startsOwner reports whether a tie of the twin would start the owner's unit, through another one. systemd starts what a unit
// pulls in before it checks that unit's fence. So even an idle twin would start a K3s that the owner has disabled.
func startsOwner(owner host.Properties, kind, other string) bool {
	return slices.Contains(startingTies, kind) &&
		slices.ContainsFunc(startedBy, func(back string) bool { return slices.Contains(owner[back], other) })
}

// FindLoop returns a unit that the owner's starts, and that starts the owner's, or "".
func (p Pair) FindLoop(owner host.Properties) string {
	for _, kind := range startingTies {
		for _, other := range p.listTies(owner, kind) {
			if startsOwner(owner, kind, other) {
				return other
			}
		}
	}
	return ""
}

// mountCheck and unitCheck stand in for Requires= on the unit in $0. unitCheck also passes for a one-shot service that has
// ended, and for one that its conditions have skipped.
var (
	mountCheck = strings.TrimSpace(deploy.SystemdFile("k3s/require-mount.part"))
	unitCheck  = strings.TrimSpace(deploy.SystemdFile("k3s/require-unit.part"))
)

// softenRequirement returns what stands in for a Requires= that something else has added to the owner's unit. The owner may
// remove that unit and reboot at once, or after a leave. A twin that required it would then never start.
func softenRequirement(owner host.Properties, other string) (ties, checks []Directive) {
	ties = []Directive{newTie("Wants", other)}

	// Otherwise a stop of the owner's idle unit would reach the twin.
	stopsWithOwner := slices.Contains(owner["ConsistsOf"], other) || slices.Contains(owner["PropagatesStopTo"], other)
	if !stopsWithOwner {
		ties = append(ties, newTie("PartOf", other))
	}

	var check string
	switch {
	case strings.HasSuffix(other, ".mount") && !slices.Contains(owner["Before"], other):
		check, ties = mountCheck, append(ties, newTie("After", other))
	case slices.Contains(owner["After"], other):
		check = unitCheck
	default: // systemd does not wait for it either
		return ties, nil
	}
	return ties, []Directive{{"Service", "ExecStartPre", "/bin/sh -c " + quoteWord(check) + " " + quoteWord(other)}}
}

// dropRoleTies removes from the owner's dependencies both of K3s's units, and what would start the owner's.
func (p Pair) dropRoleTies(owner host.Properties, d Directive) Directive {
	if slices.Contains(forwardTies, d.key) {
		d.value = strings.Join(slices.DeleteFunc(strings.Fields(d.value), func(unit string) bool {
			return unit == p.Owner || unit == p.Twin || startsOwner(owner, d.key, unit)
		}), " ")
	}
	return d
}

// MountUnits returns the names that systemd gives to mounts at a folder, and at those above it.
func MountUnits(dir string) (units []string) {
	for dir = filepath.Join("/", dir); dir != "/"; dir = filepath.Dir(dir) {
		units = append(units, systemdunit.UnitNamePathEscape(dir)+".mount")
	}
	return units
}
