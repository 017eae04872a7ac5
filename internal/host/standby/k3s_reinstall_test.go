package standby

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/services"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// jobRecorder notes the units that get a job.
type jobRecorder struct {
	*standbytest.Systemd
	units []string
}

func (j *jobRecorder) Do(_ context.Context, job services.Job) error {
	_, unit := job.Parts()
	j.units = append(j.units, unit)
	return nil
}

var unitOfRole = map[string]string{k3sconfig.ServerRole: "k3s.service", k3sconfig.AgentRole: "k3s-agent.service"}

// runK3sInstaller lays down what K3s's installer does for a role.
func (r *rig) runK3sInstaller(role string) {
	r.StageK3s("v1.34.9+k3s1")
	r.Put(dropInDir+"/"+unitOfRole[role], "[Service]\nExecStart=/usr/local/bin/k3s "+role+"\n")
	r.Put("/etc/rancher/k3s/config.yaml", "node-ip: 100.64.0.4\ntoken: secret\nserver: https://100.64.0.1:6443\n")
	r.Must(r.Units.Enable(r.T.Context(), unitOfRole[role], true))
	r.Must(r.Units.Reload(r.T.Context()))
}

// runK3sUninstaller deletes what K3s's uninstall script does.
func (r *rig) runK3sUninstaller() {
	for _, path := range []string{
		"/usr/local/bin/k3s", "/etc/rancher/k3s", r.K3s.DataDir, dropInDir + "/k3s.service", dropInDir + "/k3s-agent.service",
	} {
		r.Must(os.RemoveAll(r.underRoot(path)))
	}
	r.Must(r.Units.Reload(r.T.Context()))
}

func (r *rig) wantUninstallProblem(code string) {
	r.T.Helper()
	problem, err := r.FindUninstall(r.T.Context())
	r.Must(err)
	switch {
	case problem == nil && code == "":
	case problem == nil, problem.Code != code:
		r.T.Fatalf("the problem is %+v, want %q", problem, code)
	case !strings.HasSuffix(problem.Next, "on h4: sudo suffrage standby prepare"):
		r.T.Errorf("the next step is %q", problem.Next)
	case !strings.Contains(strings.Join(r.Lacks(r.T.Context()), "\n"), problem.Text):
		r.T.Errorf("the host could get a vote, although %s", problem.Text)
	}
}

// preparedK3sRig is a prepared host whose owner has installed K3s in one role. moved is the role that a swap has given
// it, or "".
func preparedK3sRig(t *testing.T, installed, moved string) (*rig, *jobRecorder) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	jobs := &jobRecorder{Systemd: r.Units}
	r.Systemd = jobs
	r.runK3sUninstaller()
	r.runK3sInstaller(installed)
	log := r.Datastore + "/member/wal/0.wal"
	if installed == k3sconfig.ServerRole {
		r.Put(log, "")
	}
	r.wantUninstallProblem("")
	r.prepare()

	switch moved {
	case host.Voter:
		r.Put(log, "")
		r.Put(r.Data+"/role.json", `{"role": "voter"}`)
		r.Must(os.Remove(r.underRoot(r.Data + "/fence.json")))
	case host.Standby:
		r.Must(host.Removed(t.Context(), r.underRoot(r.Data), r.underRoot(r.Datastore), "1"))
	}
	r.prepare()
	if len(jobs.units) > 0 {
		t.Fatalf("an ordinary prepare has started %v", jobs.units)
	}
	return r, jobs
}

func TestPrepareRepairsAReinstalledK3s(t *testing.T) {
	const server, agent = k3sconfig.ServerRole, k3sconfig.AgentRole
	for name, c := range map[string]struct {
		first, moved, second string
		wantStandby          bool
	}{
		"a plain agent":                {agent, "", agent, true},
		"an unmoved server":            {server, "", server, false},
		"an unmoved server as agent":   {server, "", agent, true},
		"a promoted agent":             {agent, host.Voter, agent, true},
		"a promoted agent as a server": {agent, host.Voter, server, false},
		"a former server":              {server, host.Standby, server, true},
		"a former server as an agent":  {server, host.Standby, agent, true},
	} {
		t.Run(name, func(t *testing.T) {
			r, jobs := preparedK3sRig(t, c.first, c.moved)
			r.runK3sUninstaller()
			r.wantUninstallProblem(distro.K3sMissing)
			if did, err := r.Prepare(t.Context(), false); err == nil || len(did) > 0 {
				t.Fatalf("without K3s it did %v, with the error %v", did, err)
			}

			r.runK3sInstaller(c.second)
			r.Units.Running["k3s.service"] = !c.wantStandby // it tries to join
			r.wantUninstallProblem(distro.K3sUnprepared)
			r.prepare()
			r.wantUninstallProblem("")

			standing, err := r.ReadStanding()
			r.Must(err)
			if isFenced := standing.Fence != ""; isFenced != c.wantStandby || isFenced && standing.Role == host.Voter {
				t.Errorf("its standing is %+v", standing)
			}
			want := []string{agentUnit}
			if c.wantStandby {
				want = []string{"k3s-agent.service", agentUnit}
			}
			if !slices.Equal(jobs.units, want) {
				t.Errorf("it has started %v, want %v", jobs.units, want)
			}
			if amiss := r.amiss(); len(amiss) > 0 {
				t.Errorf("left to do: %v", amiss)
			}
			if did, err := r.Prepare(t.Context(), false); err != nil || len(did) > 0 {
				t.Errorf("a second run did %v, with the error %v", did, err)
			}
		})
	}
}

// An older agent could fence such a host for remove-dead, but could not retire it.
func TestPrepareFinishesARemovalThatHung(t *testing.T) {
	r, jobs := preparedK3sRig(t, k3sconfig.AgentRole, host.Voter)
	r.runK3sUninstaller()
	r.runK3sInstaller(k3sconfig.ServerRole)
	r.Put(r.Data+"/fence.json", `{"operation": "op1"}`)
	r.prepare()

	standing, err := r.ReadStanding()
	if err != nil || standing.Role != host.Standby || !slices.Contains(jobs.units, "k3s-agent.service") {
		t.Errorf("its standing is %+v (%v), and it has started %v", standing, err, jobs.units)
	}
}

// A package's upgrade runs Prepare too.
func TestPrepareFencesNoVoterWhoseDiskIsNotMounted(t *testing.T) {
	for installed, moved := range map[string]string{k3sconfig.ServerRole: "", k3sconfig.AgentRole: host.Voter} {
		r, _ := preparedK3sRig(t, installed, moved)
		r.Must(os.RemoveAll(r.underRoot(r.K3s.DataDir)))
		if _, err := r.Prepare(t.Context(), false); (err != nil) != (moved != "") { // only a promoted host needs the marker
			t.Errorf("installed as %s: prepare says %v", installed, err)
		}
		if err := host.Fenced(r.underRoot(r.Data)); err != nil {
			t.Errorf("installed as %s: %v", installed, err)
		}
	}
}
