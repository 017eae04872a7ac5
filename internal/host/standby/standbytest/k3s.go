package standbytest

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/datafence"
)

// This file has what an owner and systemd do to a Machine. The conditions of the units run in a real shell.

// The units of K3s's roles.
const ServerUnit, AgentUnit = "k3s.service", "k3s-agent.service"

// RoleUnits has those units by role.
var RoleUnits = map[string]string{"server": ServerUnit, "agent": AgentUnit}

// OtherRole returns "agent" for "server", and the reverse.
func OtherRole(role string) string {
	return map[string]string{"server": "agent", "agent": "server"}[role]
}

// InstallK3s does what K3s's installer does before it starts K3s.
func (m *Machine) InstallK3s(role string) {
	m.T.Helper()
	unit := RoleUnits[role]
	m.StageK3s("v1.36.3+k3s1")
	m.Must(m.Units.Enable(m.T.Context(), unit, false))
	m.Put(dropInDir+"/"+unit, "[Service]\nExecStart=/usr/local/bin/k3s "+role+"\n")
	m.Must(m.Units.Enable(m.T.Context(), unit, true))
	m.Must(m.Units.Reload(m.T.Context()))
}

// RunK3s writes the data that K3s has after its first start.
func (m *Machine) RunK3s(role string) {
	m.Put(K3sDataDir+"/agent/server-ca.crt", "ca")
	m.Put("/var/lib/kubelet/cpu_manager_state", "")
	if role == "server" {
		m.Put(K3sDataDir+"/server/tls/server-ca.key", "key")
		m.Put(K3sDatastore+"/member/wal/0.wal", "votes")
	}
}

// UninstallK3s does what K3s's uninstall scripts do.
func (m *Machine) UninstallK3s() {
	m.T.Helper()
	for _, unit := range RoleUnits {
		m.Units.Running[unit] = false
		if m.Has(dropInDir + "/" + unit) {
			m.Must(m.Units.Enable(m.T.Context(), unit, false))
			m.Must(os.Remove(m.Path(dropInDir + "/" + unit)))
		}
	}
	for _, file := range []string{"/etc/rancher/k3s", K3sDataDir, "/var/lib/kubelet", "/usr/local/bin/k3s"} {
		m.Must(os.RemoveAll(m.Path(file)))
	}
	m.Must(m.Units.Reload(m.T.Context()))
}

// UnitLines returns the rest of each line of a unit that has this prefix.
func (m *Machine) UnitLines(unit, prefix string) []string {
	text, _, _ := m.Units.Text(unit)
	values := []string{}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		if value, has := strings.CutPrefix(strings.TrimSpace(line), prefix); has {
			values = append(values, value)
		}
	}
	return values
}

var hostPath = regexp.MustCompile(`(^|[ "])(/var/lib/|/etc/|/usr/local/)`)

// moveBelowTop makes the paths of a script those of the test.
func (m *Machine) moveBelowTop(script string) string {
	return hostPath.ReplaceAllString(script, "${1}"+strings.TrimSuffix(m.Top, "/")+"$2")
}

// Start reports whether systemd would start a unit, and returns the unit's journal. Suffrage's program is not installed,
// and there is no mount unit.
func (m *Machine) Start(unit string, variables ...string) (starts bool, journal string) {
	if _, fragment, _ := m.Units.Text(unit); fragment == "" {
		return false, "no such unit"
	}
	for _, assertion := range m.UnitLines(unit, "AssertPathExists=") {
		file, mustLack := strings.CutPrefix(assertion, "!")
		if m.Has(file) == mustLack {
			return false, "Assertion failed"
		}
	}
	if anyOf := m.UnitLines(unit, "ConditionPathExists=|"); len(anyOf) > 0 && !slices.ContainsFunc(anyOf, m.Has) {
		return false, "No trigger condition was met"
	}

	var answers []string // of systemctl
	for _, other := range RoleUnits {
		answers = append(answers, "systemctl -q is-active "+other, strconv.FormatBool(m.Units.Running[other]))
	}
	withoutSystemd := strings.NewReplacer(append(answers, "systemctl show -p UnitFileState", "printf %.0sUnitFileState=",
		"exec timeout 3 systemctl stop", "exec false")...)

	var environment []string
	for _, assignment := range m.UnitLines(unit, "Environment=") {
		if assignment == "" {
			environment = nil
		} else if strings.HasPrefix(assignment, "SUFFRAGE_") {
			environment = append(environment, assignment)
		}
	}

	scripts := slices.DeleteFunc(m.UnitLines(unit, "ExecStartPre="), func(line string) bool { return !strings.Contains(line, "/bin/sh ") })
	for _, line := range append(m.UnitLines(unit, "ExecCondition="), scripts...) {
		line = strings.NewReplacer("$$", "$", "%%", "%", "%n", unit, "%H", m.Listed.Name, localProgram, "/not/installed").Replace(line)
		line = strings.TrimLeft(line, "-+")
		command := exec.CommandContext(m.T.Context(), "sh", "-c", m.moveBelowTop(withoutSystemd.Replace(line)))
		command.Env = slices.Concat([]string{"PATH=/usr/bin:/bin"}, environment, variables)
		if out, err := command.CombinedOutput(); err != nil {
			return false, strings.ReplaceAll(string(out), m.Path("/")+"/", "/")
		}
	}
	return true, ""
}

// WantBoot fails unless a boot starts K3s in this role alone.
func (m *Machine) WantBoot(role, when string) {
	m.T.Helper()
	for name, unit := range RoleUnits {
		_, err := os.Lstat(m.Units.Link(unit))
		starts, journal := m.Start(unit)
		if starts = starts && err == nil; starts != (name == role) {
			m.T.Errorf("%s: a boot starts %s: %t, and K3s should be %q\n%s", when, unit, starts, role, journal)
		}
	}
}

// TypeCommands does what the indented commands of a text do.
func (m *Machine) TypeCommands(text string) {
	m.T.Helper()
	var commands []string
	for line := range strings.Lines(text) {
		if joined, isCommand := strings.CutPrefix(line, "  sudo "); isCommand {
			commands = append(commands, strings.Split(joined, " && sudo ")...)
		}
	}

	for _, command := range commands {
		words := strings.Fields(command)
		switch {
		case words[0] == "systemctl" && words[2] == "--now":
			m.Must(m.Units.Enable(m.T.Context(), words[3], words[1] == "enable"))
		case words[0] == "rm", words[0] == "mv", words[0] == "mkdir":
			m.Must(exec.CommandContext(m.T.Context(), "sh", "-c", m.moveBelowTop(command)).Run())
		default:
			m.T.Fatalf("the owner cannot type %q", command)
		}
	}
}

// installed is a unit as K3s's installer writes it.
const installed = `[Unit]
Description=Lightweight Kubernetes

[Install]
WantedBy=multi-user.target

[Service]
Type=notify
EnvironmentFile=-/etc/default/%N
EnvironmentFile=-/etc/systemd/system/UNIT.env
KillMode=process
ExecStart=/usr/local/bin/k3s \
    COMMAND
`

// RenderK3sUnit returns that unit with a name and the words that follow the program.
func RenderK3sUnit(unit, command string) string {
	return strings.NewReplacer("UNIT", unit, "COMMAND", command).Replace(installed)
}

// StageK3s puts a program of this version in K3s's place.
func (m *Machine) StageK3s(version string) {
	m.Put("/usr/local/bin/k3s", "#!/bin/sh\necho 'k3s version "+version+" (abc)'\n")
	m.Must(os.Chmod(m.Path("/usr/local/bin/k3s"), 0o755))
}

// InstallBothRoles gives the host an own unit for each of K3s's roles, and the settings to join with.
func (m *Machine) InstallBothRoles() {
	m.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server\n")
	m.Put(dropInDir+"/k3s-agent.service", "[Service]\nExecStart=/usr/local/bin/k3s agent\n")
	m.StageK3s("v1.34.9+k3s1")
	m.Put(K3sConfig, "node-ip: 100.64.0.4\ntoken: secret\n")
}

// Swap makes this a host of a fleet. K3s was installed in one role, and Suffrage may have given it the other one.
// prepare is Suffrage's Prepare.
func (m *Machine) Swap(installed, present string, prepare func() []string) {
	m.T.Helper()
	if os.Geteuid() != 0 {
		m.T.Skip("SKIPPED: what K3s has is root's")
	}
	m.UninstallK3s()
	m.InstallK3s(installed)
	m.Put(K3sConfig, "token: secret\n")
	m.RunK3s(installed)
	prepare()

	switch {
	case installed == present:
		return
	case present == "server":
		m.Must(os.Remove(m.Path(Data + "/fence.json")))
		m.Put(Data+"/role.json", `{"role": "voter"}`)
		m.RunK3s(present)
	default:
		m.Put(Data+"/fence.json", `{"operation": "op"}`)
		m.Put(Data+"/role.json", `{"role": "standby"}`)
		m.Must(os.RemoveAll(m.Path(K3sDatastore)))
		m.Must(datafence.Set(m.Path(K3sDatastore)))
	}
	m.Put(K3sConfig+".d/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
}
