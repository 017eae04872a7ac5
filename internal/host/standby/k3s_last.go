package standby

import (
	"path"
	"strings"
)

// systemd runs a unit's own lines first, and then those of its drop-ins in the order of their names. One of the owner's
// may mount K3s's disk. So the checks that read K3s's data are in drop-ins whose names sort last.
//
// Those that Prepare writes are optional, because the unit and StartDropIn make the same checks without them.
// None is in /etc, where an older release would copy it into the twin as the owner's.
const (
	lastPrefix       = "zzzz-"
	lastMarkerDropIn = lastPrefix + "suffrage-marker.conf"
	lastRoleDropIn   = lastPrefix + RoleDropIn

	// LastStartDropIn has the checks of StartDropIn.
	LastStartDropIn = lastPrefix + StartDropIn
)

// LastMarkerCheck returns the drop-in with which the twin of this name waits for K3s's data.
func (h Host) LastMarkerCheck(twin string) ShippedFile {
	return ShippedFile{Path: lastDropInPath(twin, lastMarkerDropIn), Content: h.FillK3sTemplate("marker-last.conf")}
}

// LastRoleGuardPath returns the drop-in that follows a unit's RoleDropIn and LastMarkerCheck after a leave.
func LastRoleGuardPath(unit string) string { return lastDropInPath(unit, lastRoleDropIn) }

// TakesLastDropIns reports whether Suffrage can write those drop-ins, and a boot would load them. Only a twin
// requires that of a host.
func (h Host) TakesLastDropIns() bool {
	return h.findReadOnlyParent(LocalUnitDir) == "" && h.findUnitFolderMount() == ""
}

func lastDropInPath(unit, name string) string { return path.Join(LocalUnitDir, unit+".d", name) }

// isOurDropIn reports whether Suffrage has written a drop-in.
func isOurDropIn(file string) bool {
	return strings.HasPrefix(strings.TrimPrefix(path.Base(file), lastPrefix), "suffrage")
}
