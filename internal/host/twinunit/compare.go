package twinunit

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/lists"
	"suffrage/membership/host"
)

// K3s has to run the same in either role. Compare takes every property that systemd reports, also those of a future
// version. Only this file says what may differ.

// unitState matches the properties that say which unit this is, and how it is doing. WatchdogUSec is that of the last start.
var unitState = regexp.MustCompile(`^(Id|Names|Following|Description|Documentation|FragmentPath|SourcePath|DropInPaths|LoadError|` +
	`UnitFilePreset|NeedDaemonReload|Job|Markers|Refs|InvocationID|ActivationDetails|DebugInvocation|AccessSELinuxContext|` +
	`UID|GID|MainPID|ControlPID|NRestarts|NFileDescriptorStore|RestartUSecNext|CPUUsageNSec|MemoryAvailable|ControlGroup(Id)?)$|` +
	`^(Can[A-Z]|Effective|ExecMain|Status)|(State|Result|Timestamp|TimestampMonotonic|Current|Peak|Kills)$|` +
	`^I[OP](Read|Write|Ingress|Egress)(Bytes|Packets|Operations)$|^WatchdogUSec$`)

// suffragesEntry matches the commands, conditions and files that Suffrage adds to either unit.
var suffragesEntry = regexp.MustCompile(`(?i)suffrage|/fence\.json`)

// suffragesVariable matches the variables that Suffrage adds to either unit.
var suffragesVariable = regexp.MustCompile(`^SUFFRAGE_|^K3S_CONFIG_FILE=`)

// Difference is a property in which the twin differs from the owner's unit.
type Difference struct {
	Property string
	// Names are the units or the variables that differ. A value may be a secret, so it never has one.
	Names []string
}

// Facts is what Compare needs.
type Facts struct {
	Pair
	Owners, Ours host.Properties
	// Command is the owner's command line in the twin's role, and Hidden is the text of the twin's file of secrets.
	Command []string
	Hidden  string
}

// Compare returns all differences between the two units that the role does not need, sorted by property.
func Compare(f Facts) (all []Difference) {
	owners, ours := f.normalize(f.ownersInRole()), f.normalize(f.oursWithSecrets())
	f.allowRoleDifferences(owners, ours)

	properties := slices.Concat(slices.Collect(maps.Keys(owners)), slices.Collect(maps.Keys(ours)))
	slices.Sort(properties)
	for _, property := range slices.Compact(properties) {
		if slices.Equal(owners[property], ours[property]) {
			continue
		}
		d := Difference{Property: property}
		if isTie(property) || property == "Environment" {
			for _, entry := range slices.Concat(lists.Without(owners[property], ours[property]), lists.Without(ours[property], owners[property])) {
				d.Names = append(d.Names, variableName(entry))
			}
			slices.Sort(d.Names)
			d.Names = slices.Compact(d.Names)
		}
		all = append(all, d)
	}
	return all
}

func isTie(property string) bool {
	return slices.Contains(forwardTies, property) || backwardTies[property] != ""
}

// ownersInRole returns the owner's properties with the command line of the twin's role.
func (f Facts) ownersInRole() host.Properties {
	p := maps.Clone(f.Owners)
	if starts := p["ExecStartEx"]; len(starts) > 0 {
		flags, program, _ := host.SplitCommand(starts[0])
		p["ExecStartEx"] = append([]string{host.JoinCommand(flags, program, f.Command...)}, starts[1:]...)
	}
	return p
}

// oursWithSecrets returns the twin's properties as if it had its secrets itself.
func (f Facts) oursWithSecrets() host.Properties {
	p := maps.Clone(f.Ours)
	if !slices.Contains(p["EnvironmentFiles"], "-"+f.Secrets) {
		return p
	}
	starts, variables := slices.Clone(p["ExecStartEx"]), slices.Clone(p["Environment"])
	for name, value := range parseSecrets(f.Hidden) {
		variables = slices.DeleteFunc(variables, func(v string) bool { return variableName(v) == name })
		variables = append(variables, name+"="+value)
		if len(starts) > 0 && suffragesVariable.MatchString(name) {
			starts[0] = strings.ReplaceAll(starts[0], "${"+name+"}", strings.ReplaceAll(value, "$", "$$"))
		}
	}
	p["ExecStartEx"], p["Environment"] = starts, variables
	return p
}

// normalize returns a unit's settings without its state and without Suffrage's lines. Lists whose order has no meaning are
// sorted.
func (f Facts) normalize(unit host.Properties) host.Properties {
	unit = restoreRequirements(unit)
	out := host.Properties{}
	for name, entries := range unit {
		entries = slices.Clone(entries)
		_, hasExtendedForm := unit[name+"Ex"]
		isOrdered := name == "EnvironmentFiles" || strings.HasPrefix(name, "Exec") && strings.HasSuffix(name, "Ex")
		switch {
		case unitState.MatchString(name), hasExtendedForm, name == "ConflictedBy":
			continue
		case isTie(name):
			entries = f.listTies(unit, name)
		case name == "ExecStartEx":
			entries = replaceInAll(entries, "$$", "$") // a secret may have had either
		case name == "Environment":
			entries = slices.DeleteFunc(entries, suffragesVariable.MatchString)
		case name == "RequiresMountsFor":
			entries = lists.Without(entries, []string{f.Data})
		case name == "Conditions", name == "Asserts":
			entries = slices.DeleteFunc(entries, func(c string) bool { return suffragesEntry.MatchString(c) || f.isUninstallCheck(c) })
		case name == "EnvironmentFiles":
			entries = slices.DeleteFunc(entries, suffragesEntry.MatchString)
		case isOrdered: // a command may name the unit in which it runs
			entries = replaceInAll(slices.DeleteFunc(entries, suffragesEntry.MatchString), f.Twin, f.Owner)
		}
		if !isOrdered {
			slices.Sort(entries)
		}
		out[name] = entries
	}
	return out
}

func replaceInAll(entries []string, old, with string) (out []string) {
	for _, entry := range entries {
		out = append(out, strings.ReplaceAll(entry, old, with))
	}
	return out
}

// isUninstallCheck reports whether a condition is from renderUninstallCheck.
func (p Pair) isUninstallCheck(condition string) bool {
	file, is := strings.CutPrefix(condition, "ConditionPathExists=|")
	return is && (file == p.OwnerFile || strings.HasSuffix(file, "/k3s-killall.sh"))
}

// restoreRequirements replaces the commands with which the twin waits for a file or a unit by the requirements that they
// stand for.
func restoreRequirements(unit host.Properties) host.Properties {
	p := host.Properties{}
	maps.Copy(p, unit)
	p["ExecStartPreEx"], p["EnvironmentFiles"] = nil, slices.Clone(unit["EnvironmentFiles"])
	for _, command := range unit["ExecStartPreEx"] {
		_, _, args := host.SplitCommand(command)
		switch {
		case len(args) == 4 && strings.Join(args[:3], " ") == fileCheck:
			for i, file := range p["EnvironmentFiles"] {
				if file == "-"+args[3] {
					p["EnvironmentFiles"][i] = args[3]
				}
			}
		case len(args) == 4 && (args[2] == mountCheck || args[2] == unitCheck) && slices.Contains(unit["Wants"], args[3]):
			p["Requires"] = slices.Concat(p["Requires"], args[3:])
		default:
			p["ExecStartPreEx"] = append(p["ExecStartPreEx"], command)
		}
	}
	return p
}

// allowRoleDifferences takes out of two normalized units what the twin may have in another way.
func (f Facts) allowRoleDifferences(owners, ours host.Properties) {
	ignore := func(property string, entries []string) {
		owners[property], ours[property] = lists.Without(owners[property], entries), lists.Without(ours[property], entries)
	}

	// The twin waits for K3s's data by failing, so it has no limit on starts. It follows the mounts of those data.
	if slices.Equal(ours["StartLimitIntervalUSec"], []string{"0"}) {
		owners["StartLimitIntervalUSec"] = []string{"0"}
	}
	ignore("After", lists.Without(MountUnits(f.K3sData), owners["After"]))

	// It has weaker ties to what the owner's unit requires: see softenRequirement.
	for _, unit := range slices.Clone(owners["Requires"]) {
		isMount := strings.HasSuffix(unit, ".mount")
		isAwaited := slices.Contains(owners["After"], unit) || isMount && !slices.Contains(owners["Before"], unit)
		if !isAwaited && slices.Contains(ours["Wants"], unit) {
			ignore("Requires", []string{unit})
		}
		weaker := []string{"Wants", "PartOf"}
		if isMount {
			weaker = append(weaker, "After")
		}
		for _, kind := range weaker {
			ignore(kind, lists.Without([]string{unit}, owners[kind]))
		}
	}

	// Another check names a unit that is not enabled.
	isEnabled := func(unit host.Properties) bool { return slices.Equal(unit["UnitFileState"], []string{"enabled"}) }
	if !isEnabled(f.Owners) || !isEnabled(f.Ours) {
		for _, kind := range []string{"WantedBy", "RequiredBy"} {
			targets := slices.DeleteFunc(slices.Concat(owners[kind], ours[kind]), func(u string) bool { return !strings.HasSuffix(u, ".target") })
			ignore(kind, targets)
			ignore("Before", targets)
		}
	}
}

// String names the property as a unit file does.
func (d Difference) String() string {
	name := strings.Replace(strings.TrimSuffix(d.Property, "Ex"), "USec", "Sec", 1)
	if len(d.Names) == 0 {
		return name
	}
	return name + " (" + strings.Join(d.Names, " ") + ")"
}

// OthersDirective returns the directive with which another unit states this difference, or "" if none does.
func (d Difference) OthersDirective() string { return backwardTies[d.Property] }
