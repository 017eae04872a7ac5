package leaving

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/k3s/nextstart"
)

// outcome is what TestPlanDeparture compares of a Departure.
type outcome struct {
	Unit, Stop                                                                   string
	Runs, IsServer, IsNew, ChangesRole, IsLosingVote, MayLackDisk, FoundsCluster bool
}

func TestPlanDeparture(t *testing.T) {
	reinstall := func(role, config string) func(*rig) {
		return func(r *rig) {
			r.UninstallK3s()
			r.InstallK3s(role)
			r.Put(r.K3sConfigFile(), config)
		}
	}
	deleteDatastore := func(r *rig) { r.Must(os.RemoveAll(r.Path(r.Datastore))) }
	onlySQLite := func(r *rig) { deleteDatastore(r); r.Put(r.K3s.DataDir+"/server/db/state.db", "") }
	unmount := func(r *rig) { r.Must(os.RemoveAll(r.Path(r.K3s.DataDir))) }
	fence := func(r *rig) { r.Put(r.Data+"/fence.json", `{"operation": "op"}`) }
	const joins = "server: https://100.64.0.2:6443\ntoken: new\n"

	for _, tt := range []struct {
		why, installed, present string
		do                      func(*rig)
		want                    outcome
	}{
		{"a voter", "server", "server", func(r *rig) { r.Units.Running[serverUnit] = true },
			outcome{Unit: serverUnit, IsServer: true, Runs: true}},
		{"no K3s", "agent", "server", (*rig).UninstallK3s, outcome{IsNew: true}},
		{"a first server without its datastore", "server", "server", deleteDatastore,
			outcome{Unit: serverUnit, IsServer: true, FoundsCluster: true}},
		{"the same beside an old SQLite", "server", "server", onlySQLite, outcome{Unit: serverUnit, IsServer: true, FoundsCluster: true}},
		{"a server that runs on SQLite", "server", "server", func(r *rig) { onlySQLite(r); r.Units.Running[serverUnit] = true },
			outcome{Unit: serverUnit, IsServer: true, Runs: true}},
		{"one that joins beside an old SQLite", "server", "server", func(r *rig) {
			onlySQLite(r)
			r.Put(r.Datastore+"/name", "h4")
			r.Units.Running[serverUnit] = true
		}, outcome{Unit: serverUnit, IsServer: true, Runs: true, FoundsCluster: true}},
		{"a promoted host without its datastore", "agent", "server", deleteDatastore, outcome{Unit: serverUnit, IsServer: true}},
		{"the same with a server unit of the owner, who has set no token", "agent", "server", func(r *rig) {
			r.InstallK3s("server")
			addServersToken(r, "server: https://100.64.0.1:6443\n")
			deleteDatastore(r)
		}, outcome{Unit: serverUnit, IsServer: true}},
		{"the same if the owner has set no server either", "agent", "server", func(r *rig) {
			r.InstallK3s("server")
			addServersToken(r, "")
			deleteDatastore(r)
		}, outcome{Unit: serverUnit, IsServer: true, FoundsCluster: true}},
		{"a new first server", "server", "agent", reinstall("server", "cluster-init: true\n"),
			outcome{Unit: serverUnit, IsServer: true, IsNew: true, ChangesRole: true, FoundsCluster: true}},
		{"a new server that joins", "server", "server", reinstall("server", joins), outcome{Unit: serverUnit, IsServer: true, IsNew: true}},
		{"a new agent", "agent", "server", reinstall("agent", joins), outcome{Unit: k3sAgentUnit, IsNew: true, ChangesRole: true}},
		{"a new first server beside an agent that finds no cluster", "server", "agent", func(r *rig) {
			reinstall("server", "cluster-init: true\n")(r)
			r.Units.Running[k3sAgentUnit] = true
		}, outcome{Unit: serverUnit, IsServer: true, IsNew: true, ChangesRole: true, FoundsCluster: true, Stop: k3sAgentUnit}},
		{"a promoted host without its disk", "agent", "server", unmount,
			outcome{Unit: k3sAgentUnit, IsNew: true, ChangesRole: true, MayLackDisk: true}},
		{"the same with two units of the owner", "agent", "server", func(r *rig) {
			r.InstallK3s("server")
			r.Put(r.K3sConfigFile(), joins)
			unmount(r)
		}, outcome{Unit: serverUnit, IsServer: true, IsNew: true, MayLackDisk: true}},
		{"a first server in a swap", "server", "server", fence,
			outcome{Unit: serverUnit, IsServer: true, IsLosingVote: true, FoundsCluster: true}},
		{"another server in a swap", "server", "server", func(r *rig) { fence(r); r.Put(r.K3sConfigFile(), joins) },
			outcome{Unit: serverUnit, IsServer: true, IsLosingVote: true}},
		{"rebooted in a swap", "server", "server", func(r *rig) { fence(r); r.Units.Running[k3sAgentUnit] = true },
			outcome{Unit: serverUnit, IsServer: true, IsLosingVote: true, FoundsCluster: true, Stop: k3sAgentUnit}},
	} {
		r := swappedRig(t, tt.installed, tt.present)
		tt.do(r)
		d, err := r.PlanDeparture(t.Context())
		got := outcome{Unit: d.Unit, Stop: d.Stop, Runs: d.UnitRuns, IsServer: d.Unit == serverUnit, IsNew: d.Role.IsNew,
			ChangesRole: d.ChangesRole, IsLosingVote: d.IsLosingVote, MayLackDisk: d.LacksDisk, FoundsCluster: d.Outcome == nextstart.Founds}
		if diff := cmp.Diff(tt.want, got); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", tt.why, err, diff)
		}

		// Nobody confirms the package's script.
		needsOwner := got.MayLackDisk || got.IsLosingVote || got.FoundsCluster
		if _, err := r.ReleaseK3s(t.Context(), true); (err != nil) != needsOwner {
			t.Errorf("%s: the package's removal says %v", tt.why, err)
		}
	}
}
