package standby

import (
	"fmt"
	"os"
	"path"
	"strings"

	"suffrage/deploy"
	"suffrage/internal/distro"
)

// Names of the units, and where they say that everything is written.
const (
	agentUnit      = "suffrage-agent.service"
	memberUnit     = "suffrage-member.service"
	controllerUnit = "suffrage-controller.service"
	programUnit    = "suffrage-run@.service"
	addressUnit    = "suffrage-address.service"
	addressTarget  = "suffrage-address.target"

	shippedData   = "/var/lib/suffrage"
	shippedConfig = "/etc/suffrage/suffrage.yaml"
)

// HandoverUnit takes the CA over as root. The agent starts it.
const HandoverUnit = "suffrage-handover.service"

// decisions is the folder of data that is the controller's.
const decisions = "decisions"

// fleet is the folder of data that has the signed list of hosts. The agent writes it, and everybody may
// read it.
const fleet = "fleet"

// folders are those of data in which a member has no business: its unit bars it from
// them, as far as they are there when it starts.
var folders = []string{"agent", decisions, "snapshots"}

// layout is where the program, its units and polkit's rule lie on a host.
type layout struct{ program, unitDir, rules string }

// Drop-ins lie in /etc in both layouts. Units never do, because systemctl cannot mask a
// unit that lies in /etc.
var (
	byHand   = layout{"/usr/local/bin/suffrage", "/usr/local/lib/systemd/system", "/etc/polkit-1/rules.d/50-suffrage.rules"}
	packaged = layout{"/usr/bin/suffrage", "/usr/lib/systemd/system", "/usr/share/polkit-1/rules.d/50-suffrage.rules"}
)

// rebootRules let the agent reboot the host, and addressRules let the address's service start and stop its
// target. Only Prepare writes them, because a package must not.
const (
	rebootRules  = "/etc/polkit-1/rules.d/51-suffrage-reboot.rules"
	addressRules = "/etc/polkit-1/rules.d/52-suffrage-address.rules"
)

const dropInDir = "/etc/systemd/system"

// layout tells how Suffrage was installed here. A package brings the agent's unit.
func (h Host) layout() layout {
	if _, err := os.Stat(h.at(path.Join(packaged.unitDir, agentUnit))); err == nil {
		return packaged
	}
	return byHand
}

// shipped is a file that a standby needs. Of is the unit that it is part of; none for
// polkit's rules.
type shipped struct {
	of, path, content string
	// packaged: it came with the package, so Prepare only checks it. A copy elsewhere
	// would hide the package's next version.
	packaged bool
}

// shipped are all files of this host, those of one unit together.
func (h Host) shipped() []shipped {
	if h.inContainer() {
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
	at := h.layout()
	var out []shipped
	for _, unit := range ours {
		text := strings.ReplaceAll(carried(unit), byHand.program, at.program)
		out = append(out, shipped{unit, path.Join(at.unitDir, unit), text, at == packaged})
		if text := h.elsewhere(unit); text != "" {
			out = append(out, shipped{unit, path.Join(dropInDir, unit+".d", "suffrage-data.conf"), text, false})
		}
	}
	if !h.Alone { // the agent starts it
		out = append(out, shipped{agentUnit, path.Join(at.unitDir, programUnit), carried(programUnit), at == packaged})
	}
	if h.Reboot && h.K3s == nil { // beside K3s the agent runs as root
		out = append(out, shipped{"", rebootRules, carried("reboot.rules"), false})
	}
	if h.Address && h.K3s == nil {
		out = append(out, shipped{"", addressRules, carried("address.rules"), false})
	}
	if h.External {
		return out
	}
	handover := strings.ReplaceAll(carried(HandoverUnit), byHand.program, at.program)
	out = append(out, shipped{agentUnit, path.Join(at.unitDir, HandoverUnit), handover, at == packaged})
	if h.K3s == nil {
		return append(out, shipped{"", at.rules, carried("suffrage.rules"), at == packaged})
	}
	put := strings.NewReplacer(byHand.program, at.program, shippedData, h.Data, "/var/lib/rancher/k3s", h.K3s.DataDir, "/etc/rancher/k3s/config.yaml.d", h.K3s.ConfigDir,
		"WantedBy=k3s.service", "WantedBy="+h.serverName())
	if twin := h.k3sTwin(); twin.of != "" {
		out = append(out, twin)
		out = append(out, h.killallFiles()...)
	}
	if name := h.serverName(); name != distro.K3s.ServerUnit {
		out = append(out, shipped{"", path.Join(dropInDir, agentUnit+".d", "suffrage-order.conf"), "# At a shutdown the agent stops after K3s's server.\n[Unit]\nBefore=" + name + "\n", false})
	}
	if s := h.K3s.joins(); s != "" {
		out = append(out, shipped{"", path.Join(dropInDir, h.serverName()+".d", "suffrage-join.conf"), s, false})
	}
	out = append(out, shipped{h.serverName(), path.Join(dropInDir, h.serverName()+".d", startDropIn), put.Replace(carried("k3s/start.conf")), false})
	for _, d := range []struct{ unit, from string }{
		{agentUnit, agentUnit}, {controllerUnit, controllerUnit}, {h.serverName(), "k3s.service"}, {h.K3s.AgentUnit, "k3s-agent.service"}, {addressUnit, addressUnit},
	} {
		if d.unit != "" && (d.unit != addressUnit || h.Address) {
			out = append(out, shipped{d.unit, path.Join(dropInDir, d.unit+".d", "suffrage.conf"), put.Replace(carried("k3s/" + d.from + ".d/suffrage.conf")), false})
		}
	}
	for _, unit := range ours {
		if text := h.homeAccess(unit); text != "" && unit != addressTarget {
			out = append(out, shipped{unit, path.Join(dropInDir, unit+".d", homeDropIn), text, false})
		}
	}
	return out
}

// unitOf is the file of a unit itself, and not of a drop-in, where Suffrage brings it.
func (h Host) unitOf(unit string) (file string, ours bool) {
	for _, s := range h.shipped() {
		if s.of == unit && path.Base(s.path) == unit {
			return s.path, true
		}
	}
	return "", false
}

// elsewhere is what has to be said where data or the records are in another place
// than the units name, and nothing else.
func (h Host) elsewhere(unit string) string {
	switch {
	case unit == controllerUnit && (h.Data != shippedData || h.Records != shippedData+"/"+decisions):
		return fmt.Sprintf("# data, or controller.records, is another directory than the unit names.\n[Service]\n"+
			"StateDirectory=\nTemporaryFileSystem=\nTemporaryFileSystem=%s:ro\nBindPaths=\nBindPaths=%s\nBindReadOnlyPaths=\nBindReadOnlyPaths=-%s\n", h.Data, h.Records, path.Join(h.Data, fleet))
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
		return text + "ReadOnlyPaths=-" + path.Join(h.Data, decisions) + "\n"
	}
	text += "InaccessiblePaths="
	for i, name := range folders {
		text += strings.Repeat(" ", min(i, 1)) + "-" + path.Join(h.Data, name)
	}
	return text + "\nReadOnlyPaths=-" + path.Join(h.Data, fleet) + "\n"
}

// carried is a file of deploy/systemd.
func carried(name string) string {
	b, err := deploy.Systemd.ReadFile("systemd/" + name)
	if err != nil {
		panic("standby: " + err.Error()) // a name of ours
	}
	return string(b)
}
