package install

import (
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/host/leaving"
	"suffrage/internal/show/view"
)

// Summary is what a person reads after a success. It leaves the changes out, because nobody finds a warning among forty.
func (a *LeaveAction) Summary() string {
	l := a.leaver
	paragraphs := []string{view.Wrap(l.describeResult(), "")}

	var warnings []string
	for _, warning := range slices.Concat(l.hostWarnings, l.fleetWarnings) {
		warnings = append(warnings, text.Fold(view.Width, leaving.WarningPrefix+warning))
	}
	for _, lines := range [][]string{warnings, l.nextSteps} {
		if len(lines) > 0 {
			paragraphs = append(paragraphs, strings.Join(lines, "\n"))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// describeResult says what has become of the host, of K3s and of the data.
func (l *uninstaller) describeResult() string {
	sentences := []string{l.s.Host + " has left its fleet."}
	if aside := l.findDataAside(); aside != "" {
		sentences = append(sentences, "Suffrage's data are in "+aside+".")
	}
	if l.k3s.UnitRuns && !l.HoldsK3s {
		sentences = append(sentences, "K3s keeps running in "+l.k3s.Unit+".")
	}
	if role := l.k3s.Role; role.Moved && l.h.IsInstalled(role.Other) {
		sentences = append(sentences, "Suffrage has changed its role, so read \"What K3s keeps\" in docs/2-install/uninstall.md "+
			"before you run K3s's installer or a playbook.")
	}
	return strings.Join(sentences, " ")
}

// findDataAside returns the newest folder into which a leave has moved the data directory, or "".
func (l *uninstaller) findDataAside() string {
	for _, dir := range []string{l.s.Data, filepath.Dir(l.s.Data)} { // a mount point has it inside
		found, err := filepath.Glob(filepath.Join(dir, filepath.Base(l.s.Data)+".removed-*"))
		if err == nil && len(found) > 0 {
			return slices.Max(found)
		}
	}
	return ""
}
