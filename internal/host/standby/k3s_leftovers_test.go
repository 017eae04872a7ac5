package standby

import (
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/datafence"
	"suffrage/internal/host/guest"
)

// departures are the ways in which Suffrage gives K3s back.
var departures = map[string]func(*rig){
	"leave": func(r *rig) { r.leave() },
	"purge": func(r *rig) {
		_, err := r.ReleaseK3s(r.t.Context(), false)
		r.must(err)
	},
}

// forEachHost runs a test on each kind of host.
func forEachHost(t *testing.T, test func(r *rig, installed, present string)) {
	for installed := range roleUnits {
		for present := range roleUnits {
			t.Run(installed+" as "+present, func(t *testing.T) { test(swappedRig(t, installed, present), installed, present) })
		}
	}
}

// forEachDeparture is forEachHost for each of the departures.
func forEachDeparture(t *testing.T, test func(r *rig, installed, present string, depart func(*rig))) {
	for how, depart := range departures {
		t.Run(how, func(t *testing.T) {
			forEachHost(t, func(r *rig, installed, present string) { test(r, installed, present, depart) })
		})
	}
}

// A unit that was left on a promoted host once joined the next cluster, and took its quorum.
func TestLaterK3sIsAsWithoutSuffrage(t *testing.T) {
	forEachDeparture(t, func(r *rig, installed, present string, depart func(*rig)) {
		depart(r)
		r.wantBoot(present, "afterwards")
		_, err := os.Lstat(r.systemd.link(killallUnit))
		if hasAlias := err == nil; hasAlias != (installed != present) {
			r.t.Errorf("k3s-killall.sh finds the alias: %t", hasAlias)
		}

		for _, later := range []string{installed, otherRole(installed)} {
			r.uninstallK3s()
			r.installK3s(later)
			r.wantBoot(later, "with a new "+later)
			r.runK3s(later)
			r.wantBoot(later, "with the data of a new "+later)

			for _, file := range r.unitLines(roleUnits[later], "EnvironmentFile=-") {
				if r.exists(file) {
					r.t.Errorf("the new %s reads %s", later, file)
				}
			}
			if set := r.unitLines(roleUnits[later], "Environment="); len(set) > 0 || guest.HasLeft(r.Root, k3sAgentUnit) {
				r.t.Errorf("the new %s has settings of the old fleet: %q", later, set)
			}
		}
	})
}

// The owner may uninstall K3s first, and give Suffrage up only when the new K3s does not start.
func TestReinstalledK3sGetsItsInstalledRole(t *testing.T) {
	for later := range roleUnits {
		t.Run("new "+later, func(t *testing.T) {
			forEachDeparture(t, func(r *rig, _, _ string, depart func(*rig)) {
				r.uninstallK3s()
				r.installK3s(later)
				if starts, _ := r.start(roleUnits[otherRole(later)]); starts {
					r.t.Errorf("the %s of the old K3s starts", otherRole(later))
				}
				r.put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
				r.must(datafence.Set(r.underRoot(r.Datastore))) // Suffrage's agent puts both back

				depart(r)
				r.wantBoot(later, "afterwards")
				for _, file := range append(r.listLeftovers(), r.K3s.ConfigDir+"/99-suffrage.yaml", datafence.Path(r.Datastore)) {
					if r.exists(file) {
						r.t.Errorf("%s is left", file)
					}
				}
			})
		})
	}
}

func TestLeaveNeedsNoK3s(t *testing.T) {
	forEachDeparture(t, func(r *rig, _, _ string, depart func(*rig)) {
		r.uninstallK3s()
		depart(r)
		for _, line := range r.tree() {
			if strings.Contains(line, "systemd/system/") && strings.Contains(line, "k3s") && !strings.Contains(line, ".d ") {
				r.t.Errorf("left: %s", line)
			}
		}
	})
}

// A weekly playbook installs the first role again, and empties K3s's settings. A restore deletes server/db.
func TestRoleOutlastsPlaybooksAndRestores(t *testing.T) {
	forEachDeparture(t, func(r *rig, installed, present string, depart func(*rig)) {
		depart(r)
		r.installK3s(installed)
		r.wantBoot(present, "after the installer")

		r.must(os.Rename(r.underRoot("/etc/rancher/k3s"), r.underRoot("/etc/rancher/old")))
		r.wantBoot(present, "without settings")

		r.must(os.Rename(r.underRoot("/etc/rancher/old"), r.underRoot("/etc/rancher/k3s")))
		r.must(os.RemoveAll(r.underRoot(r.K3s.DataDir + "/server/db")))
		r.wantBoot(present, "without server/db")
	})
}

// The fence's text and the refused unit's journal each lead to one role.
func TestOwnerChangesTheRoleByHand(t *testing.T) {
	for _, tt := range []struct{ installed, source string }{{"server", "fence"}, {"server", "journal"}, {"agent", "journal"}} {
		r := swappedRig(t, tt.installed, otherRole(tt.installed))
		r.leave()
		starts, steps := r.start(roleUnits[tt.installed])
		if starts {
			t.Fatalf("%+v: it starts beside the other role", tt)
		}
		if tt.source == "fence" {
			text, err := os.ReadFile(r.underRoot(datafence.Path(r.Datastore)))
			r.must(err)
			steps = string(text)
		}

		r.typeCommands(steps)
		r.wantBoot(tt.installed, steps)
		if tt.installed == "agent" && r.exists(r.K3s.ConfigDir+"/99-suffrage.yaml") {
			t.Error("K3s's agent gets a server's settings")
		}
		if starts, _ := r.start(roleUnits[otherRole(tt.installed)]); starts || datafence.IsSet(r.underRoot(r.Datastore)) {
			t.Errorf("%+v: the old role starts by hand (%t), or the fence is still set", tt, starts)
		}
	}
}

func TestLeftServerFoundsNoCluster(t *testing.T) {
	const server, token = "server: https://100.64.0.1:6443\n", "token: secret\n"
	for _, tt := range []struct {
		why, config string
		variables   []string
		files       []string
		starts      bool
	}{
		{why: "a datastore", files: []string{"member/wal/0.wal"}, starts: true},
		{why: "a removed member", files: []string{"member/wal/0.wal", "tombstone"}},
		{why: "nothing"},
		{why: "no server", config: token},
		{why: "no token", config: server},
		{why: "an empty server", config: token + "server: []\n"},
		{why: "an empty token", config: server + "token: \"\"\n"},
		{why: "comments", config: "#" + server + token},
		{why: "both in a file", config: server + token, starts: true},
		{why: "both as variables", variables: []string{"K3S_URL=https://h1:6443", "K3S_TOKEN_FILE=/token"}, starts: true},
	} {
		r := swappedRig(t, "agent", "server")
		r.leave()
		r.must(os.RemoveAll(r.underRoot(r.K3s.ConfigDir)))
		r.must(os.RemoveAll(r.underRoot(r.Datastore)))
		r.put(r.k3sConfigFile(), tt.config)
		for _, file := range tt.files {
			r.put(r.Datastore+"/"+file, "")
		}

		starts, journal := r.start(serverUnit, tt.variables...)
		if starts != tt.starts || !starts && !strings.Contains(journal, "It would start a second cluster") {
			t.Errorf("%s: it starts: %t\n%s", tt.why, starts, journal)
		}
	}
}

// A host that has left can join again, swap back and leave as it came.
func TestSecondFleetEndsTheLeftovers(t *testing.T) {
	r := swappedRig(t, "server", "agent")
	r.leave()
	r.prepare()
	r.wantBoot("agent", "in the second fleet")
	if text, err := os.ReadFile(r.underRoot(r.agentVariablesFile())); err != nil || strings.Contains(string(text), "K3S_CONFIG_FILE") {
		t.Errorf("K3s's agent ignores the settings that Suffrage writes: %s, %v", text, err)
	}

	r.must(os.Remove(r.underRoot(r.Data + "/fence.json")))
	r.must(datafence.Lift(r.underRoot(r.Datastore)))
	r.runK3s("server")
	r.wantBoot("server", "with its vote")

	r.Now = func() time.Time { return time.Now().Add(time.Hour) } // it names the folder that goes aside
	r.leave()
	r.wantBoot("server", "after the second leave")
	for _, file := range append(r.listLeftovers(), dropInPath(k3sAgentUnit, guest.LeftDropIn), byHand.unitDir+"/"+k3sAgentUnit) {
		if r.exists(file) {
			t.Errorf("%s is left", file)
		}
	}
}

// An upgrade gives the twin of an older release its marker. K3s starts wherever that is interrupted, and keeps running.
func TestUpgradeAddsTheMarker(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.put(byHand.unitDir+"/"+serverUnit, twinHeader+"k3s-agent.service.\n[Service]\nExecStart=/usr/local/bin/k3s server\n")
	r.must(os.Remove(r.underRoot(r.markerFile())))
	r.systemd.running[serverUnit] = true
	if checks := r.checkMarker(); len(checks) > 0 {
		t.Errorf("an older twin lacks %v", checks)
	}

	todo, err := r.planPrepare(t.Context())
	r.must(err)
	for _, a := range todo {
		r.must(a.apply(t.Context()))
		r.wantBoot("server", "after "+a.description)
	}
	if !r.systemd.running[serverUnit] || !r.systemd.running[killallWatcher] {
		t.Errorf("these run: %v", r.systemd.running)
	}

	r.must(os.Remove(r.underRoot(r.markerFile())))
	r.wantBoot("", "without the marker")
	if len(r.checkMarker()) == 0 {
		t.Error("no check names the missing marker")
	}
}

// The package's script prepares the host again. It must not give a later K3s the old role.
func TestPackageReturns(t *testing.T) {
	forEachHost(t, func(r *rig, _, present string) {
		departures["purge"](r)
		r.prepare()
		r.wantBoot(present, "with the package")
		if len(r.unitLines(serverUnit, "AssertPathExists=")) == 0 {
			r.t.Error("K3s's server ignores the fence")
		}

		departures["purge"](r)
		later := otherRole(present)
		r.uninstallK3s()
		r.installK3s(later)
		r.runK3s(later)
		if _, err := r.Prepare(r.t.Context(), false); err == nil || !strings.Contains(err.Error(), "sudo suffrage leave") {
			r.t.Errorf("prepare says %v", err)
		}
		r.leave()
		r.wantBoot(later, "after the leave")
	})
}

// Nobody confirms the package's scripts, so they never take a missing disk for a new K3s.
func TestPackageWhileTheDiskIsNotMounted(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.must(os.Rename(r.underRoot(r.K3s.DataDir), r.underRoot("/disk")))
	r.wantBoot("", "without its disk")
	if _, err := r.ReleaseK3s(t.Context(), false); err == nil || !strings.Contains(err.Error(), "not mounted") {
		t.Errorf("a removal says %v", err)
	}
	if _, err := r.Prepare(t.Context(), false); err == nil || !strings.Contains(err.Error(), "not mounted") {
		t.Errorf("an upgrade says %v", err)
	}
	r.must(os.Rename(r.underRoot("/disk"), r.underRoot(r.K3s.DataDir)))
	r.wantBoot("server", "with its disk")
}

// An upgrade prepares the host unattended, also between the steps of K3s's restore.
func TestRestoreAndPlaybookAreNoUninstall(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.must(os.RemoveAll(r.underRoot(r.K3s.ConfigDir)))
	r.must(os.RemoveAll(r.underRoot(r.K3s.DataDir + "/server/db")))
	r.prepare()
	r.wantBoot("server", "after the upgrade")
}
