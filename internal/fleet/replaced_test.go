package fleet

import (
	"testing"

	"suffrage/membership"
)

func TestOnlyItsOwnClusterLetsAReplacedVoterStart(t *testing.T) {
	serves := []membership.Member{{Responding: true}}
	for name, c := range map[string]struct {
		view membership.View
		want bool
	}{
		"the old one serves":     {membership.View{ClusterID: "old", Members: serves}, true},
		"both serve":             {membership.View{Clusters: []membership.Cluster{{ID: "new"}, {ID: "old"}}}, true},
		"only the new one":       {membership.View{ClusterID: "new", Members: serves}, false},
		"one old voter is alone": {membership.View{ClusterID: "old", Members: []membership.Member{{RaftTerm: 7}, {}, {}}}, false},
	} {
		if got := clusterServes(c.view, "old"); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
