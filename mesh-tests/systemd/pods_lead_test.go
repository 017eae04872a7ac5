package systemd

import (
	"time"

	"github.com/google/go-cmp/cmp"
)

// leaderMoves moves etcd's leader 20 times. No request of a pod may fail, no watch may end, and no Lease may change hands.
func (b baseline) leaderMoves() {
	h1 := b.hosts["h1"]
	for _, name := range b.voters {
		watch := append(b.kubectlAt(name, "get", "configmaps", "--watch-only"), "--request-timeout=0")
		asUnit := []string{"systemd-run", "--unit", "watch-" + name, "--property", "StandardOutput=null", "--expand-environment=no"}
		h1.run(append(asUnit, watch...)...)
		defer h1.run("systemctl", "stop", "watch-"+name)
	}
	state := func() (lines []string) {
		leases, err := b.kubectl("get", "leases", "--namespace", "kube-system", "-o",
			"custom-columns=:.metadata.name,:.spec.holderIdentity,:.spec.leaseTransitions")
		h1.must(err)
		for _, name := range b.voters {
			lines = append(lines, name+": K3s "+b.hosts[name].show("k3s", "MainPID"), name+": watch "+h1.show("watch-"+name, "ActiveState"))
		}
		return append(lines, leases)
	}
	before, client := state(), h1.k3sEtcd()

	seen := b.measure("20 leader moves", func() {
		for range 20 {
			_, next := b.leaderAndNext(client, b.voters...)
			h1.leadTo(next)
			time.Sleep(3 * time.Second)
		}
	})

	if n := len(seen.failed()); n > 0 {
		b.t.Errorf("%d requests failed", n)
	}
	if diff := cmp.Diff(before, state()); diff != "" {
		b.t.Errorf("a server, a watch or a Lease has changed (-before +after):\n%s", diff)
	}
	for _, name := range b.voters {
		h1.run("systemctl", "is-active", "watch-"+name)
	}
}
