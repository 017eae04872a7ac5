package standby

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/rules/distro"
)

// tryTwin returns what one start of a promoted agent's server comes to.
func (r *rig) tryTwin(variables ...string) string {
	switch starts, journal := r.Start(serverUnit, variables...); {
	case starts:
		return "starts"
	case strings.Contains(journal, "waits for the data"):
		return "waits"
	case strings.Contains(journal, "It has ended if"), strings.Contains(journal, "No trigger condition"):
		return "ends"
	default:
		return journal
	}
}

// unmount hides K3s's data. With a target, a link leads there.
func (r *rig) unmount(target string) {
	r.Must(os.Rename(r.Path(r.K3s.DataDir), r.Path("/var/lib/disk")))
	if target != "" {
		r.Must(os.Symlink(r.Path(target), r.Path(r.K3s.DataDir)))
	}
}

// The booted hosts of TestOurUnitStartsWhenTheOwnersWould add systemd's retries and its mount units.
func TestTwinWaitsOnlyWhileDataMayCome(t *testing.T) {
	const ownersUnit, program = dropInDir + "/" + k3sAgentUnit, "/usr/local/bin/k3s"
	remove := func(files ...string) func(*rig) {
		return func(r *rig) {
			for _, file := range files {
				r.Must(os.RemoveAll(r.Path(file)))
			}
		}
	}
	unlink := func(r *rig) { r.unmount("/mnt/ssd") }
	loseMarker := remove(standbytest.K3sDataDir + "/" + MarkerName)
	runAgent := func(r *rig) { r.Units.Running[k3sAgentUnit] = true }
	addDropIn := func(name, line string) func(*rig) {
		return func(r *rig) { r.Put(DropInPath(serverUnit, name), "[Service]\n"+line+"\n") }
	}
	const mount = "ExecStartPre=/bin/sh -c 'mv /var/lib/disk " + standbytest.K3sDataDir + "'"
	hideData := func(r *rig) { r.unmount("") }
	loseLastCheck := func(r *rig) { r.Must(os.Remove(r.Path(r.LastMarkerCheck(serverUnit).Path))) }
	type steps = []func(*rig)

	for why, tt := range map[string]struct {
		steps steps
		want  string
	}{
		"a sound host":                {nil, "starts"},
		"a link that leads nowhere":   {steps{unlink}, "waits"},
		"no folder":                   {steps{remove(standbytest.K3sDataDir)}, "waits"},
		"no folder, and no settings":  {steps{remove(standbytest.K3sDataDir, "/etc/rancher")}, "waits"},
		"old data below a late disk":  {steps{loseMarker}, "waits"},
		"a later K3s that runs":       {steps{loseMarker, runAgent}, "ends"},
		"a program on a late disk":    {steps{remove(program, program+"-killall.sh")}, "starts"},
		"no program, and no data":     {steps{unlink, remove(program)}, "waits"},
		"no unit, and no data":        {steps{unlink, remove(ownersUnit)}, "ends"},
		"the owner has tidied a unit": {steps{remove(ownersUnit)}, "starts"},
		"the marker outlasts a link":  {steps{remove(ownersUnit, program+"-killall.sh")}, "ends"},
		"installed, and never run":    {steps{(*rig).UninstallK3s, func(r *rig) { r.InstallK3s("agent") }}, "ends"},
		"a drop-in mounts the disk":   {steps{hideData, addDropIn("override.conf", mount)}, "starts"},
		"a late drop-in mounts it":    {steps{hideData, addDropIn("zzz-disk.conf", mount)}, "starts"},
		"no data, and no last check":  {steps{hideData, loseLastCheck}, "waits"},
		"no data, and no variables":   {steps{hideData, addDropIn("override.conf", "Environment=")}, "waits"},
		"a later K3s of that name":    {steps{(*rig).UninstallK3s, func(r *rig) { r.InstallK3s("server") }}, "starts"},
		"an unmet condition of the owner": {steps{func(r *rig) {
			r.Put(DropInPath(k3sAgentUnit, "ssd.conf"), "[Unit]\nConditionPathExists=|/etc/ssd\n")
			r.Put(r.twin().Path, r.twin().Content)
		}}, "ends"},
		"another data directory": {steps{func(r *rig) {
			r.unmount("")
			r.Put(r.K3s.ConfigDir+"/10-disk.yaml", "data-dir: \""+r.Path("/var/lib/disk")+"\" # the SSD\n")
		}}, "starts"},
	} {
		t.Run(why, func(t *testing.T) {
			r := swappedRig(t, "agent", "server")
			r.Put(program+"-killall.sh", "")
			r.Must(os.Remove(r.Path(DropInPath(serverUnit, StartDropIn)))) // it would run Suffrage's program
			for _, step := range tt.steps {
				step(r)
			}
			if got := r.tryTwin(); got != tt.want {
				t.Errorf("it %s, want: it %s", got, tt.want)
			}
		})
	}
}

// The server of an earlier fleet waits for a marker. The next fleet has the host as an agent.
func TestMarkerStartsNoWaitingUnit(t *testing.T) {
	r := swappedRig(t, "agent", "agent")
	r.Must(os.Remove(r.Path(r.MarkerFile())))
	r.Units.Waiting[serverUnit] = true

	todo, err := r.PlanPrepare(t.Context())
	r.Must(err)
	for _, a := range todo {
		r.Must(a.Apply(t.Context()))
		if r.Has(r.MarkerFile()) && r.Units.Waiting[serverUnit] {
			t.Fatalf("after %q the server's next try finds the marker", a.Description)
		}
	}
	if !r.Has(r.MarkerFile()) {
		t.Error("there is no marker")
	}
}

func TestAgentNamesAK3sThatIsOff(t *testing.T) {
	mountUnit := func(r *rig) {
		r.unmount("")
		r.Put(dropInDir+"/var-lib-rancher.mount", "")
	}
	moveData := func(r *rig) {
		r.unmount("")
		r.Put(r.K3sConfigFile(), "data-dir: /var/lib/disk\n")
	}
	loseMarker := func(r *rig) { r.Must(os.Remove(r.Path(r.MarkerFile()))) }

	for _, tt := range []struct {
		installed, present string
		do                 func(*rig)
		code, says         string
	}{
		{"agent", "server", func(r *rig) { r.Units.Running[serverUnit] = true }, "", ""},
		{"agent", "server", func(r *rig) { r.Units.Waiting[serverUnit] = true }, "", ""},
		{"agent", "server", func(*rig) {}, distro.K3sOff, "on h4: sudo systemctl start k3s.service"},
		{"server", "agent", func(*rig) {}, distro.K3sOff, "on h4: sudo systemctl start k3s-agent.service"},
		{"agent", "server", loseMarker, distro.MarkerMissing, "mount it; if you have deleted that file, on h4: sudo touch /var/lib"},
		{"server", "agent", loseMarker, distro.MarkerMissing, "suffrage-role; then on h4: sudo systemctl start k3s-agent.service"},
		{"agent", "server", func(r *rig) { loseMarker(r); r.Units.Waiting[serverUnit] = true }, distro.MarkerMissing, "starts by itself"},
		{"agent", "server", func(r *rig) { loseMarker(r); r.Units.Running[serverUnit] = true }, distro.MarkerMissing, "standby prepare"},
		{"server", "server", loseMarker, distro.UnitCondition, "k3s-agent.service would not start on h4"},
		{"agent", "server", func(r *rig) { r.unmount("/mnt/ssd") }, distro.DiskMissing, "/mnt/ssd, which is missing"},
		{"server", "server", mountUnit, distro.DiskMissing, "/var/lib/rancher is not mounted"},
		{"server", "server", func(r *rig) { r.Put(r.K3s.DataDir+"/server/db/reset-flag", "") }, distro.K3sReset, "start no other server"},
		{"agent", "server", moveData, distro.DataMoved, "K3s's data-dir is /var/lib/disk"},
	} {
		r := swappedRig(t, tt.installed, tt.present)
		tt.do(r)
		lost, err := r.FindUninstall(t.Context())
		r.Must(err)

		got := cmp.Or(lost, r.FindTwinProblem(t.Context()), r.FindPendingReset(t.Context()), r.FindStoppedK3s(t.Context()), &fitness.K3sProblem{})
		if got.Code != tt.code || !strings.Contains(got.Text+"; "+got.Next, tt.says) {
			t.Errorf("%s as %s: got %+v, want %s with %q", tt.installed, tt.present, got, tt.code, tt.says)
		}
		mayLackDisk := lost != nil || strings.Contains(got.Next, "mount it")
		if _, err := r.Prepare(t.Context(), true); (err != nil) != mayLackDisk {
			t.Errorf("%s: prepare says %v", tt.code, err)
		}
	}
}

// Only Prepare gives the twin the new flag, so the old twin must not make it refuse.
func TestPrepareFollowsANewDataDirectory(t *testing.T) {
	r := swappedRig(t, "agent", "agent")
	r.UninstallK3s()
	r.InstallK3s("agent")
	r.Put(dropInDir+"/"+k3sAgentUnit, "[Service]\nExecStart=/usr/local/bin/k3s agent --data-dir /mnt/ssd/k3s\n")
	r.Put(r.K3sConfigFile(), "node-ip: 100.64.0.4\ntoken: secret\n")
	r.K3s.DataDir, r.Datastore = "/mnt/ssd/k3s", "/mnt/ssd/k3s/server/db/etcd"

	r.prepare()
	if twin := r.ReadTwin(serverUnit); !strings.Contains(twin, "k3s server --data-dir /mnt/ssd/k3s") {
		t.Errorf("the twin is:\n%s", twin)
	}
}
