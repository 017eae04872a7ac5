package standby

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/membership/host"
)

// K3s's server that a boot would start again joins again, so it is left off.
func TestRemoveLeavesK3sOff(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.put("/etc/rancher/k3s/config.yaml", "node-ip: 100.64.0.4\ntoken: secret\ntls-san: [k3s.lan]\n")
	r.must(r.systemd.Enable(t.Context(), "k3s.service", true))
	r.prepare()
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared: %v", got)
	}
	if did := strings.Join(r.remove(), "\n"); !strings.Contains(did, "write /etc/rancher/k3s/agent.yaml") {
		t.Errorf("K3s's agent would read tls-san, which it does not know:\n%s", did)
	}
	if _, err := os.Lstat(r.systemd.link("k3s.service")); err == nil {
		t.Error("a boot would start K3s's server, and nothing keeps it from joining")
	}
}

// The controller starts with the server that a host may be given, also where an earlier
// release prepared the host. Whoever disables it is not overruled.
func TestControllerStartsWithTheServer(t *testing.T) {
	for _, tt := range []struct {
		flavour string
		rig     func(*testing.T) *rig
	}{{"etcd", newRig}, {"k3s", k3sRig}} {
		t.Run(tt.flavour, func(t *testing.T) {
			r := tt.rig(t)
			if r.K3s != nil && os.Geteuid() != 0 {
				t.Skip("SKIPPED: what K3s has is root's")
			}
			enabled := func() string {
				f, err := r.systemd.File(t.Context(), host.Systemd{Name: controllerUnit, Data: r.Data})
				r.must(err)
				return f.Enabled
			}
			r.prepare()
			if got := enabled(); got != "enabled" {
				t.Errorf("prepared, it is %s", got)
			}
			r.must(r.systemd.Enable(t.Context(), controllerUnit, false))
			r.prepare()
			if got := enabled(); got != "disabled" {
				t.Errorf("disabled by its owner and prepared again, it is %s", got)
			}

			m, err := r.readManifest()
			r.must(err)
			m.Changes = slices.DeleteFunc(m.Changes, func(c change) bool { return c.Kind == enabledUnit && c.Path == controllerUnit })
			r.must(r.saveManifest(m))
			r.prepare()
			if got := enabled(); got != "enabled" {
				t.Errorf("prepared by an older release, which did not enable it, and now again, it is %s", got)
			}
		})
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
	r.put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server --tls-san k3s.lan --disable traefik\n")
	r.must(r.systemd.Reload(t.Context()))
	before := r.tree()
	r.prepare()
	m, err := r.readManifest()
	r.must(err)
	for path, content := range map[string]string{
		dropInDir + "/k3s-agent.service.d/suffrage.conf":      "[Unit]\nAssertPathExists=/var/lib/suffrage/fence.json\nRequiresMountsFor=/var/lib/suffrage\n[Service]\nExecCondition=test -e /var/lib/suffrage/fence.json\n",
		dropInDir + "/" + controllerUnit + ".d/suffrage.conf": "[Service]\nUser=root\n",
	} {
		r.put(path, content)
		m.Changes[m.findChange(wroteFile, path)].Wrote = checksum([]byte(content))
	}
	i := m.findChange(enabledUnit, controllerUnit)
	m.Changes = slices.Delete(m.Changes, i, i+1)
	r.must(r.saveManifest(m))
	r.must(r.systemd.Enable(t.Context(), controllerUnit, false))
	r.must(r.systemd.Reload(t.Context()))

	if lacks := r.Lacks(t.Context()); len(lacks) > 0 {
		t.Errorf("its agent tells that it lacks %q", lacks)
	}
	r.prepare()
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared again: %v", got)
	}
	r.remove()
	aside, _ := filepath.Glob(r.underRoot(r.Data) + ".removed-*")
	for _, path := range append(aside, r.underRoot("/var/lib/rancher"), r.underRoot(dropInDir+"/multi-user.target.wants")) {
		r.must(os.RemoveAll(path))
	}
	if diff := cmp.Diff(before, r.tree()); diff != "" {
		t.Errorf("removed:\n%s", diff)
	}
}
