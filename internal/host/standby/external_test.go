package standby

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Where somebody else runs etcd, a host needs the agent and the controller, and nothing for a
// member of Suffrage. It has a member all the same, which keeps nobody from removing them.
func TestExternal(t *testing.T) {
	r := newRig(t)
	r.External, r.Unit = true, ""
	for _, c := range r.Check(t.Context()) {
		if slices.Contains([]string{"fence", "orders", "certificates", "datastore", "port", "disk", "address"}, c.Name) || c.Subject == memberUnit {
			t.Errorf("it is asked for %s", c)
		}
	}
	if got := r.Lacks(t.Context()); len(got) > 0 {
		t.Errorf("the agent tells %v", got)
	}
	did, err := r.Prepare(t.Context(), false)
	r.Must(err)
	if said := strings.Join(did, "\n"); !strings.Contains(said, controllerUnit) || !strings.Contains(said, agentUnit) || strings.Contains(said, memberUnit) || strings.Contains(said, "fence") {
		t.Errorf("it did\n%s", said)
	}
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("then it lacks %v", got)
	}
}

// One controller without agents needs neither a key nor a roster.
func TestExternalAlone(t *testing.T) {
	r := newRig(t)
	r.Must(os.Remove(r.underRoot("/etc/suffrage/host.key")))
	r.External, r.Alone, r.Unit = true, true, ""
	did, err := r.Prepare(t.Context(), false)
	r.Must(err)
	if got := r.amiss(); len(got) > 0 || strings.Contains(strings.Join(did, " "), agentUnit) {
		t.Errorf("it did %q, and lacks %v", did, got)
	}
}
