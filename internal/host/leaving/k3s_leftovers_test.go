package leaving

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/datafence"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/k3s/nextstart"
)

// departures are the ways in which Suffrage gives K3s back.
var departures = map[string]func(*rig){
	"leave": func(r *rig) { r.leave() },
	"purge": func(r *rig) {
		_, err := r.ReleaseK3s(r.T.Context(), false)
		r.Must(err)
	},
}

// forEachHost runs a test on each kind of host.
func forEachHost(t *testing.T, test func(r *rig, installed, present string)) {
	for installed := range standbytest.RoleUnits {
		for present := range standbytest.RoleUnits {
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
		r.WantBoot(present, "afterwards")
		_, err := os.Lstat(r.Units.Link(standby.KillallUnit))
		if hasAlias := err == nil; hasAlias != (installed != present) {
			r.T.Errorf("k3s-killall.sh finds the alias: %t", hasAlias)
		}

		for _, later := range []string{installed, standbytest.OtherRole(installed)} {
			r.UninstallK3s()
			r.InstallK3s(later)
			r.WantBoot(later, "with a new "+later)
			r.RunK3s(later)
			r.WantBoot(later, "with the data of a new "+later)

			for _, file := range r.UnitLines(standbytest.RoleUnits[later], "EnvironmentFile=-") {
				if r.Has(file) {
					r.T.Errorf("the new %s reads %s", later, file)
				}
			}
			if set := r.UnitLines(standbytest.RoleUnits[later], "Environment="); len(set) > 0 || guest.HasLeft(r.Root, k3sAgentUnit) {
				r.T.Errorf("the new %s has settings of the old fleet: %q", later, set)
			}
		}
	})
}

// The owner may uninstall K3s first, and give Suffrage up only when the new K3s does not start.
func TestReinstalledK3sGetsItsInstalledRole(t *testing.T) {
	for later := range standbytest.RoleUnits {
		t.Run("new "+later, func(t *testing.T) {
			forEachDeparture(t, func(r *rig, _, _ string, depart func(*rig)) {
				r.UninstallK3s()
				r.InstallK3s(later)
				r.Put(r.K3sConfigFile(), "server: https://100.64.0.2:6443\ntoken: new\n") // founding a cluster needs a confirmation
				if starts, _ := r.Start(standbytest.RoleUnits[standbytest.OtherRole(later)]); starts {
					r.T.Errorf("the %s of the old K3s starts", standbytest.OtherRole(later))
				}
				r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
				r.Must(datafence.Set(r.Path(r.Datastore))) // Suffrage's agent puts both back

				depart(r)
				r.WantBoot(later, "afterwards")
				for _, file := range append(r.listLeftovers(), r.K3s.ConfigDir+"/99-suffrage.yaml", datafence.Path(r.Datastore)) {
					if r.Has(file) {
						r.T.Errorf("%s is left", file)
					}
				}
			})
		})
	}
}

func TestLeaveNeedsNoK3s(t *testing.T) {
	forEachDeparture(t, func(r *rig, _, _ string, depart func(*rig)) {
		r.UninstallK3s()
		depart(r)
		for _, line := range r.Tree() {
			if strings.Contains(line, "systemd/system/") && strings.Contains(line, "k3s") && !strings.Contains(line, ".d ") {
				r.T.Errorf("left: %s", line)
			}
		}
	})
}

// A weekly playbook installs the first role again, and empties K3s's settings. A restore deletes server/db.
func TestRoleOutlastsPlaybooksAndRestores(t *testing.T) {
	forEachDeparture(t, func(r *rig, installed, present string, depart func(*rig)) {
		depart(r)
		r.InstallK3s(installed)
		r.WantBoot(present, "after the installer")

		r.Must(os.Rename(r.Path("/etc/rancher/k3s"), r.Path("/etc/rancher/old")))
		r.WantBoot(present, "without settings")

		r.Must(os.Rename(r.Path("/etc/rancher/old"), r.Path("/etc/rancher/k3s")))
		r.Must(os.RemoveAll(r.Path(r.K3s.DataDir + "/server/db")))
		r.WantBoot(present, "without server/db")
	})
}

// The fence's text and the refused unit's journal each lead to one role.
func TestOwnerChangesTheRoleByHand(t *testing.T) {
	for _, tt := range []struct{ installed, source string }{{"server", "fence"}, {"server", "journal"}, {"agent", "journal"}} {
		r := swappedRig(t, tt.installed, standbytest.OtherRole(tt.installed))
		r.leave()
		starts, steps := r.Start(standbytest.RoleUnits[tt.installed])
		if starts {
			t.Fatalf("%+v: it starts beside the other role", tt)
		}
		if tt.source == "fence" {
			text, err := os.ReadFile(r.Path(datafence.Path(r.Datastore)))
			r.Must(err)
			steps = string(text)
		}

		r.TypeCommands(steps)
		r.WantBoot(tt.installed, steps)
		if tt.installed == "agent" && r.Has(r.K3s.ConfigDir+"/99-suffrage.yaml") {
			t.Error("K3s's agent gets a server's settings")
		}
		if starts, _ := r.Start(standbytest.RoleUnits[standbytest.OtherRole(tt.installed)]); starts || datafence.IsSet(r.Path(r.Datastore)) {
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
		r.Must(os.RemoveAll(r.Path(r.K3s.ConfigDir)))
		r.Must(os.RemoveAll(r.Path(r.Datastore)))
		r.Put(r.K3sConfigFile(), tt.config)
		for _, file := range tt.files {
			r.Put(r.Datastore+"/"+file, "")
		}

		starts, journal := r.Start(serverUnit, tt.variables...)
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
	r.WantBoot("agent", "in the second fleet")
	if text, err := os.ReadFile(r.Path(r.AgentVariablesFile())); err != nil || strings.Contains(string(text), "K3S_CONFIG_FILE") {
		t.Errorf("K3s's agent ignores the settings that Suffrage writes: %s, %v", text, err)
	}

	r.Must(os.Remove(r.Path(r.Data + "/fence.json")))
	r.Must(datafence.Lift(r.Path(r.Datastore)))
	r.RunK3s("server")
	r.WantBoot("server", "with its vote")

	r.Now = func() time.Time { return time.Now().Add(time.Hour) } // it names the folder that goes aside
	r.leave()
	r.WantBoot("server", "after the second leave")
	for _, file := range append(r.listLeftovers(), standby.DropInPath(k3sAgentUnit, guest.LeftDropIn), standby.LocalUnitDir+"/"+k3sAgentUnit) {
		if r.Has(file) {
			t.Errorf("%s is left", file)
		}
	}
}

// The package's script prepares the host again. It must not give a later K3s the old role.
func TestPackageReturns(t *testing.T) {
	forEachHost(t, func(r *rig, _, present string) {
		departures["purge"](r)
		r.prepare()
		r.WantBoot(present, "with the package")
		if len(r.UnitLines(serverUnit, "AssertPathExists=")) == 0 {
			r.T.Error("K3s's server ignores the fence")
		}

		departures["purge"](r)
		later := standbytest.OtherRole(present)
		r.UninstallK3s()
		r.InstallK3s(later)
		r.RunK3s(later)
		if _, err := r.Prepare(r.T.Context(), false); err == nil || !strings.Contains(err.Error(), "sudo suffrage leave") {
			r.T.Errorf("prepare says %v", err)
		}
		r.leave()
		r.WantBoot(later, "after the leave")
	})
}

// The owner removes the package, installs K3s anew, and installs the package again in order to leave.
func TestLeaveCallsNoGuardOfOursEdited(t *testing.T) {
	for later := range standbytest.RoleUnits {
		t.Run("new "+later, func(t *testing.T) {
			forEachHost(t, func(r *rig, _, present string) {
				departures["purge"](r)
				r.UninstallK3s()
				r.InstallK3s(later)
				r.WantBoot(later, "with a new "+later)
				r.RunK3s(later)
				if _, err := r.Prepare(r.T.Context(), false); (err == nil) != (later == present) {
					r.T.Errorf("the package's script says %v", err)
				}

				if did := r.leave(); strings.Contains(did, "changed since") {
					r.T.Errorf("leave says:\n%s", did)
				}
				for _, file := range r.listLeftovers() {
					if r.Has(file) {
						r.T.Errorf("%s is left", file)
					}
				}
			})
		})
	}
}

// Nobody confirms the package's scripts, so they never take a missing disk for a new K3s.
func TestPackageWhileTheDiskIsNotMounted(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/disk")))
	r.WantBoot("", "without its disk")
	if _, err := r.ReleaseK3s(t.Context(), false); err == nil || !strings.Contains(err.Error(), "not mounted") {
		t.Errorf("a removal says %v", err)
	}
	if _, err := r.Prepare(t.Context(), false); err == nil || !strings.Contains(err.Error(), "not mounted") {
		t.Errorf("an upgrade says %v", err)
	}
	r.Must(os.Rename(r.Path("/disk"), r.Path(r.K3s.DataDir)))
	r.WantBoot("server", "with its disk")
}

// An upgrade prepares the host unattended, also between the steps of K3s's restore.
func TestRestoreAndPlaybookAreNoUninstall(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Must(os.RemoveAll(r.Path(r.K3s.ConfigDir)))
	r.Must(os.RemoveAll(r.Path(r.K3s.DataDir + "/server/db")))
	r.prepare()
	r.WantBoot("server", "after the upgrade")
}

// An agent that was a server for some time keeps no unit for that role.
func TestFenceNamesOnlyUnitsThatStay(t *testing.T) {
	r := swappedRig(t, "agent", "agent")
	r.Must(datafence.Set(r.Path(r.Datastore)))
	r.leave()
	text, err := os.ReadFile(r.Path(datafence.Path(r.Datastore)))
	if err != nil || strings.Contains(string(text), serverUnit) || !strings.Contains(string(text), "K3s's installer") {
		t.Errorf("%v:\n%s", err, text)
	}
}

// The package's script has stopped these. The owner had switched the controller off before.
func TestPackageBringsItsServicesBack(t *testing.T) {
	for why, tt := range map[string]struct {
		stopped       string
		hasController bool
	}{"this release's script": {agentUnit + "\n", false}, "an older one": {"", true}} {
		r := swappedRig(t, "server", "server")
		for _, unit := range []string{agentUnit, controllerUnit} {
			r.Must(r.Units.Enable(t.Context(), unit, false))
		}
		departures["purge"](r)
		if tt.stopped != "" {
			r.Put(standby.StoppedServicesFile, tt.stopped)
		}

		r.prepare()
		runs := func(unit string) bool { return r.Units.Running[unit] && r.Has(r.StripRoot(r.Units.Link(unit))) }
		if !runs(agentUnit) || runs(controllerUnit) != tt.hasController {
			t.Errorf("%s: these run: %v", why, r.Units.Running)
		}
		if again := r.prepare(); len(again) > 0 {
			t.Errorf("%s: a second prepare does %q", why, again)
		}
	}
}

// busyFleet has an open operation that names this host.
type busyFleet struct{}

func (busyFleet) AskAboutDatastore(context.Context) nextstart.Fleet { return nextstart.Fleet{} }

func (busyFleet) IsInOperation(context.Context) bool { return true }

func TestPackageStaysOnTheIncomingHost(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.Fleet = busyFleet{}
	if _, err := r.ReleaseK3s(t.Context(), true); err == nil || !strings.Contains(err.Error(), "an operation is changing the role of h4") {
		t.Errorf("the removal says %v", err)
	}
}

// A host that an older release has prepared leaves with a unit that waits for its disk.
func TestLeaveRenewsTheTwin(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	twin, err := r.RenderTwin(t.Context())
	r.Must(err)
	old := strings.Replace(twin.Content, "[Service]", "[Unit]\nRequiresMountsFor=/var/lib/rancher/k3s\n[Service]", 1)
	old = strings.Replace(old, "# Checksum:", "#", 1) // those releases have it only in the manifest
	m, err := r.Files().Read()
	r.Must(err)
	m.RecordChange(manifest.Change{Kind: manifest.WroteFile, Path: twin.Path, Wrote: manifest.Checksum([]byte(old))})
	r.Must(r.Files().Save(m))
	r.Put(twin.Path, old)

	r.leave()
	if got := r.ReadTwin(serverUnit); got != twin.Content {
		t.Errorf("the unit is:\n%s", got)
	}
}

// K3s's uninstall script deletes only a link, and the owner makes that link again.
func TestMarkerBehindALinkEndsWithK3s(t *testing.T) {
	for installed := range standbytest.RoleUnits {
		r := swappedRig(t, installed, standbytest.OtherRole(installed))
		r.leave()
		r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/disk")))
		r.UninstallK3s()
		r.Must(os.Symlink(r.Path("/disk"), r.Path(r.K3s.DataDir)))
		r.InstallK3s(installed)

		r.WantBoot(installed, "with a new "+installed)
		r.Put("/var/lib/kubelet/cpu_manager_state", "")
		r.WantBoot(installed, "once the new "+installed+" has run")
	}
}

func TestGuardsFollowAMovedDataDirectory(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.leave()
	r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/var/lib/disk")))
	r.Put(r.K3sConfigFile(), "data-dir: "+r.Path("/var/lib/disk")+"\n")
	r.InstallK3s("agent")
	r.WantBoot("server", "after the installer")

	r.Must(os.RemoveAll(r.Path("/var/lib/disk/server/db")))
	r.WantBoot("", "without a datastore and a token")
}

// K3s's installer has enabled the agent again. A script mounts the server's disk only after the boot has tried both units.
func TestLateDiskStartsNoAgentOnALeftServer(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.leave()
	r.InstallK3s("agent")
	r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/disk")))
	r.WantBoot("", "without its disk")

	r.Must(os.Rename(r.Path("/disk"), r.Path(r.K3s.DataDir)))
	r.WantBoot("server", "with its disk")
}

// K3s's uninstall script deletes no settings in other folders, so these must not keep a later K3s off.
func TestGuardIgnoresSettingsThatOutlastK3s(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.K3s.ConfigDir = "/etc/k3s/config.yaml.d"
	guards := r.renderOtherRoleGuards(standby.K3sRole{Unit: serverUnit, Other: k3sAgentUnit}, "")
	guard := guards[1].Content + guards[0].Content // in systemd's order
	if _, ours, _ := strings.Cut(guard, "[Unit]"); ours == "" || strings.Contains(ours, "99-suffrage.yaml") {
		t.Errorf("the guard is:\n%s", guard)
	}
}

// systemd never repeats a start that a condition has skipped, even if it could not run that condition.
func TestLaterK3sHasNoConditionThatCanSkipIt(t *testing.T) {
	for installed, unit := range standbytest.RoleUnits {
		r := swappedRig(t, installed, standbytest.OtherRole(installed))
		departures["purge"](r)
		r.UninstallK3s()
		r.InstallK3s(installed)
		r.WantBoot(installed, "with a new "+installed)
		for _, line := range r.UnitLines(unit, "ExecCondition=") {
			if !strings.HasPrefix(line, "-") {
				t.Errorf("%s still has ExecCondition=%s", unit, line)
			}
		}

		r.RunK3s(installed)
		r.Put(r.MarkerFile(), "")
		if starts, _ := r.Start(unit); starts {
			t.Errorf("%s starts on the old disk", unit)
		}

		r.Must(os.Remove(r.Path(r.MarkerFile())))
		r.leave()
		if file := standby.DropInPath(unit, standby.RoleDropIn); r.Has(file) {
			t.Errorf("%s is left", file)
		}
	}
}

// A drop-in of the owner mounts the disk with the marker. Its name sorts after those of Suffrage's first drop-ins.
func TestGuardsFollowTheOwnersMount(t *testing.T) {
	const mount = "[Service]\nExecStartPre=/bin/sh -c 'mv /var/lib/disk " + standbytest.K3sDataDir + "'\n"
	startsWithMount := func(r *rig, unit string) bool {
		r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/var/lib/disk")))
		r.Put(standby.DropInPath(unit, "zfs.conf"), mount)
		starts, journal := r.Start(unit)
		if r.Has("/var/lib/disk") {
			t.Fatalf("%s has not mounted the disk: %s", unit, journal)
		}
		return starts
	}

	r := swappedRig(t, "server", "agent")
	r.leave()
	if startsWithMount(r, serverUnit) || !startsWithMount(r, k3sAgentUnit) {
		t.Error("a former server does not stay an agent")
	}

	r = swappedRig(t, "agent", "server")
	r.leave()
	if !startsWithMount(r, serverUnit) {
		t.Error("a former agent's server stays off")
	}
	r.Must(errors.Join(os.RemoveAll(r.Path(r.K3s.ConfigDir)), os.RemoveAll(r.Path(r.Datastore))))
	if startsWithMount(r, serverUnit) {
		t.Error("a server without a datastore founds a cluster")
	}
}

func TestEditedLastChecksKeepOnlyTheOwnersLines(t *testing.T) {
	r := swappedRig(t, "server", "server")
	file := standby.LocalUnitDir + "/" + serverUnit + ".d/" + standby.LastStartDropIn
	text, err := os.ReadFile(r.Path(file))
	r.Must(err)
	r.Put(file, string(text)+"Nice=-5\n")

	r.leave()
	for key, want := range map[string]int{"Nice=": 1, "Environment=": 0, "ExecStartPre=": 0} {
		if got := r.UnitLines(serverUnit, key); len(got) != want {
			t.Errorf("the unit has %s%q", key, got)
		}
	}
}
