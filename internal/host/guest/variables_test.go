package guest

import (
	"path/filepath"
	"testing"

	"suffrage/internal/k3s/additions"
)

func TestACarriedVariableIsKeptLikeAFlag(t *testing.T) {
	const port = "K3S_FLANNEL_VXLAN_PORT"
	r := newRig(t)
	r.Server.EnvironmentFiles = append(r.Server.EnvironmentFiles, filepath.Join(r.Paths.ConfigDir, additions.CarriedVariables))
	r.put(config, agentsFile)
	r.put(clusterKey, "the cluster's key")
	r.put(clusterCA, "the CA")
	r.promote(additions.Addition{Flag: port, Values: []string{"4789"}})

	for _, step := range []struct {
		what string
		do   func()
		want string
	}{
		{"the promotion", func() {}, "4789"},
		{"a newer value of the owner", func() { r.put(variables, port+"=5000") }, "5000"},
		{"a playbook that takes it back", func() { r.put(variables, "") }, "4789"},
		{"an emptied directory", r.emptyFolder, "4789"},
	} {
		step.do()
		_, err := r.Update(t.Context(), Facts{IsStopped: true})
		r.must(err)
		if got := r.describeStart()[port]; got != step.want {
			t.Errorf("after %s the port is %q, want %s", step.what, got, step.want)
		}
	}

	r.must(r.Release(t.Context(), Leave{IsServer: true}))
	if got := r.describeStart()[port]; got != "4789" {
		t.Errorf("after a leave the port is %q", got)
	}
}
