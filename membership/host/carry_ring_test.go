package host

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3stest"
)

// ring is four hosts. The first one is the standby, and the second one loses its vote next.
type ring struct {
	t     *testing.T
	hosts []*incoming
	names map[*incoming]string
	swaps int
}

// ringConfig is what an installer wrote on the three first servers. It spells out some defaults.
const ringConfig = `
disable: [traefik]
service-cidr: 10.43.0.0/16
cluster-dns: 10.43.0.10
token: hunter2
etcd-snapshot-retention: 9
etcd-arg: [a=1, b=2]
kube-apiserver-arg: [audit-policy-file=ROOT/audit.yaml]
`

func newRing(t *testing.T) *ring {
	r := &ring{t: t, names: map[*incoming]string{}}
	for i, name := range []string{"h4", "h1", "h2", "h3"} {
		h := newIncoming(t)
		r.hosts, r.names[h] = append(r.hosts, h), name
		if i == 0 {
			h.Put("config.yaml", "token: of-agents")
			continue
		}
		r.join(h)
		h.Put("config.yaml", ringConfig+"tls-san: "+name+".lan", "audit.yaml", "rules")
	}
	r.hosts[1].Put(k3stest.Manifests+"app.yaml", "first")
	return r
}

// join starts a host's server, which then gets the cluster's key.
func (r *ring) join(h *incoming) {
	r.t.Helper()
	o := h.start()
	o.Operation = fmt.Sprint("op-", r.swaps)
	give(r.t, h.server(), o)
	h.Put("k3s/server/tls/server-ca.key", "the cluster's key")
}

// plan is what the controller plans for the standby. It asks the outgoing server last.
func (r *ring) plan() k3scarry.Plan {
	var servers []k3scarry.Source
	for _, h := range slices.Backward(r.hosts[1:]) {
		servers = append(servers, k3scarry.Source{Host: r.names[h], Settings: h.Bundle().Facts()})
	}
	return k3scarry.NewPlan(r.hosts[0].Bundle().Facts(), servers)
}

// swap moves a vote, and checks that the new server has all that the servers had, and nothing twice.
func (r *ring) swap() {
	r.t.Helper()
	r.swaps++
	in, out, plan := r.hosts[0], r.hosts[1], r.plan()
	if refusal := plan.Obstacle(r.names[in]); refusal != nil {
		r.t.Fatalf("swap %d: %s", r.swaps, refusal)
	}
	want := k3sconfig.Bundle{Items: map[string]k3sconfig.Item{}}
	clear(in.sent)
	for _, h := range r.hosts[1:] {
		maps.Copy(want.Items, h.Bundle().Items)
		if slices.Contains(plan.From, r.names[h]) {
			in.sent[r.names[h]] = h.Bundle()
		}
	}
	r.join(in)
	in.hasSettingsOf(want)
	s, err := in.Unit().Settings(in.Path("config.yaml.d"))
	in.Must(err)
	for _, flag := range []string{"etcd-arg", "kube-apiserver-arg", "tls-san"} {
		seen := map[string]bool{}
		for _, v := range s[flag] {
			name, _, _ := strings.Cut(v.Value, "=")
			if seen[name] {
				r.t.Errorf("swap %d: %s has %s %s twice", r.swaps, r.names[in], flag, name)
			}
			seen[name] = true
		}
	}
	out.Must(os.RemoveAll(out.machine.datastore)) // two that are moved aside within a second would get one name
	give(r.t, out.server(), out.retire())
	if left := out.server().options.K3s.CarriedPaths(); len(left) > 0 {
		r.t.Errorf("swap %d: %s keeps %v", r.swaps, r.names[out], left)
	}
	r.hosts = append(r.hosts[1:], in)
}

// refuses checks the refusal of the next swap.
func (r *ring) refuses(want string) {
	r.t.Helper()
	if refusal := r.plan().Obstacle("the standby"); refusal == nil || !strings.Contains(refusal.String(), want) {
		r.t.Fatalf("after %d swaps: %v, want %q", r.swaps, refusal, want)
	}
}

func TestCarryRoundARing(t *testing.T) {
	r := newRing(t)
	h4, h1, h2, h3 := r.hosts[0], r.hosts[1], r.hosts[2], r.hosts[3]
	for range 9 {
		r.swap()
	}

	// h1 is the standby. The owner adds to h4's config.yaml what h4 was given already.
	h4.Put("config.yaml", "token: of-agents\netcd-arg: [a=1, b=2]")
	if refusal := r.plan().Obstacle("h1"); refusal != nil {
		t.Errorf("with a value in two files: %s", refusal)
	}

	// The owner changes config.yaml on all servers. On h4 the carried settings override it.
	changed := strings.NewReplacer("[traefik]", "[traefik, servicelb]", "a=1, b=2", "b=3", "etcd-snapshot-retention: 9", "").Replace(ringConfig)
	for _, h := range r.hosts[1:] {
		h.Put("config.yaml", changed+"tls-san: "+r.names[h]+".lan", "audit.yaml", "new rules")
	}
	r.refuses("disagree on: disable (h3 and h4)")
	r.refuses(string(additions.Carried))
	h4.Must(os.Remove(h4.Path("config.yaml.d/" + string(additions.Carried))))

	// The owner changes a manifest on one server, and then on all. h1 has the old one, which it must not apply.
	h2.Put(k3stest.Manifests+"app.yaml", "second")
	r.refuses("disagree on: manifests/app.yaml")
	h3.Put(k3stest.Manifests+"app.yaml", "second")
	h4.Put(k3stest.Manifests+"app.yaml", "second")
	r.refuses("cannot override them: manifests/app.yaml")
	h1.Must(os.Remove(h1.Path(k3stest.Manifests + "app.yaml")))

	// h1 gets its vote back. Its config.yaml has the old settings, and stays as it is.
	h1.Put("config.yaml", ringConfig)
	old := h1.tree()
	for range 9 {
		r.swap()
	}
	const keys = "disable etcd-arg=b kube-apiserver-arg=audit-policy-file manifests/app.yaml tls-san=h1.lan tls-san=h2.lan tls-san=h3.lan tls-san=h4.lan token"
	if got := h1.Keys(); got != keys || h1.tree()[k3stest.Manifests+"app.yaml"] != "second" {
		t.Errorf("h1 has %q, want %q and the second manifest", got, keys)
	}
	for r.hosts[0] != h1 {
		r.swap()
	}
	if diff := cmp.Diff(old, h1.tree()); diff != "" {
		t.Errorf("h1 without its vote (-before +after):\n%s", diff)
	}
}
