package membership

import (
	"strings"
	"testing"

	"suffrage/fitness"
)

func TestUnsafeVersionNamesTheK3sThatWouldDo(t *testing.T) {
	for _, c := range []struct{ k3s, etcd, want string }{
		{"v1.34.1+k3s1", "3.6.4", "v1.34.2+k3s1"},
		{"v1.31.5+k3s1", "3.5.16", "v1.31.8+k3s1"},
		{"", "3.6.4", "v1.34.2+k3s1"},
		{"", "3.5.16", "v1.30.12+k3s1, v1.31.8+k3s1, v1.32.4+k3s1, v1.34.2+k3s1"}, // all of 1.33 is safe
	} {
		got := guardVersions(assess(Inputs{Policy: Policy{Flavour: K3s}, View: View{
			Members: []Member{{ID: "1", Host: "h1", Responding: true, Version: c.etcd}},
			Hosts:   []Host{{Name: "h1", Facts: fitness.Facts{K3s: c.k3s}}},
		}}), change{})
		if len(got) != 1 || !strings.HasPrefix(got[0].Next, "upgrade K3s on h1 to "+c.want+" or a later patch") {
			t.Errorf("K3s %q with etcd %s: %+v, want %s", c.k3s, c.etcd, got, c.want)
		}
	}
}
