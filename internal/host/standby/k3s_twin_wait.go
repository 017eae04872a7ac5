package standby

import (
	"path"
	"regexp"
)

// The twin starts whenever the owner's unit would. So it requires no mount, because systemd never repeats a start whose
// dependency has failed. It waits by failing, and Restart= tries again.

// renderTwinDependencies returns the twin's first section. original is the file of the owner's unit.
func (h Host) renderTwinDependencies(original string) string {
	// A mount that is under way may cover an old copy of the data. An order alone cannot fail the start.
	text := "[Unit]\nAfter=" + joinMountUnits(h.K3s.DataDir) + "\n"

	// The twin fails sooner than K3s would, so it could reach systemd's limit on starts where the owner's unit does not.
	text += "StartLimitIntervalSec=0\n"

	if isByInstaller(original) {
		text += "Wants=" + KillallUnit + " " + KillallWatcher + "\n"
	}
	return text
}

// renderMarkerChecks returns the twin's last section. With it the twin waits for K3s's data, and ends with the K3s that it
// was made for.
func (h Host) renderMarkerChecks(original, program string) string {
	return h.FillK3sTemplate("twin.conf", "@OWNERS_UNIT@", original, "@OWNERS_NAME@", path.Base(original),
		"@KILLALL@", h.findKillallScript(program))
}

// findKillallScript returns the path at which K3s's installer puts k3s-killall.sh.
func (h Host) findKillallScript(program string) string {
	return path.Join(path.Dir(h.resolveProgram(program)), "k3s-killall.sh")
}

// alternativeCondition matches a condition of which a unit needs only one.
var alternativeCondition = regexp.MustCompile(`(?m)^Condition\w+=\|`)

// renderUninstallCheck returns a section that ends the twin once K3s's uninstall script has run. That script may have
// deleted a folder without which systemd runs none of the twin's commands. unit is the text that the twin copies.
func (h Host) renderUninstallCheck(unit, original, program string) string {
	if alternativeCondition.MatchString(unit) { // ours would outvote the owner's
		return ""
	}
	killall := h.findKillallScript(program)
	return "\n[Unit]\n# K3s's uninstall script deletes both.\nConditionPathExists=|" + original + "\nConditionPathExists=|" + killall + "\n"
}
