package standby

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/twinunit"
)

// A host runs K3s's server while it has a vote, and K3s's agent otherwise. K3s's installer lays down
// one of the two units. Prepare makes the other one like it, where the installer neither looks nor
// writes. If the installer is run for the other role too, its unit goes before this one.
// A package brings both units, but only the one in use has the host's token and flags. So Prepare's
// unit hides the other one.

// twinHeader begins a unit that Prepare made.
const twinHeader = "# Written by 'suffrage standby prepare' from "

// CheckTwin refuses a host on which Prepare cannot make the unit for K3s's other role. A twin that K3s runs in stays as it is.
func (h Host) CheckTwin(ctx context.Context) error {
	if h.isTwinInUse() {
		return nil
	}
	_, err := h.RenderTwin(ctx)
	return err
}

// findTwinPair finds out which of K3s's two units is missing. The result is empty if both are installed, or neither.
func (h Host) findTwinPair() twinunit.Pair {
	if h.K3s == nil || h.K3s.AgentUnit == "" || h.InContainer() {
		return twinunit.Pair{}
	}
	server, agent := h.findInstalledUnit(h.ServerUnitName()), h.findInstalledUnit(h.K3s.AgentUnit)
	switch {
	case server == "" || agent == "":
	case h.isUnusedPackageUnit(server) && h.isEnabled(agent):
		server = ""
	case h.isUnusedPackageUnit(agent) && h.isEnabled(server):
		agent = ""
	}
	switch {
	case server != "" && agent == "":
		return h.pair(h.ServerUnitName(), h.K3s.AgentUnit, server)
	case server == "" && agent != "":
		return h.pair(h.K3s.AgentUnit, h.ServerUnitName(), agent)
	}
	return twinunit.Pair{}
}

func (h Host) pair(owner, twin, ownerFile string) twinunit.Pair {
	return twinunit.Pair{Owner: owner, Twin: twin, OwnerFile: ownerFile, Data: h.Data, K3sData: h.K3s.DataDir, Secrets: TwinSecretsPath(twin)}
}

// findInstalledUnit returns the path of a unit's file, or "" if there is none or Prepare wrote it as the twin.
func (h Host) findInstalledUnit(unit string) string {
	for _, dir := range []string{dropInDir, byHand.unitDir, packaged.unitDir, "/lib/systemd/system"} {
		file := path.Join(dir, unit)
		if dir == byHand.unitDir && h.ReadTwin(unit) != "" {
			return ""
		}
		if _, err := os.Lstat(h.underRoot(file)); err == nil {
			return file
		}
	}
	return ""
}

// isEnabled reports whether a boot starts the unit in this file.
func (h Host) isEnabled(file string) bool {
	links, _ := filepath.Glob(h.underRoot(path.Join(dropInDir, "*.wants", path.Base(file))))
	return len(links) > 0
}

// isUnusedPackageUnit reports whether this file is a package's unit that the owner has neither enabled nor changed.
func (h Host) isUnusedPackageUnit(file string) bool {
	return strings.HasPrefix(strings.TrimPrefix(file, "/usr"), "/lib/") && !h.isEnabled(file) && len(h.ownersDropIns(file)) == 0
}

// ownersDropIns are the owner's drop-ins of the unit in this file, in systemd's order.
func (h Host) ownersDropIns(file string) []string {
	all, _ := filepath.Glob(h.underRoot(path.Join(dropInDir, path.Base(file)+".d", "*.conf")))
	return slices.DeleteFunc(all, isOurDropIn)
}

// IsTwinText reports whether Prepare has written this unit.
func IsTwinText(text []byte) bool { return strings.HasPrefix(string(text), twinHeader) }

// ReadTwin returns the text of the twin with this name, or "" if there is none. An installed unit may hide it.
func (h Host) ReadTwin(unit string) string {
	text, err := manifest.ReadSmallFile(h.underRoot(twinPath(unit)))
	if err != nil || !IsTwinText(text) {
		return ""
	}
	return string(text)
}

// twinPath returns the file of the twin with this name.
func twinPath(unit string) string { return path.Join(LocalUnitDir, unit) }
