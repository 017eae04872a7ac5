package membership

import (
	"strings"
	"testing"

	"suffrage/fitness"
)

// The outgoing server often has a bad link. It is asked only for what no other server has.
func TestCarrySources(t *testing.T) {
	for _, tt := range []struct{ why, h1, h2, h3, want string }{
		{"all are equal", "disable", "disable", "disable", "h2"},
		{"only the outgoing one has a manifest", "manifests/a.yaml", "", "", "h2 h1"},
		{"another one has it too", "manifests/a.yaml", "", "manifests/a.yaml", "h2 h3"},
		{"one does not answer", "disable", "silent", "disable", "h3"},
		{"an etcd-only one may lack keys", "disable", "etcd-only", "disable", "h3"},
		{"one has an older agent", "disable", "disable", "older", ""},
	} {
		v := View{Hosts: []Host{{Name: "h4", Reachable: true, Facts: fitness.Facts{K3sCarry: &fitness.K3sCarry{}}}}}
		for name, has := range map[string]string{"h1": tt.h1, "h2": tt.h2, "h3": tt.h3} {
			h := Host{Name: name, Reachable: has != "silent", Facts: fitness.Facts{K3sCarry: &fitness.K3sCarry{}}}
			switch has {
			case "", "silent":
			case "older":
				h.Facts.K3sCarry = nil
			case "etcd-only":
				h.Facts.Server = &fitness.ServerFacts{Grade: fitness.EtcdOnly}
			default:
				h.Facts.K3sCarry.Digests = map[string]string{has: "k:a"}
			}
			v.Hosts, v.Members = append(v.Hosts, h), append(v.Members, Member{Host: name})
		}
		plan, carries := v.PlanCarry("h4", "h1")
		if got := strings.Join(plan.From, " "); got != tt.want || carries != (tt.want != "") || plan.Obstacle("h4") != nil {
			t.Errorf("%s: %+v, want it from %q", tt.why, plan, tt.want)
		}
	}
}
