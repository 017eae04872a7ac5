package leaving

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

func nobody(context.Context) (string, error) { return "", nil }

func (r *rig) remove() []string {
	r.T.Helper()
	did, err := r.Remove(r.T.Context(), false, nobody)
	r.Must(err)
	return did
}

// Dry, it changes nothing; then it does what it said; given again it changes no
// file; and removed, the host is what it was.
func TestPrepareAndRemove(t *testing.T) {
	for _, tt := range []struct {
		why string
		rig func(t *testing.T) *rig
	}{
		{"etcd", newRig},
		{"k3s", k3sRig},
		{"a data directory that is there, with a file of another", func(t *testing.T) *rig {
			r := newRig(t)
			r.Put(r.Data+"/theirs", "x")
			return r
		}},
		{"a unit of another version, and a mode that is too wide", func(t *testing.T) *rig {
			r := newRig(t)
			r.Put(standby.LocalUnitDir+"/"+agentUnit, "[Unit]\nDescription=of last year\n")
			r.Put(r.Data+"/theirs", "x")
			r.Must(os.Chmod(r.Path(r.Data), 0o777))
			return r
		}},
		{"a package", packageRig},
		{"a package, with K3s", func(t *testing.T) *rig { return installPackage(k3sRig(t)) }},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := tt.rig(t)
			if r.K3s != nil && os.Geteuid() != 0 {
				t.Skip("SKIPPED: what K3s has is root's")
			}
			r.Must(r.Units.Reload(t.Context()))
			before := r.Tree()
			would, err := r.Prepare(t.Context(), true)
			r.Must(err)
			if diff := cmp.Diff(before, r.Tree()); diff != "" {
				t.Fatalf("dry it changed:\n%s", diff)
			}
			did := r.prepare()
			if diff := cmp.Diff(would, did); diff != "" || len(did) == 0 {
				t.Errorf("said, and did:\n%s", diff)
			}
			if got := r.amiss(); len(got) > 0 {
				t.Errorf("prepared: %v", got)
			}
			after := r.Tree()
			if again := r.prepare(); len(again) > 0 {
				t.Errorf("again: %q", again)
			}
			if diff := cmp.Diff(after, r.Tree()); diff != "" {
				t.Errorf("again it changed:\n%s", diff)
			}

			r.Put(r.Data+"/agent/probe", "x") // what its agent writes
			r.Put(r.Datastore+".removed-1/member/wal/0.wal", "x")
			r.Units.Running[agentUnit] = true
			r.remove()
			aside, _ := filepath.Glob(r.Path(r.Data) + ".removed-*")
			if len(aside) != 1 {
				t.Fatalf("aside: %v", aside)
			}
			if _, err := os.Stat(filepath.Join(aside[0], "fence.json")); err != nil {
				t.Error(err)
			}
			r.Must(os.RemoveAll(aside[0]))
			if r.K3s != nil {
				r.Must(os.RemoveAll(r.Path("/var/lib/rancher")))
				// K3s's agent stays on: it is what a host without a vote runs.
				r.Must(os.Remove(r.Path(dropInDir + "/multi-user.target.wants/" + r.K3s.AgentUnit)))
				r.Must(os.Remove(r.Path(dropInDir + "/multi-user.target.wants")))
			}
			if diff := cmp.Diff(before, r.Tree()); diff != "" {
				t.Errorf("removed:\n%s", diff)
			}
			_, fragment, _ := r.Units.Text(agentUnit)
			if r.Units.Running[agentUnit] != (fragment != "" && !r.IsPackaged()) {
				t.Error("an agent of ours was stopped, one that was there before was not")
			}
			if again := r.remove(); len(again) > 0 {
				t.Errorf("removed again: %q", again)
			}
		})
	}
}

// The owner enables the service that holds the virtual IP, also where the package brought it.
func TestRemoveStopsTheAddress(t *testing.T) {
	for _, why := range []string{"by hand", "a package"} {
		r := newRig(t)
		r.Address = true
		if why == "a package" {
			r.InstallPackage(addressUnit, "suffrage-address.target")
		}
		r.Must(r.Units.Reload(t.Context()))
		r.prepare()
		r.Must(r.Units.Enable(t.Context(), addressUnit, true))
		r.Units.Running[addressUnit] = true
		did := r.remove()
		if _, err := os.Lstat(r.Units.Link(addressUnit)); r.Units.Running[addressUnit] || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %s runs: %v, enabled: %v; did %q", why, addressUnit, r.Units.Running[addressUnit], err == nil, did)
		}
	}
}

// The package took over a host that an earlier release had prepared. Neither command
// brings back the units that the package replaced.
func TestPackageTakesOver(t *testing.T) {
	r := newRig(t)
	r.Put(standby.LocalUnitDir+"/"+controllerUnit, "[Unit]\nDescription=of last year\n")
	r.prepare()
	for _, unit := range []string{agentUnit, memberUnit, controllerUnit, "suffrage-run@.service", standby.HandoverUnit, standby.SealUnit} {
		r.Must(os.Remove(r.Path(standby.LocalUnitDir + "/" + unit)))
	}
	installPackage(r)
	r.Must(r.Units.Reload(t.Context()))
	if did := r.prepare(); len(did) > 0 {
		t.Errorf("prepared again: %q", did)
	}
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared: %v", got)
	}
	r.remove()
	if left, _ := os.ReadDir(r.Path(standby.LocalUnitDir)); len(left) > 0 {
		t.Errorf("removed: %v hides the package's units", left)
	}
	if _, err := os.Stat(r.Path("/usr/lib/systemd/system/" + agentUnit)); err != nil {
		t.Error(err)
	}
}

// Died anywhere, either command ends where it would have ended when given again.
func TestPrepareDiesAnywhere(t *testing.T) {
	for n := 0; ; n++ {
		r := newRig(t)
		before := r.Tree()
		todo, err := r.PlanPrepare(t.Context())
		r.Must(err)
		if n > len(todo) {
			break
		}
		m, err := r.Files().New(r.Data, r.Now(), "")
		r.Must(err)
		unlock, err := r.Files().Lock()
		r.Must(err)
		for i, a := range todo[:n] {
			if a.Kind != "" {
				m.RecordChange(a.Change)
			}
			r.Must(r.Files().Save(m))
			if i < n-1 { // of the last one only the intent is on the disk
				r.Must(a.Apply(t.Context()))
			}
		}
		unlock()
		if n%2 == 0 {
			r.prepare()
			if got := r.amiss(); len(got) > 0 {
				t.Errorf("died before %d, prepared again: %v", n, got)
			}
		}
		r.remove()
		aside, _ := filepath.Glob(r.Path(r.Data) + ".removed-*")
		for _, a := range aside {
			r.Must(os.RemoveAll(a))
		}
		_ = os.Remove(r.Path(manifest.Dir)) // of n == 0: the lock was taken and nothing done
		if diff := cmp.Diff(before, r.Tree()); diff != "" {
			t.Errorf("died before %d, removed:\n%s", n, diff)
		}
	}
}

func TestRemoveIsRefused(t *testing.T) {
	for _, tt := range []struct {
		why   string
		do    func(r *rig)
		votes func(context.Context) (string, error)
		want  string
	}{
		{"it runs", func(r *rig) { r.Units.Running[memberUnit] = true }, nobody, "runs: move its vote"},
		{"its role file", func(r *rig) { r.Put(r.Data+"/role.json", `{"role":"voter"}`) }, nobody, "role file says voter"},
		{"the list has it", func(*rig) {}, func(context.Context) (string, error) { return "learner", nil }, "as a learner"},
		{"nobody answers", func(*rig) {}, func(context.Context) (string, error) { return "", errors.New("no quorum") }, "no quorum"},
		{"no systemd", func(r *rig) { r.Units.Err = errors.New("no bus") }, nobody, "no bus"},
	} {
		r := newRig(t)
		r.prepare()
		tt.do(r)
		before := r.Tree()
		_, err := r.Remove(t.Context(), false, tt.votes)
		if !errors.Is(err, ErrMember) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		if diff := cmp.Diff(before, r.Tree()); diff != "" {
			t.Errorf("%s: refused, it changed:\n%s", tt.why, diff)
		}
	}
}

// What somebody changed since is his, and is left.
func TestRemoveLeavesWhatWasChanged(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.Put(standby.LocalUnitDir+"/"+agentUnit, "mine")
	did := r.remove()
	if got, err := os.ReadFile(r.Path(standby.LocalUnitDir + "/" + agentUnit)); string(got) != "mine" ||
		!slices.ContainsFunc(did, func(s string) bool { return strings.Contains(s, "was changed since") }) {
		t.Errorf("%q %v %q", got, err, did)
	}
}

// From before the look whether the host votes no member can be started.
func TestNoStartWhileItIsRemoved(t *testing.T) {
	r := newRig(t)
	r.Founder = true // so that no fence keeps it from starting
	r.prepare()
	asked := false
	_, err := r.Remove(t.Context(), false, func(context.Context) (string, error) {
		asked = true
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := host.Begin(ctx, r.Path(r.Data)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a start: %v", err)
		}
		return "", nil
	})
	if err != nil || !asked {
		t.Errorf("%v, asked %t", err, asked)
	}
}

// ownersUnit is a server that stopping Suffrage's units does not stop.
type ownersUnit struct{ host.Unit }

func (ownersUnit) State(context.Context) (host.UnitState, error) {
	return host.UnitState{Running: true}, nil
}

func TestLastHostMovesNoDataWhileEtcdRuns(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.Put(r.Datastore+"/member/wal/0.wal", "votes")
	r.EndsCluster, r.Socket = true, ownersUnit{}
	before := r.Tree()
	if _, err := r.Remove(t.Context(), false, nil); err == nil || !strings.Contains(err.Error(), "still runs") {
		t.Errorf("it left beside a running etcd: %v", err)
	}
	if diff := cmp.Diff(before, r.Tree()); diff != "" {
		t.Errorf("it changed:\n%s", diff)
	}
}

// K3s's server that a boot would start again joins again, so it is left off.
func TestRemoveLeavesK3sOff(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Put("/etc/rancher/k3s/config.yaml", "node-ip: 100.64.0.4\ntoken: secret\ntls-san: [k3s.lan]\n")
	r.Must(r.Units.Enable(t.Context(), "k3s.service", true))
	r.prepare()
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared: %v", got)
	}
	if did := strings.Join(r.remove(), "\n"); !strings.Contains(did, "write /etc/rancher/k3s/agent.yaml") {
		t.Errorf("K3s's agent would read tls-san, which it does not know:\n%s", did)
	}
	if _, err := os.Lstat(r.Units.Link("k3s.service")); err == nil {
		t.Error("a boot would start K3s's server, and nothing keeps it from joining")
	}
}

// With an etcd that somebody else runs, there is no member to ask about.
func TestRemoveBesideExternalEtcd(t *testing.T) {
	r := newRig(t)
	r.External, r.Unit = true, ""
	r.prepare()
	_, err := r.Remove(t.Context(), false, nil)
	r.Must(err)
	if _, err := os.Stat(r.Path(standby.LocalUnitDir + "/" + agentUnit)); !os.IsNotExist(err) {
		t.Errorf("the agent's unit after its removal: %v", err)
	}
}

// A host that an older release prepared lacks nothing, is brought up to date by prepare, and
// becomes what it was before that release.
func TestPreparedByAnEarlierRelease(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	// As that release wanted it: what only a server knows is on the command line.
	r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server --tls-san k3s.lan --disable traefik\n")
	r.Must(r.Units.Reload(t.Context()))
	before := r.Tree()
	r.prepare()
	m, err := r.Files().Read()
	r.Must(err)
	for path, content := range map[string]string{
		dropInDir + "/k3s-agent.service.d/suffrage.conf": "[Unit]\nAssertPathExists=/var/lib/suffrage/fence.json\n" +
			"RequiresMountsFor=/var/lib/suffrage\n[Service]\nExecCondition=test -e /var/lib/suffrage/fence.json\n",
		dropInDir + "/" + controllerUnit + ".d/suffrage.conf": "[Service]\nUser=root\n",
	} {
		r.Put(path, content)
		m.Changes[m.FindChange(manifest.WroteFile, path)].Wrote = manifest.Checksum([]byte(content))
	}
	i := m.FindChange(manifest.EnabledUnit, controllerUnit)
	m.Changes = slices.Delete(m.Changes, i, i+1)
	r.Must(r.Files().Save(m))
	r.Must(r.Units.Enable(t.Context(), controllerUnit, false))
	r.Must(r.Units.Reload(t.Context()))

	if lacks := r.Lacks(t.Context()); len(lacks) > 0 {
		t.Errorf("its agent tells that it lacks %q", lacks)
	}
	r.prepare()
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared again: %v", got)
	}
	r.remove()
	aside, _ := filepath.Glob(r.Path(r.Data) + ".removed-*")
	for _, path := range append(aside, r.Path("/var/lib/rancher"), r.Path(dropInDir+"/multi-user.target.wants")) {
		r.Must(os.RemoveAll(path))
	}
	if diff := cmp.Diff(before, r.Tree()); diff != "" {
		t.Errorf("removed:\n%s", diff)
	}
}
