package leaving

import (
	"errors"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
)

// fakeSystemctl prints $SHOWS for "show", and any other command as it is.
const fakeSystemctl = "#!/bin/sh\nif test \"$1\" = show; then echo \"$SHOWS\"; else echo systemctl \"$@\"; fi\n"

var hostPath = regexp.MustCompile(`(^|[ "'])(/var/lib/|/etc/|/usr/local/)`)

func (r *rig) moveBelowTop(script string) string {
	return hostPath.ReplaceAllString(script, "${1}"+r.Top+"$2")
}

// shell runs a script on the rig's files, and returns its exit status and its output.
func (r *rig) shell(script string, variables ...string) (int, string) {
	r.T.Helper()
	r.Put("/fake/systemctl", fakeSystemctl)
	r.Must(os.Chmod(r.Path("/fake/systemctl"), 0o755))

	command := exec.CommandContext(r.T.Context(), "sh", "-c", r.moveBelowTop(script))
	command.Env = append([]string{"PATH=" + r.Path("/fake") + ":/usr/bin:/bin"}, variables...)
	out, err := command.CombinedOutput()
	if command.ProcessState == nil {
		r.T.Fatal(err)
	}
	return command.ProcessState.ExitCode(), strings.ReplaceAll(string(out), r.Top, "")
}

// runLines runs a unit's commands with this key until one fails.
func (r *rig) runLines(unit, key string, variables ...string) (status int, journal string) {
	r.T.Helper()
	for _, line := range r.UnitLines(unit, key) {
		command := strings.NewReplacer("$$", "$", "%n", unit).Replace(strings.TrimLeft(line, "-+"))
		status, said := r.shell(command, variables...)
		journal += said
		if status != 0 && !strings.HasPrefix(line, "-") {
			return status, journal
		}
	}
	return 0, journal
}

// systemd reports success for a condition that exits with 1 to 254. Before version 251 it also repeats that start.
func TestInstallerFailsForTheOtherRole(t *testing.T) {
	forEachDeparture(t, func(r *rig, installed, present string, depart func(*rig)) {
		depart(r)
		r.InstallK3s(installed)
		unit, isRefused := standbytest.RoleUnits[installed], installed != present

		status, journal := r.runLines(unit, "ExecCondition=")
		namesRestart := strings.Contains(journal, "sudo systemctl restart "+standbytest.RoleUnits[present])
		if (status == 255) != isRefused || namesRestart != isRefused {
			r.T.Errorf("its condition exits with %d:\n%s", status, journal)
		}

		stopsAfter := func(restarts string) bool {
			_, ran := r.runLines(unit, "ExecStopPost=", "SHOWS="+restarts)
			return strings.Contains(ran, "systemctl --no-block --job-mode=ignore-dependencies stop "+unit)
		}
		if first, retry := stopsAfter("0"), stopsAfter("1"); first || retry != isRefused {
			r.T.Errorf("it stops itself at the first try: %t, and at the retry: %t", first, retry)
		}

		r.UninstallK3s()
		r.InstallK3s(installed)
		if stopsAfter("1") {
			r.T.Error("a later K3s stays off after its second crash")
		}
	})
}

// uninstallScript has the branch in which K3s's script finds the other role's unit.
const uninstallScript = `trap 'rm SELF' EXIT
rm UNIT
if ls UNITS/k3s*.service >/dev/null 2>&1; then
    echo 'Additional k3s services installed, skipping uninstall of k3s'
    exit
fi
rm -r DATA
`

var uninstallScripts = map[string]string{"server": "/usr/local/bin/k3s-uninstall.sh", "agent": "/usr/local/bin/k3s-agent-uninstall.sh"}

// installWithScripts is InstallK3s with the installer's scripts.
func (r *rig) installWithScripts(role string) {
	r.InstallK3s(role)
	r.Put("/usr/local/bin/k3s-killall.sh", "")
	paths := strings.NewReplacer("SELF", r.Path(uninstallScripts[role]), "UNITS", r.Path(dropInDir),
		"UNIT", r.Path(path.Join(dropInDir, standbytest.RoleUnits[role])), "DATA", r.Path(r.K3s.DataDir))
	r.Put(uninstallScripts[role], paths.Replace(uninstallScript))
}

func TestUninstallScriptFailsIfK3sStays(t *testing.T) {
	for _, tt := range []struct {
		installed, first string
		hadBoth          bool // before the leave
	}{{"agent", "agent", true}, {"agent", "server", false}, {"server", "server", false}, {"server", "agent", true}} {
		present := standbytest.OtherRole(tt.installed)
		r := swappedRig(t, tt.installed, present)
		r.installWithScripts(tt.installed)
		if tt.hadBoth {
			r.installWithScripts(present)
		}
		r.leave()
		r.installWithScripts(present)

		wants := strings.Join(r.UnitLines(standbytest.RoleUnits[present], "Wants="), " ")
		if !r.Units.Running[uninstallWatcher] || !strings.Contains(wants, uninstallWatcher) {
			t.Fatalf("%+v: nothing watches the installer now, or after a boot: %s", tt, wants)
		}
		r.runLines(uninstallCheck, "ExecStart=")
		r.runLines(uninstallCheck, "ExecStart=")
		text, err := os.ReadFile(r.Path(uninstallScripts[tt.first]))
		if err != nil || strings.Count(string(text), "Suffrage") != 1 {
			t.Fatalf("%+v: %v:\n%s", tt, err, text)
		}

		second := uninstallScripts[standbytest.OtherRole(tt.first)]
		status, said := r.shell("sh " + uninstallScripts[tt.first])
		if status == 0 || !strings.HasSuffix(said, "run: sudo "+second+"\n") || !r.Has(r.MarkerFile()) {
			t.Errorf("%+v: the first script exits with %d:\n%s", tt, status, said)
		}
		if status, said := r.shell("sh " + second); status != 0 || r.Has(r.K3s.DataDir) {
			t.Errorf("%+v: the second script exits with %d:\n%s", tt, status, said)
		}

		r.UninstallK3s()
		r.KeepsK3sRole = true
		r.InstallK3s("agent")
		r.prepare()
		_, err = r.ReleaseK3s(t.Context(), false)
		r.Must(err)
		if r.Units.Running[uninstallWatcher] || r.Has(path.Join(standby.LocalUnitDir, uninstallWatcher)) {
			t.Errorf("%+v: the watcher outlasts the next fleet", tt)
		}
	}
}

// Owners delete the kubelet's directory to reset a Node, and playbooks empty K3s's settings.
func TestOnlyAnUninstallEndsTheRole(t *testing.T) {
	for _, deleted := range []string{"/var/lib/kubelet", "/etc/rancher/k3s"} {
		r := swappedRig(t, "server", "agent")
		r.Must(os.Remove(r.Path(r.K3s.ConfigDir + "/99-suffrage.yaml"))) // the owner's server is a present one
		r.leave()
		r.InstallK3s("server")
		r.Must(os.RemoveAll(r.Path(deleted)))
		r.WantBoot("agent", "without "+deleted)
		r.WantBoot("agent", "at the next boot without "+deleted)
	}
}

// Without a fleet, the agent's script is the owner's only way to uninstall K3s.
func TestUninstallGuardEndsWithTheFleet(t *testing.T) {
	for how, depart := range departures {
		r := swappedRig(t, "agent", "server")
		const original = "if command -v systemctl; then true; fi\n"
		script, files := uninstallScripts["agent"], r.ListUninstallGuardFiles()
		r.Put(script, "test ! -e "+files[0]+" || . "+files[0]+"\n"+original)
		r.Must(os.Chmod(r.Path(script), 0o755))
		if r.prepare(); !r.Has(files[0]) {
			t.Fatalf("%s: there is no guard", how)
		}

		depart(r)
		text, err := os.ReadFile(r.Path(script))
		info, statErr := os.Stat(r.Path(script))
		r.Must(errors.Join(err, statErr))
		if string(text) != original || info.Mode() != 0o755 {
			t.Errorf("%s: the script has the mode %v:\n%s", how, info.Mode(), text)
		}
		if slices.ContainsFunc(files, r.Has) || r.Units.Running[standby.UninstallGuardWatcher] {
			t.Errorf("%s: one of %q is left, or the watcher runs", how, files)
		}
	}
}
