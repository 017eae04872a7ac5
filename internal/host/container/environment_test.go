package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// K3s's settings outlast the volumes if they are a bind mount. A new first server must not try to join the old cluster.
// Every other server needs its variables, or it could found a second one.
func TestOnlyAFreshStartRemovesTheServersVariables(t *testing.T) {
	const fleet, datastore, old = "fleet", "data", "https://127.0.0.2:6443"
	dropIn, file := "config.yaml.d/"+string(additions.DropIn), "config.yaml.d/"+additions.EnvironmentFile
	t.Setenv("K3S_URL", "")
	for name, c := range map[string]struct {
		deleted, hooks []string
		server         string
	}{
		"all is deleted":         {deleted: []string{fleet, datastore, dropIn}},
		"the datastore is left":  {deleted: []string{fleet, dropIn}, server: old},
		"a swap has left a role": {deleted: []string{fleet, datastore}, server: old},
		"the fleet is left": {deleted: []string{datastore, dropIn}, server: old,
			hooks: []string{"suffrage standby before-start", "suffrage standby not-replaced"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.write("k3s", strings.Replace(fakeK3s, `"k3s $1"`, `"k3s $1 K3S_URL=$K3S_URL"`, 1))
			r.write(file, "K3S_URL="+old+"\n")
			r.write(dropIn, "cluster-init: false\n")
			for _, path := range c.deleted {
				r.must(os.RemoveAll(filepath.Join(r.dir, path)))
			}
			r.startK3s("--cluster-init")
			r.wantCalls(append(c.hooks, "k3s server K3S_URL="+c.server)...)
			if got, want := durable.Exists(r.dir, file), c.server != ""; got != want {
				t.Errorf("%s exists: %t, want %t", file, got, want)
			}
		})
	}
}
