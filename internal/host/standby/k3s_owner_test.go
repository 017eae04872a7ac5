package standby

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"suffrage/internal/base/datafence"
)

// This file has what an owner and systemd do to a rig. The conditions of the units run in a real shell.

const serverUnit, k3sAgentUnit = "k3s.service", "k3s-agent.service"

var roleUnits = map[string]string{"server": serverUnit, "agent": k3sAgentUnit}

func otherRole(role string) string {
	return map[string]string{"server": "agent", "agent": "server"}[role]
}

// swappedRig is a host of a fleet. K3s was installed in one role, and Suffrage may have given it the other one.
func swappedRig(t *testing.T, installed, present string) *rig {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.uninstallK3s()
	r.installK3s(installed)
	r.put(r.k3sConfigFile(), "token: secret\n")
	r.runK3s(installed)
	r.prepare()
	r.K3s.Stays = true

	switch {
	case installed == present:
		return r
	case present == "server":
		r.must(os.Remove(r.underRoot(r.Data + "/fence.json")))
		r.put(r.Data+"/role.json", `{"role": "voter"}`)
		r.runK3s(present)
	default:
		r.put(r.Data+"/fence.json", `{"operation": "op"}`)
		r.put(r.Data+"/role.json", `{"role": "standby"}`)
		r.must(os.RemoveAll(r.underRoot(r.Datastore)))
		r.must(datafence.Set(r.underRoot(r.Datastore)))
	}
	r.put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
	return r
}

// installK3s does what K3s's installer does before it starts K3s.
func (r *rig) installK3s(role string) {
	r.t.Helper()
	unit := roleUnits[role]
	r.k3s("v1.36.3+k3s1")
	r.must(r.systemd.Enable(r.t.Context(), unit, false))
	r.put(dropInDir+"/"+unit, "[Service]\nExecStart=/usr/local/bin/k3s "+role+"\n")
	r.must(r.systemd.Enable(r.t.Context(), unit, true))
	r.must(r.systemd.Reload(r.t.Context()))
}

// runK3s writes the data that K3s has after its first start.
func (r *rig) runK3s(role string) {
	r.put(r.K3s.DataDir+"/agent/server-ca.crt", "ca")
	if role == "server" {
		r.put(r.K3s.DataDir+"/server/tls/server-ca.key", "key")
		r.put(r.Datastore+"/member/wal/0.wal", "votes")
	}
}

// uninstallK3s does what K3s's uninstall scripts do.
func (r *rig) uninstallK3s() {
	r.t.Helper()
	for _, unit := range roleUnits {
		r.systemd.running[unit] = false
		if r.exists(dropInDir + "/" + unit) {
			r.must(r.systemd.Enable(r.t.Context(), unit, false))
			r.must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
		}
	}
	for _, file := range []string{"/etc/rancher/k3s", r.K3s.DataDir, "/usr/local/bin/k3s"} {
		r.must(os.RemoveAll(r.underRoot(file)))
	}
	r.must(r.systemd.Reload(r.t.Context()))
}

// unitLines returns the rest of each line of a unit that has this prefix.
func (r *rig) unitLines(unit, prefix string) []string {
	text, _, _ := r.systemd.text(unit)
	values := []string{}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		if value, has := strings.CutPrefix(strings.TrimSpace(line), prefix); has {
			values = append(values, value)
		}
	}
	return values
}

var hostPath = regexp.MustCompile(`(^|[ "])(/var/lib/|/etc/|/usr/local/)`)

// start reports whether systemd would start a unit, and returns the unit's journal. Suffrage's program is not installed.
func (r *rig) start(unit string, variables ...string) (starts bool, journal string) {
	if _, fragment, _ := r.systemd.text(unit); fragment == "" {
		return false, "no such unit"
	}
	for _, assertion := range r.unitLines(unit, "AssertPathExists=") {
		file, mustLack := strings.CutPrefix(assertion, "!")
		if r.exists(file) == mustLack {
			return false, "Assertion failed"
		}
	}

	for _, line := range append(r.unitLines(unit, "ExecCondition="), r.unitLines(unit, "ExecStartPre=/bin/sh")...) {
		line = strings.NewReplacer("$$", "$", "%n", unit, "%H", r.Entry.Name, byHand.program, "/not/installed").Replace(line)
		if strings.HasPrefix(line, " -c") {
			line = "/bin/sh" + line
		}
		command := exec.CommandContext(r.t.Context(), "sh", "-c", hostPath.ReplaceAllString(line, "${1}"+r.Root+"$2"))
		command.Env = append([]string{"PATH=/usr/bin:/bin"}, variables...)
		if out, err := command.CombinedOutput(); err != nil {
			return false, r.stripRoot(string(out))
		}
	}
	return true, ""
}

// wantBoot fails unless a boot starts K3s in this role alone.
func (r *rig) wantBoot(role, when string) {
	r.t.Helper()
	for name, unit := range roleUnits {
		_, err := os.Lstat(r.systemd.link(unit))
		starts, journal := r.start(unit)
		if starts = starts && err == nil; starts != (name == role) {
			r.t.Errorf("%s: a boot starts %s: %t, and K3s should be %q\n%s", when, unit, starts, role, journal)
		}
	}
}

// typeCommands does what the indented commands of a text do.
func (r *rig) typeCommands(text string) {
	r.t.Helper()
	for line := range strings.Lines(text) {
		command, isCommand := strings.CutPrefix(line, "  sudo ")
		words := strings.Fields(command)
		switch {
		case !isCommand:
		case words[0] == "systemctl" && words[2] == "--now":
			r.must(r.systemd.Enable(r.t.Context(), words[3], words[1] == "enable"))
		case words[0] == "rm" && words[1] == "-f":
			r.must(exec.CommandContext(r.t.Context(), "sh", "-c", hostPath.ReplaceAllString(command, "${1}"+r.Root+"$2")).Run())
		default:
			r.t.Fatalf("the owner cannot type %q", command)
		}
	}
}
