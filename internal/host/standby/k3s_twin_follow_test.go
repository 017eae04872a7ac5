package standby

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

const ownersAgentFile = dropInDir + "/" + k3sAgentUnit

// changeOwnersAgent gives the owner's unit other lines, and reloads systemd.
func (r *rig) changeOwnersAgent(lines string) {
	r.Put(ownersAgentFile, "[Service]\n"+lines+"\n")
	r.Must(r.Units.Reload(r.T.Context()))
}

func (r *rig) follow() []string {
	did, err := r.FollowOwnersUnit(r.T.Context())
	r.Must(err)
	return did
}

func TestTwinFollowsOnlyItsOwnK3s(t *testing.T) {
	const start = "ExecStart=/usr/local/bin/k3s agent --debug"
	for why, tt := range map[string]struct {
		do      func(*rig)
		follows bool
	}{
		"a new flag":          {func(*rig) {}, true},
		"an older twin":       {func(r *rig) { r.putOlderTwin(serverUnit, "[Service]\nExecStart=/usr/local/bin/k3s server\n") }, true},
		"no reload yet":       {func(r *rig) { r.Put(ownersAgentFile, "[Service]\n"+start+" --docker\n") }, false},
		"another K3s":         {func(r *rig) { r.Must(os.Remove(r.Path(r.MarkerFile()))) }, false},
		"a host that left":    {func(r *rig) { r.Must(os.Remove(r.Files().File())) }, false},
		"a script in between": {func(r *rig) { r.changeOwnersAgent("ExecStart=/opt/start.sh --debug") }, false},
	} {
		r := swappedRig(t, "agent", "server")
		r.changeOwnersAgent(start)
		tt.do(r)
		isOutdated := r.IsTwinOutdated(t.Context())
		r.follow()
		if got := strings.Contains(r.ReadTwin(serverUnit), "k3s server --debug"); got != tt.follows || isOutdated != tt.follows {
			t.Errorf("%s: it is outdated: %t, and follows: %t", why, isOutdated, got)
		}
		if again := r.follow(); len(again) > 0 || r.Units.Running[serverUnit] {
			t.Errorf("%s: it has started K3s, or does more: %q", why, again)
		}
	}
}

func TestEditOfTheTwinStays(t *testing.T) {
	for _, isOlder := range []bool{false, true} {
		r := swappedRig(t, "agent", "server")
		if isOlder {
			r.putOlderTwin(serverUnit, "[Service]\nExecStart=/usr/local/bin/k3s server\n")
		}
		edited := strings.Replace(r.ReadTwin(serverUnit), "k3s server", "k3s server --disable traefik", 1)
		r.Put(twinPath(serverUnit), edited)
		r.changeOwnersAgent("ExecStart=/usr/local/bin/k3s agent --debug")
		r.follow()
		r.prepare()
		if got := r.ReadTwin(serverUnit); got != edited {
			t.Errorf("the twin is:\n%s", got)
		}

		r.UninstallK3s()
		r.InstallK3s("agent")
		r.Put(standbytest.K3sConfig, "token: secret\n")
		r.RunK3s("agent")
		r.prepare()
		if kept, _ := os.ReadFile(r.Path(twinPath(serverUnit) + ".edited")); string(kept) != edited || r.ReadTwin(serverUnit) == edited {
			t.Errorf("a later K3s has the edit, or the copy is:\n%s", kept)
		}
	}
}

func TestTwinHasNoSecret(t *testing.T) {
	r := swappedRig(t, "agent", "agent")
	r.changeOwnersAgent("Environment=A=1 'K3S_TOKEN=hunter2 a' HTTP_PROXY=http://me:hunter2@p\n" +
		"ExecStart=/usr/local/bin/k3s agent -t hunter2 --vpn-auth=hunter2 --token ${T}")
	r.follow()
	twin := r.ReadTwin(serverUnit)
	if strings.Contains(twin, "hunter2") || !hasAll(twin, "\nEnvironment=A=1\n", "--vpn-auth=${SUFFRAGE_SECRET_4} --token ${T}\n") {
		t.Errorf("the twin is:\n%s", twin)
	}
	file := r.Path(TwinSecretsPath(serverUnit))
	text, err := os.ReadFile(file)
	r.Must(err)
	if info, _ := os.Stat(file); info.Mode() != 0o600 || strings.Count(string(text), "hunter2") != 4 {
		t.Errorf("its secrets have the mode %v:\n%s", info.Mode(), text)
	}

	r.changeOwnersAgent("ExecStart=/usr/local/bin/k3s agent")
	if r.follow(); r.Has(TwinSecretsPath(serverUnit)) {
		t.Error("the secrets outlast their use")
	}
}

func TestTwinOnALateFilesystem(t *testing.T) {
	for _, tt := range []struct{ present, mount, code string }{
		{"agent", "/usr", ""}, {"agent", "/usr/local/share", ""}, {"agent", "/var", distro.UnitCondition},
		{"agent", "/usr/local", distro.UnitCondition}, {"server", "/usr/local/lib", distro.UnitDiffers},
	} {
		r := swappedRig(t, "agent", tt.present)
		r.Put("/proc/self/mountinfo", "1 0 8:1 / / rw - ext4 a rw\n2 1 8:1 /x "+tt.mount+" rw - ext4 a rw\n")
		if tt.mount == "/var" { // as on Fedora CoreOS
			r.Must(os.Rename(r.Path("/usr/local"), r.Path("/var/usrlocal")))
			r.Must(os.Symlink("../var/usrlocal", r.Path("/usr/local")))
		}
		problem, err := r.FindTwinDifference(t.Context())
		r.Must(err)
		if (problem == nil) != (tt.code == "") || problem != nil && problem.Code != tt.code {
			t.Errorf("%+v: got %+v", tt, problem)
		}
		if isReady := Ready(append(r.checkTwin(t.Context()), ok("", ""))); isReady != (tt.code != distro.UnitCondition) {
			t.Errorf("%+v: the check passes: %t", tt, isReady)
		}
	}
}

func TestUpgradeEnablesNothingThatTheOwnerHasDisabled(t *testing.T) {
	for _, tt := range []struct {
		disabled     []string
		wasRemoved   bool
		enablesAgain bool
	}{
		{[]string{serverUnit}, false, false}, {[]string{k3sAgentUnit}, false, false}, {[]string{agentUnit, controllerUnit}, false, false},
		{[]string{k3sAgentUnit}, true, true}, {[]string{serverUnit, k3sAgentUnit}, true, false},
	} {
		r := swappedRig(t, "agent", "server")
		for _, unit := range tt.disabled {
			r.Must(r.Units.Enable(t.Context(), unit, false))
		}
		m, err := r.Files().Read()
		r.Must(err)
		m.K3sReleased = tt.wasRemoved
		r.Must(r.Files().Save(m))

		r.IsUpgrade = true
		r.prepare()
		for _, unit := range tt.disabled {
			if _, err := os.Lstat(r.Units.Link(unit)); (err == nil) != tt.enablesAgain || r.Units.Running[unit] {
				t.Errorf("%+v: %s is enabled: %t, and runs: %t", tt, unit, err == nil, r.Units.Running[unit])
			}
		}
	}
}

// An owner has enabled the controller by hand, so the manifest does not know of it.
func TestUpgradeCompletesAnEnabledController(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	m, err := r.Files().Read()
	r.Must(err)
	i := m.FindChange(manifest.EnabledUnit, controllerUnit)
	m.Changes = slices.Delete(m.Changes, i, i+1)
	r.Must(r.Files().Save(m))

	r.IsUpgrade = true
	if did := r.prepare(); !slices.Contains(did, "enable "+controllerUnit) {
		t.Errorf("the upgrade did only %q", did)
	}
}

func TestChangeOfSettingsEnablesNoK3s(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	for _, unit := range []string{serverUnit, k3sAgentUnit, agentUnit} {
		r.Must(r.Units.Enable(t.Context(), unit, false))
	}
	r.LeavesServerAlone = true
	r.prepare()
	for unit, want := range map[string]bool{serverUnit: false, k3sAgentUnit: false, agentUnit: true} {
		if _, err := os.Lstat(r.Units.Link(unit)); (err == nil) != want {
			t.Errorf("%s is enabled: %t", unit, err == nil)
		}
	}
}

// slowSystemd runs out of time in the middle of its answer about the owner's agent.
type slowSystemd struct{ services.Manager }

func (s slowSystemd) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	f, err := s.Manager.File(ctx, u)
	if u.Name == k3sAgentUnit {
		err = context.DeadlineExceeded
	}
	return f, err
}

func TestSlowSystemdIsNoDifference(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Systemd = slowSystemd{r.Systemd}
	if problem, err := r.FindTwinDifference(t.Context()); problem != nil || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %+v, %v", problem, err)
	}
}
