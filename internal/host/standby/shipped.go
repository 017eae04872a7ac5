package standby

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"suffrage/deploy"
	"suffrage/internal/host/guest"
	"suffrage/internal/rules/distro"
)

// The names of the units, and the default paths in them.
const (
	agentUnit      = "suffrage-agent.service"
	memberUnit     = "suffrage-member.service"
	controllerUnit = "suffrage-controller.service"
	authorityUnit  = "suffrage-authority.service"
	programUnit    = "suffrage-run@.service"
	addressUnit    = "suffrage-address.service"
	addressTarget  = "suffrage-address.target"
	holdUnit       = "suffrage-hold.service"
	holdSocket     = "suffrage-hold.socket"

	shippedData   = "/var/lib/suffrage"
	shippedConfig = "/etc/suffrage/suffrage.yaml"

	usualK3sDataDir = "/var/lib/rancher/k3s"
)

// HandoverUnit takes the CA over as root. The agent starts it.
const HandoverUnit = "suffrage-handover.service"

// SealUnit encrypts K3s's token as root, where K3s uses Suffrage's etcd. The agent starts it.
const SealUnit = "suffrage-seal.service"

// decisionsFolder is the controller's folder in the data directory.
const decisionsFolder = "decisions"

// fleetFolder has the signed host list, in the data directory. The agent writes it, and everybody may read it.
const fleetFolder = "fleet"

// hiddenFromMember are the folders in the data directory that the member's unit hides, if they exist when it
// starts.
var hiddenFromMember = []string{"agent", decisionsFolder, "snapshots"}

// layout is where the program, its units and polkit's rule lie on a host.
type layout struct{ program, unitDir, rules string }

// Drop-ins lie in /etc in both layouts, except those of k3s_last.go. Units never do, because systemctl cannot mask a
// unit that lies in /etc.
var (
	byHand   = layout{"/usr/local/bin/suffrage", LocalUnitDir, "/etc/polkit-1/rules.d/50-suffrage.rules"}
	packaged = layout{"/usr/bin/suffrage", "/usr/lib/systemd/system", "/usr/share/polkit-1/rules.d/50-suffrage.rules"}
)

// rebootRules let the agent reboot the host, and addressRules let the address's service start and stop its
// target. Only Prepare writes them, because a package must not.
const (
	rebootRules  = "/etc/polkit-1/rules.d/51-suffrage-reboot.rules"
	addressRules = "/etc/polkit-1/rules.d/52-suffrage-address.rules"
)

// LocalUnitDir has the units that Prepare writes.
const LocalUnitDir = "/usr/local/lib/systemd/system"

const dropInDir = "/etc/systemd/system"

// FenceDropIn ties a unit of K3s to the fence. In Suffrage's own units it has what they need beside K3s.
const FenceDropIn = "suffrage.conf"

// detectLayout returns the paths of a package's installation or of a manual one. It knows a package by the
// agent's unit.
func (h Host) detectLayout() layout {
	if _, err := os.Stat(h.underRoot(path.Join(packaged.unitDir, agentUnit))); err == nil {
		return packaged
	}
	return byHand
}

// IsPackaged reports whether a package has installed Suffrage.
func (h Host) IsPackaged() bool { return h.detectLayout() == packaged }

// ShippedFile is a unit, drop-in or polkit rule that a standby needs.
type ShippedFile struct {
	// Unit is the unit whose check requires the file. It is empty for polkit's rules and optional files.
	Unit, Path, Content string
	// packaged says that it came with the package, so Prepare only checks it. A copy elsewhere
	// would hide the package's next version.
	packaged bool
}

// shippedFiles returns all units, drop-ins and polkit rules that this host needs, with their contents. The twin is
// not among them.
func (h Host) shippedFiles() []ShippedFile {
	if h.InContainer() {
		return nil
	}
	ours := []string{agentUnit, memberUnit, controllerUnit}
	switch {
	case h.Alone:
		ours = []string{controllerUnit}
	case h.External, h.K3s != nil:
		ours = []string{agentUnit, controllerUnit}
	}
	if h.Address {
		ours = append(ours, addressUnit, addressTarget)
	}
	at := h.detectLayout()
	var out []ShippedFile
	for _, unit := range ours {
		text := strings.ReplaceAll(deploy.SystemdFile(unit), byHand.program, at.program)
		out = append(out, ShippedFile{unit, path.Join(at.unitDir, unit), text, at == packaged})
		if text := h.renderDataDropIn(unit); text != "" {
			out = append(out, ShippedFile{unit, path.Join(dropInDir, unit+".d", "suffrage-data.conf"), text, false})
		}
	}
	if !h.Alone { // the agent starts it
		out = append(out, ShippedFile{agentUnit, path.Join(at.unitDir, programUnit), deploy.SystemdFile(programUnit), at == packaged})
	}
	if !h.Alone && (h.External || h.K3s != nil) { // no check requires them, because the leader moves without a hold too
		for _, unit := range []string{holdUnit, holdSocket} {
			text := strings.ReplaceAll(deploy.SystemdFile(unit), byHand.program, at.program)
			out = append(out, ShippedFile{"", path.Join(at.unitDir, unit), text, at == packaged})
		}
	}
	if h.Reboot && h.K3s == nil { // beside K3s the agent runs as root
		out = append(out, ShippedFile{"", rebootRules, deploy.SystemdFile("reboot.rules"), false})
	}
	if h.Address && h.K3s == nil {
		out = append(out, ShippedFile{"", addressRules, deploy.SystemdFile("address.rules"), false})
	}
	if h.External {
		return out
	}
	handover := strings.ReplaceAll(deploy.SystemdFile(HandoverUnit), byHand.program, at.program)
	out = append(out, ShippedFile{agentUnit, path.Join(at.unitDir, HandoverUnit), handover, at == packaged})
	if h.K3s == nil {
		seal := strings.ReplaceAll(deploy.SystemdFile(SealUnit), byHand.program, at.program)
		out = append(out, ShippedFile{"", path.Join(at.unitDir, SealUnit), seal, at == packaged})
		return append(out, ShippedFile{"", at.rules, deploy.SystemdFile("suffrage.rules"), at == packaged})
	}
	return append(out, h.shippedK3sFiles(at.program, ours)...)
}

// shippedK3sFiles returns the files that only a host with K3s's embedded etcd needs. program is the path of
// Suffrage, and ours are its units on this host.
func (h Host) shippedK3sFiles(program string, ours []string) (out []ShippedFile) {
	server := h.ServerUnitName()
	forThisHost := strings.NewReplacer(
		byHand.program, program,
		shippedData, h.Data,
		joinMountUnits(shippedData), joinMountUnits(h.Data),
		usualK3sDataDir, h.K3s.DataDir,
		"/etc/rancher/k3s/config.yaml.d", h.K3s.ConfigDir,
		"WantedBy=k3s.service", "WantedBy="+server,
	)
	addRequired := func(unit, name, text string) {
		out = append(out, ShippedFile{Unit: unit, Path: path.Join(dropInDir, unit+".d", name), Content: text})
	}
	addOptional := func(unit, name, text string) {
		out = append(out, ShippedFile{Path: path.Join(dropInDir, unit+".d", name), Content: text})
	}
	if server != distro.K3s.ServerUnit {
		addOptional(agentUnit, "suffrage-order.conf", "# At a shutdown the agent stops after K3s's server.\n[Unit]\nBefore="+server+"\n")
	}
	if text := h.renderLinkDropIn(); text != "" {
		addOptional(agentUnit, "suffrage-datastore.conf", text)
	}
	addOptional(holdSocket, FenceDropIn, deploy.SystemdFile("k3s/"+holdSocket+".d/suffrage.conf"))
	addOptional(server, guest.JoinDropIn, forThisHost.Replace(deploy.SystemdFile("k3s/join.conf")))
	addRequired(server, StartDropIn, forThisHost.Replace(deploy.SystemdFile("k3s/start.conf")))
	for _, d := range []struct{ unit, from string }{
		{agentUnit, agentUnit},
		{controllerUnit, controllerUnit},
		{server, "k3s.service"},
		{h.K3s.AgentUnit, "k3s-agent.service"},
		{addressUnit, addressUnit},
	} {
		if d.unit != "" && (d.unit != addressUnit || h.Address) {
			addRequired(d.unit, FenceDropIn, forThisHost.Replace(deploy.SystemdFile("k3s/"+d.from+".d/suffrage.conf")))
		}
	}
	for _, unit := range ours {
		if text := h.renderHomeDropIn(unit); text != "" && unit != addressTarget {
			addRequired(unit, homeDropIn, text)
		}
	}

	twin := h.findTwinPair().Twin
	if h.TakesLastDropIns() || twin == server { // they have to follow the check of the marker
		checks := forThisHost.Replace(deploy.SystemdFile("k3s/start-last.conf"))
		out = append(out, ShippedFile{Path: lastDropInPath(server, LastStartDropIn), Content: checks})
	}
	if twin != "" {
		follow := strings.ReplaceAll(deploy.SystemdFile(FollowUnit), byHand.program, program)
		out = slices.Concat(out, h.KillallFiles(), []ShippedFile{h.LastMarkerCheck(twin),
			{Path: path.Join(h.detectLayout().unitDir, FollowUnit), Content: follow, packaged: h.IsPackaged()}})
	}
	return out
}

// findShippedUnit returns the path of a unit's main file, and whether Suffrage supplies it.
func (h Host) findShippedUnit(unit string) (file string, ours bool) {
	if unit == h.findTwinPair().Twin {
		return twinPath(unit), true
	}
	for _, s := range h.shippedFiles() {
		if s.Unit == unit && path.Base(s.Path) == unit {
			return s.Path, true
		}
	}
	return "", false
}

// renderDataDropIn returns the drop-in that points a unit at another data or records directory than the default,
// or "" if it needs none.
func (h Host) renderDataDropIn(unit string) string {
	switch {
	case unit == controllerUnit && (h.Data != shippedData || h.Records != shippedData+"/"+decisionsFolder):
		return fmt.Sprintf("# data, or controller.records, is another directory than the unit names.\n[Service]\n"+
			"StateDirectory=\nTemporaryFileSystem=\nTemporaryFileSystem=%s:ro\nBindPaths=\nBindPaths=%s\nBindReadOnlyPaths=\nBindReadOnlyPaths=-%s\n",
			h.Data, h.Records, path.Join(h.Data, fleetFolder))
	case unit == controllerUnit || unit == addressUnit || unit == addressTarget || h.Data == shippedData:
		return ""
	}
	text := "# data is another directory than the unit names.\n[Unit]\n"
	if unit == memberUnit {
		text += fmt.Sprintf("AssertPathExists=!%s/fence.json\n", h.Data)
	}
	// Unlike StateDirectory=, ReadWritePaths= waits for no filesystem.
	text += fmt.Sprintf("RequiresMountsFor=%s\n[Service]\n", h.Data)
	if unit == memberUnit {
		text += fmt.Sprintf("ExecCondition=test ! -e %s/fence.json\n", h.Data)
	}
	text += fmt.Sprintf("ReadWritePaths=%s\n", h.Data)
	if unit != memberUnit {
		return text + "ReadOnlyPaths=-" + path.Join(h.Data, decisionsFolder) + "\n"
	}
	text += "InaccessiblePaths="
	for i, name := range hiddenFromMember {
		text += strings.Repeat(" ", min(i, 1)) + "-" + path.Join(h.Data, name)
	}
	return text + "\nReadOnlyPaths=-" + path.Join(h.Data, fleetFolder) + "\n"
}
