// Package twinunit renders the unit for K3s's other role from the owner's unit, and compares the two. It only computes.
// Package standby asks systemd, and writes the files.
package twinunit

import (
	"regexp"
	"slices"
	"strings"

	"suffrage/membership/host"
)

// The twin has the command line and the dependencies that systemd reports of the owner's unit. Its other directives come from
// the files that systemd has loaded, because no property has all of them: StandardOutput= lacks its path. Compare
// judges the result.

// Render returns what the twin takes from the owner's unit. own are the directives of that unit, added those of the owner's
// drop-ins for the twin, and command is the command line in the twin's role. checks has to follow the twin's own conditions.
// secretsText is for the file p.Secrets, and is empty if the twin needs none.
func (p Pair) Render(owner host.Properties, environment, command []string, own, added []Directive) (body, checks, secretsText string) {
	hidden := findSecretVariables(environment)
	directives := p.renderDirectives(owner, own, command, hidden)
	for _, d := range added { // the file would override a variable that the owner has given to the twin
		for _, word := range rawWord.FindAllString(d.value, -1) {
			if d.key == "Environment" {
				delete(hidden, variableName(word))
			}
		}
	}
	if len(hidden) > 0 {
		directives = slices.Insert(directives, 0, Directive{"Service", "EnvironmentFile", p.Secrets})
	}

	body, checks = deferRequiredFiles(formatDirectives(directives))
	return body, checks, hidden.format()
}

// renderDirectives returns what the twin takes from the owner's unit. It adds the secrets of the command line to hidden.
func (p Pair) renderDirectives(owner host.Properties, own []Directive, command []string, hidden secrets) []Directive {
	var kept []Directive
	for _, d := range own {
		d = d.expandName(p.Owner)
		changed := p.dropRoleTies(owner, d)
		if d.key == "Environment" {
			changed.value = hidden.hideInVariables(d.value)
		}

		// An alias has one unit. A credential is a secret, so Compare names the lack of it.
		isLeftOut := slices.Contains([]string{"ExecStart", "Alias", "SetCredential"}, d.key) || d.section == ""
		if isEmptied := changed.value == "" && d.value != ""; !isLeftOut && !isEmptied {
			kept = append(kept, changed)
		}
	}

	ties, checks := p.addedTies(owner, kept)
	start := Directive{"Service", "ExecStart", formatStart(owner, hidden.hideInCommand(command))}
	return slices.Concat(ties, checks, kept, []Directive{start})
}

// environmentFile matches a required file without wildcards, and the empty value that ends the earlier ones.
var environmentFile = regexp.MustCompile(`(?m)^EnvironmentFile=(/[^\s*?\[]*|)$`)

// fileCheck is the command that requires a file. Unlike test, it names a missing one.
const fileCheck = "stat --dereference --printf="

// deferRequiredFiles makes a unit's environment files optional, and returns lines that require them later. Without such
// a file systemd runs no condition, so the twin would keep retrying after K3s's uninstall script has deleted it.
func deferRequiredFiles(unit string) (optional, checks string) {
	optional = environmentFile.ReplaceAllStringFunc(unit, func(line string) string {
		file := strings.TrimPrefix(line, "EnvironmentFile=")
		if file == "" {
			checks = ""
			return line
		}
		checks += "ExecStartPre=" + fileCheck + " " + file + "\n"
		return "EnvironmentFile=-" + file
	})
	return optional, checks
}
