package standby

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"suffrage/internal/host/standby/standbytest"
)

const agentsScript = "/usr/local/bin/k3s-agent-uninstall.sh"

// putAgentsScript writes a script that takes the steps of K3s's in their order.
func (r *rig) putAgentsScript() {
	r.Put(agentsScript, "echo stopped\nif command -v systemctl; then\n  true\nfi >/dev/null\necho deleted\n")
}

// runAgentsScript lets the guard's unit run twice, and then runs the script.
func (r *rig) runAgentsScript() (said string, err error) {
	moved := strings.NewReplacer(`"/usr/local/bin`, `"`+r.Path("/usr/local/bin"), `"/var/lib`, `"`+r.Path("/var/lib"),
		`"/etc`, `"`+r.Path("/etc"))
	for range 2 {
		for _, line := range r.UnitLines(UninstallGuardUnit, "ExecStart=-") {
			r.Must(exec.CommandContext(r.T.Context(), "sh", "-c", moved.Replace(line)).Run())
		}
	}
	script, err := os.ReadFile(r.Path(agentsScript))
	r.Must(err)
	guard, err := os.ReadFile(r.Path(r.uninstallGuardPath()))
	r.Must(err)
	if lines := strings.Count(string(script), r.uninstallGuardLine()); lines != 1 {
		r.T.Errorf("the script has %d lines of the guard:\n%s", lines, script)
	}

	r.Put("/guard", moved.Replace(string(guard)))
	command := strings.ReplaceAll(string(script), r.uninstallGuardPath(), r.Path("/guard"))
	out, err := exec.CommandContext(r.T.Context(), "sh", "-c", command).CombinedOutput()
	return string(out), err
}

func TestAgentsUninstallScriptSparesAVoter(t *testing.T) {
	for why, tt := range map[string]struct {
		present string
		do      func(*rig)
		spares  bool
	}{
		"a voter":                     {"server", func(*rig) {}, true},
		"one that is losing its vote": {"server", func(r *rig) { r.Put(standbytest.Data+"/fence.json", "{}") }, true},
		"a standby":                   {"agent", func(*rig) {}, false},
		"a removed member":            {"server", func(r *rig) { r.Put(r.Datastore+"/tombstone", "") }, false},
		"after the printed command":   {"server", func(r *rig) { r.Must(os.RemoveAll(r.Path(r.Datastore + "/member"))) }, false},
		"K3s spares its own server":   {"server", func(r *rig) { r.InstallK3s("server") }, false},
	} {
		r := swappedRig(t, "agent", tt.present)
		r.putAgentsScript() // the last release has left it so
		if c := r.checkUninstallGuard(t.Context()); len(c) != 1 || c[0].State != Warning {
			t.Errorf("%s: without the guard the check says %v", why, c)
		}
		r.IsUpgrade = true
		r.prepare()
		tt.do(r)

		said, err := r.runAgentsScript()
		explains := hasAll(said, "stopped\n", "systemctl start "+r.presentUnit()+"\n", "run: sudo rm -r "+r.Datastore+"/member\n")
		if strings.Contains(said, "deleted\n") == tt.spares || (err != nil) != tt.spares || explains != tt.spares {
			t.Errorf("%s: the script ends with %v:\n%s", why, err, said)
		}
		if c := r.checkUninstallGuard(t.Context()); len(c) > 0 || !r.Units.Running[UninstallGuardWatcher] {
			t.Errorf("%s: the check says %v, and these run: %v", why, c, r.Units.Running)
		}
	}
}

func TestOnlyAFormerAgentGetsTheUninstallGuard(t *testing.T) {
	r := swappedRig(t, "server", "agent")
	r.putAgentsScript()
	if did := r.prepare(); r.Has(r.uninstallGuardPath()) {
		t.Errorf("it did %q", did)
	}
}
